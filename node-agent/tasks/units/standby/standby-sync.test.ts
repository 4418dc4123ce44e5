/** A sync that writes real files, with a peer and a comparison that the test supplies. */
import { existsSync, statSync } from "node:fs";
import { userInfo } from "node:os";
import { afterEach, expect, test, vi } from "vitest";
import type { Difference } from "#model/units/standby/difference.ts";
import type { Entry, Manifest, ManifestAccount } from "#model/units/standby/manifest.ts";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import * as accounts from "./install-accounts.ts";
import * as entries from "./install-entries.ts";
import { LocalAccounts } from "./local-accounts.ts";
import type { PeerReader } from "./peer-reader.ts";
import { StandbyRecords } from "./standby-record.ts";
import { StandbySync, type SyncNode } from "./standby-sync.ts";
import * as unitFiles from "./unit-files.ts";
import * as unitStates from "./unit-states.ts";

afterEach(() => void vi.restoreAllMocks());

const MANIFEST = { accounts: [], repositories: [], node: { accounts: [] } } as unknown as Manifest;
const directory = (path: string): Entry => ({
  ...{ path, type: "directory", content: "" },
  ...{ mode: 0o750, owner: "ann", group: "ann" },
});

function newSync(): StandbySync {
  const peer = {
    peering: { peerId: "node1" },
    acknowledge: () => undefined,
    entries: async (paths: string[]) => paths.map(directory),
  };
  const node = {
    ...{ records: new StandbyRecords(folderForTest("sync-")), stateDirectory: "" },
    inventory: { ask: async () => [] },
    ...{ replicated: () => [], isServing: () => false, placementOf: () => "here" },
  };
  return new StandbySync("shop", peer as unknown as PeerReader, node as unknown as SyncNode);
}

test("a sync copies a single file before a large tree, shows progress, and counts like a dry run", async () => {
  const missing = (path: string, scope: Difference["scope"]): Difference => ({
    ...{ kind: "entry", entry: directory(path), path, scope },
    ...{ reason: "missing", text: `${path} is missing` },
  });
  const tree = (root: string, length: number, scope: Difference["scope"]): Difference[] =>
    Array.from({ length }, (_, at) => missing(`${root}/${at}`, scope));
  const all = [
    ...tree("/opt/big", 600, "node"),
    missing("/opt/library/a", "node"),
    ...tree("/srv/data", 300, "path"),
  ];
  const [sync, copied, progress]: [StandbySync, string[], string[]] = [newSync(), [], []];
  vi.spyOn(sync.comparison, "compare").mockImplementation(async () =>
    all.filter(({ path }) => !copied.includes(path)),
  );
  vi.spyOn(unitFiles, "listUnitFiles").mockResolvedValue([]);
  vi.spyOn(unitStates, "holdNewUnits").mockResolvedValue(async () => undefined);
  vi.spyOn(unitStates, "alignNewUnits").mockResolvedValue();
  vi.spyOn(entries, "installEntry").mockImplementation(async ({ path }) => {
    copied.push(path);
  });
  expect((await sync.describe(MANIFEST, {})).text).toBe("901 differences from node1");
  const { text } = await sync.apply(MANIFEST, { all: true }, (line) => progress.push(line));
  expect.soft(copied[0]).toBe("/opt/library/a");
  expect.soft(progress).toContain("Copying files and images: 500 of 601.");
  expect.soft(text).toMatch(/^Resolved 601 differences\. Still open: 300 differences;/);
});

test("a login user that follows gets its home directory", async () => {
  const [home, { uid, gid }] = [`${folderForTest("home-")}/ftp/ann`, userInfo()];
  const ann: ManifestAccount = {
    ...{ kind: "uid", name: "ann", id: uid || 4321, isLogin: true },
    user: { group: "ann", groups: [], home, shell: "/bin/false" },
  };
  let local = new LocalAccounts([]);
  vi.spyOn(LocalAccounts, "read").mockImplementation(async () => local);
  vi.spyOn(accounts, "installLogins").mockResolvedValue();
  vi.spyOn(accounts, "installAccounts").mockImplementation(async () => {
    local = new LocalAccounts([ann, { ...ann, kind: "gid", id: gid, user: null }]);
  });
  await newSync().follow({ ...MANIFEST, accounts: [ann] });
  expect(existsSync(home)).toBe(true);
  expect(statSync(home)).toMatchObject({ uid: ann.id, mode: 0o40750 });
});
