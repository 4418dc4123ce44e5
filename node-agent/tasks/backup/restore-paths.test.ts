/** Restores of a backup whose paths differ from the module's. */
// @module-tag extra

import { readlinkSync, writeFileSync } from "node:fs";
import { describe, expect, test, vi } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { checkOutRelease, INSTALL_MS_MAX } from "../../../test/setup/release-checkout.ts";
import { storeOf } from "../../platform/file-stores.ts";
import { canMount } from "../../storage/engine/testing/pair.ts";
import * as content from "../../storage/tree/content.ts";
import { FileFailure, NO_PATH } from "../../storage/tree/tree.ts";
import { pathsOf, pathTags } from "./backup-paths.ts";
import { restoreToDirectory } from "./fetch-files.ts";
import { BackupRig, plainSource } from "./testing/backup-rig.ts";
import { RestoreRig } from "./testing/restore-rig.ts";

const FILES = ["a/file", "a/sub/file", "b/file", "etc/app.conf", "etc/other"];

/** `paths` are below `live`, and one that ends in `.conf` is a single file. */
async function createApp(saved: string[], present: string[]) {
  const backups = await BackupRig.create();
  const [live, folder] = [`${backups.base}/live`, `${backups.base}/state/modules/app`];
  const stored = (name: string) =>
    name.endsWith(".conf")
      ? storeOf(folder, `${live}/${name}`)
      : `${live}/${name}`.replace(/\/$/, "");
  const store = stored("etc/app.conf");
  const fill = (root: string, text: string) =>
    backups.shell(`mkdir -p ${root}${live}/{a/sub,b,etc} ${root}${store}
      echo ${text} | tee ${root}${live}/{${FILES}} ${root}${store}/app.conf`);
  fill("view", "old");
  fill("", "new");
  backups.shell(`echo new >${live}/a/sub/added`);
  backups.source = plainSource(`${backups.base}/view`, saved.map(stored));
  const id = await backups.backUp();
  const rig = new RestoreRig(folder, "");
  rig.trees = present.map((name) => ({ path: stored(name), notReplicated: [] }));
  rig.repository = backups.read();
  const filesWith = (text: string) =>
    backups
      .shell(`cd ${live}; grep -rl --exclude-dir='.mirrorfarm*' ${text} . ${store} | sort; :`)
      .replaceAll("./", "")
      .replace(`${store}/app.conf`, "STORE")
      .split("\n")
      .filter(Boolean)
      .sort();
  return { backups, rig, id, live, filesWith };
}

describe.runIf(canMount)("other paths (needs root and FUSE)", { timeout: 240_000 }, () => {
  test.each([
    [["a"], ["a", "b"], ["a/file", "a/sub/file"], /left as it is: \S+\/b$/, false],
    [["a", "b"], ["b"], ["b/file"], /not restored: \S+\/a$/, true],
    [["a"], ["a/sub"], ["a/sub/file"], /not restored: the rest of \S+\/a$/, false],
    [["a"], ["a/sub"], ["a/sub/file"], /not restored: the rest of \S+\/a$/, true],
    [
      ["a/sub", "b"],
      [""],
      ["a/sub/file", "b/file"],
      /left as it is: the rest of \S+\/live$/,
      false,
    ],
    [["etc/app.conf"], ["etc"], ["etc/app.conf"], /left as it is: the rest of \S+\/etc$/, true],
    [["etc"], ["etc/app.conf"], ["STORE"], /replace \S+live\/etc\/app.conf;/, false],
  ])(
    "a backup of %j is restored into %j, and undone",
    async (saved, present, restored, note, isForeign) => {
      const { rig, id, filesWith } = await createApp(saved, present);
      const before = filesWith("new");
      const job = rig.fromBackup(id, { isForeign });
      const checked = await rig.restores.check(rig.target, job);
      expect(filesWith("old")).toEqual([]);
      expect(checked).toMatch(note);
      expect(await rig.stage(job)).toMatch(note);
      await rig.swap(job);
      expect(filesWith("old")).toEqual(restored);
      const removed = restored.includes("a/sub/file") ? ["a/sub/added"] : [];
      expect(filesWith("new")).toEqual(
        before.filter((one) => ![...restored, ...removed].includes(one)),
      );
      await rig.restore(rig.undo(job));
      expect(filesWith("new")).toEqual(before);
    },
  );

  test(
    "an undo leaves out a path that was removed and deleted since, and an unknown set fails the dry run",
    EXTRA,
    async () => {
      const { backups, rig, id, filesWith } = await createApp(["a", "b"], ["a", "b"]);
      const job = rig.fromBackup(id);
      await rig.restore(job);
      rig.trees = rig.trees.slice(1);
      backups.shell("rm -r live/a");
      await rig.restore(rig.undo(job));
      expect(filesWith("old")).toEqual([]);
      const unknown = rig.undo({ ...job, jobId: "abc" });
      await expect(rig.restores.check(rig.target, unknown)).rejects.toThrow("has no set abc");
    },
  );

  test("a single file is restored to a directory, and adopted from there, by its own path", async () => {
    const { backups, rig, id, live, filesWith } = await createApp(
      ["a", "etc/app.conf"],
      ["a", "etc/app.conf"],
    );
    const source = { backup: await backups.read().find(id) };
    const [path, to] = [`${live}/etc/app.conf`, `${backups.base}/out`];
    await restoreToDirectory(backups.read(), source, to, "node1", { path, isCheck: true });
    expect(backups.shell("ls")).not.toContain("out");
    await restoreToDirectory(backups.read(), source, to, "node1", { path });
    expect(backups.shell("find out -type f")).toBe(`out${path}`);
    await restoreToDirectory(backups.read(), source, `${to}-all`, "node1");
    expect(backups.shell(`cat out-all${path}`)).toBe("old");
    await rig.restore(rig.fromDirectory(to));
    expect(filesWith("old")).toEqual(["STORE"]);
  });

  test.each([
    [
      "0.3.0",
      "modules",
      "await one.complete(await one.saveFiles(view, { backups: [] }, () => {}), archive)",
    ],
    [
      "0.4.0",
      "tasks",
      "await one.complete(await one.saveFiles(view, { atMs: Date.now() }, [], () => {}), archive, [])",
    ],
    [
      "0.5.0",
      "tasks",
      "await one.complete(await one.saveFiles(view, { atMs: Date.now() }, [], () => {}), archive, [])",
    ],
  ] as const)(
    "a backup that release %s took is restored after a path was added",
    { ...EXTRA, timeout: INSTALL_MS_MAX },
    async (version, layer, backUp) => {
      const { backups, rig, live, filesWith } = await createApp(
        ["a", "etc/app.conf"],
        ["a", "b", "etc/app.conf"],
      );
      const paths = [`${live}/a`, rig.paths[2]];
      const script = `import { BackupRepository } from "./node-agent/${layer}/backup/backup-repository.ts";
      import { Restic } from "./node-agent/${layer}/backup/restic.ts";
      const restic = new Restic(${JSON.stringify(backups.settings.repository)}, "${backups.base}/old-state");
      const one = new BackupRepository(restic, "app", { nodeId: "old", bootId: "boot", stores: "${storeOf(rig.folder, "")}" });
      const directories = ${JSON.stringify(paths.map((path) => ({ path })))};
      const view = { root: "${rig.folder}/view", directories, frozenAtMs: Date.now() };
      const archive = Buffer.from("module");
      ${backUp};`;
      writeFileSync(`${backups.base}/script`, script);
      await checkOutRelease(version, `${backups.base}/release`, [
        "package.json",
        "model",
        "node-agent",
      ]);
      backups.shell(`mv view ${rig.folder}; cd release
      cp ../script back-up.mjs; ${process.execPath} back-up.mjs`);
      const { backups: all } = await backups.read().list();
      await rig.restore(rig.fromBackup(all.find(({ takenOn }) => takenOn === "old")?.id ?? ""));
      expect(filesWith("old")).toEqual(["STORE", "a/file", "a/sub/file"]);
    },
  );

  test("a present file that cannot be read is replaced", EXTRA, async () => {
    const { rig, id, live, filesWith } = await createApp(["b"], ["b"]);
    const { readAt } = content;
    using _ = vi.spyOn(content, "readAt").mockImplementation((fd, ...rest) => {
      if (readlinkSync(`/proc/self/fd/${fd}`) === `${live}/b/file`)
        throw new FileFailure(-5, "read", NO_PATH);
      return readAt(fd, ...rest);
    });
    await rig.restore(rig.fromBackup(id));
    expect(filesWith("old")).toEqual(["b/file"]);
  });
});

test("tags describe any path, and a backup of release 0.3.0 or 0.4.0 is described without them", () => {
  const stored = ["/srv/a, b=%ä ", "/state/files/etc/app.conf"];
  const expected = [
    { path: stored[0], kind: "directory", storedAt: stored[0] },
    { path: "/etc/app.conf", kind: "store", storedAt: stored[1] },
  ];
  const tags = pathTags(stored, "/state/files");
  expect(tags.join("")).not.toMatch(/[, ]/);
  expect(pathsOf({ tags, paths: [] }, "/other/files")).toEqual(expected);
  const paths = stored.map((path) => `/state/modules/app/view${path}`);
  expect(pathsOf({ tags: [], paths }, "/other/files")).toEqual(expected);
});
