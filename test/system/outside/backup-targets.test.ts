/** The agent's backups against a real server for each target of the guide, except Google Cloud Storage. */
// @module-tag extra
import { randomBytes, randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { afterAll, afterEach, assert, beforeAll, describe, expect, test, vi } from "vitest";
import { parseCredentials } from "#model/backup/credentials.ts";
import { normalizeUrl } from "#model/backup/repository-url.ts";
import type { BackupSettings } from "#model/contract/jobs/backups.ts";
import { canMount } from "../../../node-agent/storage/engine/testing/pair.ts";
import { ArchiveRig } from "../../../node-agent/tasks/backup/testing/archive-rig.ts";
import { BackupRig } from "../../../node-agent/tasks/backup/testing/backup-rig.ts";
import {
  type Access,
  azurite,
  Host,
  minio,
  openSsh,
  restServer,
  type Target,
} from "./backup-targets/servers.ts";
import { backupPrograms, LACKING } from "./tools.ts";

const CLIENTS = ["the host's", "a recent"] as const;
const NEEDS_MOUNT = canMount ? "" : " (needs root)";

describe.skipIf(LACKING !== "").each([
  { name: `SFTP on OpenSSH${LACKING}`, start: openSsh, hasAppendOnly: false },
  { name: `REST on rest-server${LACKING}`, start: restServer, hasAppendOnly: true },
  { name: `S3 on MinIO${LACKING}`, start: minio, hasAppendOnly: true },
  { name: `Azure on Azurite${LACKING}`, start: azurite, hasAppendOnly: false },
])("$name", ({ start, hasAppendOnly }) => {
  let host: Host;
  let target: Target;
  let programs: string;
  beforeAll(async () => {
    host = new Host();
    programs = await backupPrograms();
    target = await start(host);
  });
  afterAll(() => host.close());
  afterEach(() => void vi.unstubAllEnvs());

  /** Selects restic, rclone and ssh. The host may have no ssh. */
  function selectClients(clients: (typeof CLIENTS)[number]): void {
    const path = [process.env["PATH"], programs];
    vi.stubEnv("PATH", (clients === "a recent" ? path.toReversed() : path).join(":"));
    for (const [name, value] of Object.entries(target.environment ?? {})) vi.stubEnv(name, value);
  }

  /** Enables backups to a new repository, from the URL and the file that an operator would give. */
  function enable(access: Access, settings: Partial<BackupSettings> = {}): Promise<BackupRig> {
    const url = normalizeUrl(`${access.url}/${randomUUID()}`);
    const lines = Object.entries(access.credentials).map(([name, value]) => `${name}='${value}'`);
    const credentials = parseCredentials(lines.join("\n"));
    assert(url.ok && credentials.ok);
    const repository = { url: url.value, key: "recovery-key", credentials: credentials.value };
    return BackupRig.connect({ ...settings, repository });
  }

  /** Takes the backup that is due after a change and an interval. Returns its id. */
  async function runSchedule(rig: BackupRig): Promise<string> {
    rig.shell('head -c 100K /dev/urandom >>"$DATA/orders"');
    rig.passedMs += rig.settings.everyMs;
    expect(rig.backups.isDue(rig.settings)).toBe(true);
    await rig.backups.runSchedule(rig.settings);
    expect([rig.status.state, rig.events]).toEqual(["current", []]);
    return rig.status.last?.id ?? "";
  }

  test.each(CLIENTS)("%s restic takes, expires and restores scheduled backups", async (clients) => {
    selectClients(clients);
    const rig = await enable(target, { keep: "1,1s" });
    await runSchedule(rig);
    const id = await runSchedule(rig);
    expect(await rig.ids()).toEqual([id]);
    expect(await rig.restore(id)).toBe("");
  });

  test.each(CLIENTS)("%s restic reports rejected credentials as such", async (clients) => {
    selectClients(clients);
    for (const [what, changes] of Object.entries(target.rejected)) {
      const credentials = { ...target.credentials, ...changes };
      const error = await enable({ ...target, credentials }).catch(String);
      expect.soft(error, what).toContain("the backup target refused access");
      for (const secret of Object.values(changes)) expect(error, what).not.toContain(secret);
    }
  });

  test.skipIf(!canMount)(
    `a continuous backup restores a time between two writes${NEEDS_MOUNT}`,
    async () => {
      selectClients("the host's");
      const rig = await ArchiveRig.using(await enable(target, { archiveEveryMs: 200 }));
      const write = () => {
        writeFileSync(`${rig.live()}/orders`, randomBytes(100_000));
        return rig.moment();
      };
      const [earlier, later] = [await write(), await write()];
      await rig.archiveUpTo(later.atMs);
      expect(await rig.restore(earlier.atMs)).toEqual(earlier);
    },
  );

  if (hasAppendOnly)
    test("an append-only target takes backups, and a node cannot delete them", async () => {
      selectClients("the host's");
      assert(target.appendOnly);
      const rig = await enable(target.appendOnly, { isAppendOnly: true });
      const id = await runSchedule(rig);
      const { restic } = rig.read();
      await expect(restic.run(["forget", id])).rejects.toThrow("refused access");
      expect(await rig.ids()).toEqual([id]);
      expect(await rig.restore(id)).toBe("");
    });
});
