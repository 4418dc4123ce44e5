/** A primary and its standby with real records, between which the test passes the requests. */
import { buffer } from "node:stream/consumers";
import { expect, test, vi } from "vitest";
import type { Discovery, ManifestAccount } from "#model/units/standby/manifest.ts";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { LocalAccounts } from "./local-accounts.ts";
import { ManifestSource } from "./manifest-source.ts";
import { PeerReader } from "./peer-reader.ts";
import { PeerRequest } from "./peer-requests.ts";
import { StandbyRecords } from "./standby-record.ts";
import { StandbySync, type SyncNode } from "./standby-sync.ts";

const DISCOVERY: Discovery = {
  ...{ needs: { packages: [], paths: [], jobCount: 0 }, images: [], enabledUnits: [] },
  ...{ users: [], groups: [], owners: { uid: [], gid: [] }, servesLoginUsers: true },
  jobTerms: { users: [], programs: [], paths: [] },
};

const user = (name: string, id: number): ManifestAccount => ({
  ...{ kind: "uid", name, id, isLogin: true, password: "!", aging: [] },
  user: { group: "users", groups: [], home: "/", shell: "/bin/false" },
});
const newNode = (): SyncNode =>
  ({
    records: new StandbyRecords(folderForTest("logins-")),
    ...{ stateDirectory: folderForTest("state-"), inventory: { ask: async () => [] } },
    ...{ replicated: () => [], isServing: () => false },
  }) as unknown as SyncNode;

test("a primary records only the login users that its standby has followed", async () => {
  const [primary, scope] = [newNode(), { units: [], replicated: [], ignored: [] }];
  const source = new ManifestSource("shop", scope, primary, async () => DISCOVERY);
  const call = async (_: string, body: unknown): Promise<{ data: string }> => {
    const request = PeerRequest.parse(body);
    if (request.kind !== "open" || request.content.what !== "manifest") throw new Error("unknown");
    return { data: (await buffer(source.read(request.content))).toString("base64") };
  };
  const peering = { peerId: "node1", calls: { call } } as unknown as PeerReader["peering"];
  const sync = new StandbySync("shop", new PeerReader(peering, "shop"), newNode());
  const agreed = async (): Promise<string[]> => {
    await sync.peer.manifest(false);
    return Object.keys(primary.records.read("shop").logins ?? {});
  };
  const read = vi.spyOn(LocalAccounts, "read");
  read.mockResolvedValue(new LocalAccounts([user("kim", 1001), user("ann", 1500)]));
  const manifest = await sync.peer.manifest(false);
  expect(await agreed()).toEqual([]);
  // Another user has ann's id on the standby.
  read.mockResolvedValue(new LocalAccounts([user("kim", 1001), user("own", 1500)]));
  await sync.follow(manifest);
  expect(await agreed()).toEqual(["kim"]);
});
