/** Restores on a node whose environment gives the module other paths than those in the backup. */

import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { describe, expect, onTestFinished, test } from "vitest";
import { CONFIGURATION_PATH } from "#model/module-file/module-files.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { storeOf } from "../../platform/file-stores.ts";
import { canMount } from "../../storage/engine/testing/pair.ts";
import { pathsOf, pathTags } from "./backup-paths.ts";
import { restoreToDirectory } from "./fetch-files.ts";
import { copySingleFile, relocate } from "./relocated-paths.ts";
import { BackupRig, plainSource } from "./testing/backup-rig.ts";
import { RestoreRig } from "./testing/restore-rig.ts";

const XML = `<safe><macro name="CONF" value="app.conf"/><service mode="mirror">
  <heart><heartbeat name="default"/></heart>
  <rfs><replicated dir="%HOME_OF_APP%/data"/><replicated dir="%HOME_OF_APP%/%CONF%"/></rfs>
</service></safe>`;

/** The backup is from the node whose files are in `two`, and this node has them in `one`. */
async function createApp() {
  const backups = await BackupRig.create();
  const { base } = backups;
  // No module can declare a path in the rig's folder, which is below /dev.
  const homes = mkdtempSync(`${tmpdir()}/homes-`);
  onTestFinished(() => rmSync(homes, { recursive: true }));
  const folder = `${base}/state/modules/app`;
  const treesIn = (home: string) => [
    `${homes}/${home}/data`,
    storeOf(folder, `${homes}/${home}/app.conf`),
  ];
  const fill = (root: string, [data, store]: string[], text: string) =>
    backups.shell(`mkdir -p ${root}${data}/sub ${root}${store}
      echo ${text} | tee ${root}${data}/{file,sub/file} ${root}${store}/app.conf`);
  fill("view", treesIn("two"), "old");
  fill("", treesIn("one"), "new");
  const file = { path: CONFIGURATION_PATH, mode: 0o644, bytes: Buffer.from(XML) } as const;
  writeFileSync(`${base}/archive`, await writeModuleArchive([file]));
  backups.source = plainSource(`${base}/view`, treesIn("two"));
  backups.shell(`mkdir -p ${treesIn("two").join(" ")}`);
  const id = await backups.backUp();
  backups.environment = new Map([["HOME_OF_APP", `${homes}/one`]]);
  const rig = new RestoreRig(folder, "");
  rig.trees = treesIn("one").map((path) => ({ path, notReplicated: [] }));
  rig.repository = backups.read();
  const [data, store] = rig.paths;
  const contents = () => backups.shell(`cat ${data}/{file,sub/file} ${store}/app.conf | xargs`);
  return { backups, homes, rig, id, contents };
}

describe.runIf(canMount)(
  "another node's backup (needs root and FUSE)",
  { timeout: 240_000 },
  () => {
    test("replaces this node's directory and single file, and is undone", async () => {
      const { rig, id, contents } = await createApp();
      const job = rig.fromBackup(id);
      await rig.restore(job);
      expect(contents()).toBe("old old old");
      await rig.restore(rig.undo(job));
      expect(contents()).toBe("new new new");
    });

    test("is restored to a directory under this node's paths", async () => {
      const { backups, homes, id } = await createApp();
      const { base } = backups;
      const repository = backups.read();
      const source = { backup: await repository.find(id) };
      const restored = async (part?: string) => {
        backups.shell("rm -rf out");
        const path = part && `${homes}/${part}`;
        await restoreToDirectory(repository, source, `${base}/out`, "node1", { path });
        return backups.shell(`cd out${homes}; find * -type f | sort | xargs`);
      };
      const all = "one/app.conf one/data/file one/data/sub/file";
      expect(await restored()).toBe(all);
      expect(backups.shell(`ls out${homes}`)).not.toContain("two");
      expect(await restored("one")).toBe(all);
      expect(await restored("one/data/sub")).toBe("one/data/sub/file");
      expect(await restored("one/app.conf")).toBe("one/app.conf");
    });
  },
);

test.each([
  ["/srv/one", "/srv/one/a=b, c"],
  [undefined, "/srv/two/a=b, c"],
  ["relative", "/srv/two/a=b, c"],
])("if the variable is %s, the backup's path is %s", (value, path) => {
  const storedAt = "/srv/two/a=b, c";
  const tags = pathTags([storedAt], undefined, ["%DATA%/a=b, c"]);
  const environment = new Map(value === undefined ? [] : [["DATA", value]]);
  expect(pathsOf({ tags, paths: [] }, undefined, environment)).toEqual([
    { path, kind: "directory", storedAt },
  ]);
});

describe("a backup whose paths lead out of its copy", () => {
  function createCopy() {
    const base = mkdtempSync(`${tmpdir()}/relocate-`);
    onTestFinished(() => rmSync(base, { recursive: true }));
    for (const folder of ["copy/files", "outside/data"])
      mkdirSync(`${base}/${folder}`, { recursive: true });
    return { files: `${base}/copy/files`, outside: `${base}/outside` };
  }

  test.each([
    [["directory=/../../outside/data", "declared=/../../outside/data=/srv/data"]],
    [["directory=/%2E%2E/outside"]],
    [["directory=relative"]],
    [["stores=/state/files", "file=/../../../outside"]],
    [["stores=/../outside", "file=/app.conf"]],
  ])("the tags %j name no path", (tags) => {
    expect(pathsOf({ tags, paths: [] }, undefined)).toEqual([]);
  });

  test("a single file behind a symlink is not copied", async () => {
    const { files, outside } = createCopy();
    writeFileSync(`${outside}/data/data`, "secret");
    symlinkSync(outside, `${files}/two`);
    const saved = { kind: "file", path: "/app.conf", storedAt: "/two/data" } as const;
    await expect(copySingleFile(saved, files, files)).rejects.toThrow("is no directory");
    expect(readdirSync(files)).toEqual(["two"]);
  });

  test("a directory behind a symlink is not moved", async () => {
    const { files, outside } = createCopy();
    symlinkSync(outside, `${files}/two`);
    const saved = { kind: "directory", path: "/one/data", storedAt: "/two/data" } as const;
    const moved = relocate(files, [saved]);
    await moved.catch(() => undefined);
    expect(readdirSync(outside)).toEqual(["data"]);
    await expect(moved).rejects.toThrow("a parent of /two/data is no directory");
  });
});
