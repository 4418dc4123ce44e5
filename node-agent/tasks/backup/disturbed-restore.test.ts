/** Another program deletes or changes the files that a restore stages. */
// @module-tag extra
import { describe, expect, test } from "vitest";
import { storeOf } from "../../platform/file-stores.ts";
import { ResticError } from "./restic-error.ts";
import { withKnownPaths } from "./restore-orders.ts";
import { BackupRig } from "./testing/backup-rig.ts";
import { RestoreRig } from "./testing/restore-rig.ts";

const PACK = `/repo/data/06/${"0".repeat(64)}`;

test.each([
  ["UtimesNano: no such file or directory", "destination"],
  ["lchown /srv/damaged/a: no such file or directory", "destination"],
  ["Invalid file size: expected 5 got 0", "destination"],
  ["open /srv/a: permission denied", "destination"],
  ["write /srv/a: disk quota exceeded", "destination"],
  ["write /srv/a: no space left on device", "space"],
  ["ciphertext verification failed", "damaged"],
  [`StreamPack: open ${PACK}: no such file or directory`, "damaged"],
  [`open ${PACK}: permission denied`, "denied"],
])("the restore error %j has the cause %s", (text, kind) => {
  expect(new ResticError(`ignoring error for /srv/a: ${text}\n`).kind).toBe(kind);
});

test("a restore's error names a single file as the application does", async () => {
  const folder = "/var/lib/mirrorfarm/modules/app";
  const [short, long] = [storeOf(folder, "/etc/a"), storeOf(folder, "/etc/a.conf")];
  const trees = [short, long].map((path) => ({ path, notReplicated: [] }));
  const step = () => Promise.reject(new Error(`${long}/a.conf differs; ${short} is in use`));
  await expect(withKnownPaths(() => ({ folder, trees }), step)).rejects.toThrow(
    /^\/etc\/a.conf differs; \/etc\/a is in use$/,
  );
});

describe("a staged file", { timeout: 120_000 }, () => {
  async function setUp() {
    const rig = await BackupRig.create();
    rig.shell(`mkdir -p '${rig.path}' "$DATA/sub"; echo order >"$DATA/sub/upload"`);
    const id = await rig.backUp();
    const restores = new RestoreRig(`${rig.base}/restores`, rig.path);
    restores.repository = rig.open();
    const disturb = (action: string): string =>
      rig.shell(`find . -path '*/.mirrorfarm-*' -name upload ${action}`);
    return { rig, id, restores, disturb };
  }
  const TRUNCATE = "-exec truncate -s 1 {} +";

  test.each([
    ["a backup", "-delete"],
    ["a backup", TRUNCATE],
    ["a directory", "-delete"],
  ])("from %s fails the restore after find %s before the comparison", async (source, action) => {
    const { rig, id, restores, disturb } = await setUp();
    const { run } = restores;
    restores.run = (task, onBytes) => {
      disturb(action);
      return run(task, onBytes);
    };
    const job = source === "a backup" ? restores.fromBackup(id) : restores.fromDirectory(rig.data);
    await expect(restores.restore(job)).rejects.toThrow("cleanup job");
  });

  test.each(["-delete", TRUNCATE])("rolls the swap back after find %s", async (action) => {
    const { rig, id, restores, disturb } = await setUp();
    const job = restores.fromBackup(id);
    await restores.stage(job);
    disturb(action);
    await expect(restores.swap(job)).rejects.toThrow(/upload.*The files are as they were/);
    expect(rig.shell(`ls '${rig.path}'`)).toBe("");
  });

  /** Runs `script` in place of the next `restic restore`. */
  const insteadOfRestore = (rig: BackupRig, script: string): void =>
    rig.beforeRestic("restore*", `${script}; exit`);

  test("that is deleted fails a restore to a directory", async () => {
    const { rig, id } = await setUp();
    insteadOfRestore(rig, `restic "$@" && find ${rig.base}/to-* -name upload -delete`);
    await expect(rig.restore(id)).rejects.toThrow("cleanup job");
  });

  test("that restic misses is no damage of the repository", async () => {
    const { rig, id } = await setUp();
    const error = "ignoring error for /sub/upload: UtimesNano: no such file or directory";
    insteadOfRestore(rig, `echo '${error}' >&2; false`);
    await expect(rig.restore(id)).rejects.toThrow(/^another program.*\/sub\/upload/);
    expect(rig.status.state).toBe("current");
  });
});
