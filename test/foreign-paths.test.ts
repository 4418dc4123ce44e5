/** An application's account puts a link to a bystander at each path that root opens. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { readModule } from "../command/module/module-source.ts";
import { saveContext } from "../command/shared/context.ts";
import { linuxHostPorts } from "../node-agent/modules/mirror/host-ports.ts";
import { recordText, writeRecord } from "../node-agent/platform/atomic-file.ts";
import {
  readRegularFile,
  readSafely,
  resolveSafely,
  writeSafely,
} from "../node-agent/platform/safe-path.ts";
import { IS_PRIVILEGED } from "../node-agent/platform/testing/privileges.ts";
import { createPart } from "../node-agent/storage/aside/aside-disk.ts";
import { AsideStore } from "../node-agent/storage/aside/aside-store.ts";
import { checkDirectories } from "../node-agent/storage/directories/check.ts";
import { openDirectory } from "../node-agent/storage/files/file-version.ts";
import { isSingleFile } from "../node-agent/storage/files/is-single-file.ts";
import { runSync } from "../node-agent/storage/flush-steps.ts";
import { discardTree, mountTree } from "../node-agent/storage/fuse/mount-tree.ts";
import { exportTree } from "../node-agent/storage/restore/delta-export.ts";
import { SourceReader } from "../node-agent/storage/restore/delta-source.ts";
import { directoryOrigin } from "../node-agent/storage/restore/directory-origin.ts";
import { openDirectories, runAttributeTask } from "../node-agent/storage/restore/restore-disk.ts";
import { openWorking } from "../node-agent/storage/restore/working-folders.ts";
import { readCopies, writeCopy } from "../node-agent/storage/state/data-disk-copy.ts";
import { withDirectory } from "../node-agent/storage/tree/with-directory.ts";
import { RESTORE_FOLDER } from "../node-agent/storage/undo-port.ts";
import { Restic } from "../node-agent/tasks/backup/restic.ts";
import { Sightings } from "../node-agent/tasks/units/inspection/sightings.ts";
import { LocalDisk } from "../node-agent/tasks/units/path-watch/local-disk.ts";
import { folderForTest } from "./setup/temporary-folder.ts";

const REFUSED = /belongs to uid 41001, but its target does not.*chown -h root \S+\/app\/link/;
const AS_APP = ["--reuid=41001", "--regid=41001", "--clear-groups"];
let folder = "";
const at = (path: string): string => join(folder, path);
const shell = (script: string, as: readonly string[] = []): string =>
  String(execFileSync("setpriv", [...as, "sh", "-ec", script], { cwd: folder })).trim();
const asApp = (script: string): string => shell(`cd app; ${script}`, AS_APP);
const bystander = (): string => shell("find bystander -printf '%p %U %m %s %C@\\n'");

const check = (path: string): Promise<unknown> =>
  checkDirectories({
    moduleId: "app",
    stateDirectory: at("state"),
    trees: [{ path, notReplicated: [] }],
  });

function mount(path: string): unknown {
  const tree = mountTree(path);
  if (tree.ok) discardTree(tree.value);
  return tree;
}

async function withHandles(
  use: (handles: AsyncDisposableStack) => Promise<unknown>,
): Promise<unknown> {
  await using handles = new AsyncDisposableStack();
  return await use(handles);
}

async function exportSet(
  destination: string,
  beforeWrite = (): void => undefined,
): Promise<unknown> {
  using source = new SourceReader({ set: at("state/aside/abc/1") });
  const entries = () => source.entries({ kind: "directory", base: "set", path: "" }, () => false);
  return await exportTree(source, {
    entries,
    destination,
    suffix: "",
    onLost: () => undefined,
    beforeWrite,
  });
}

function restoreAside(origin: string, request: { to?: string }): Promise<unknown> {
  shell(`printf %s ${origin} >state/aside/abc/1.path`);
  return new AsideStore(at("state"), () => undefined).restore(request, true);
}

/** Each use gets a directory that holds `file` and `empty/`. The pattern matches its refusal. */
const USES: [string, (path: string) => unknown, RegExp][] = [
  ["the mount", mount, REFUSED],
  ["the identity check", check, REFUSED],
  ["a new replicated directory", (path) => linuxHostPorts.inspectData([`${path}/new`]), /unknown/],
  [
    "a single file's directory",
    async (path) => (await openDirectory(`${path}/new`, {}))?.close(),
    REFUSED,
  ],
  [
    "a single file's placeholder",
    (path) =>
      isSingleFile({
        folder: at("state"),
        path: `${path}/empty`,
        isDeclared: false,
        isFileOnPeer: true,
      }),
    /false/,
  ],
  ["aside restore", (path) => restoreAside(path, {}), REFUSED],
  ["aside restore --to", (to) => restoreAside("/none", { to }), REFUSED],
  ["the export of a restore's set", (path) => exportSet(path), REFUSED],
  [
    "the destination of a restore",
    (path) => withHandles((handles) => openDirectories([path], handles)),
    REFUSED,
  ],
  ["restore --from-directory", (path) => directoryOrigin(path, at("state"), [at("data")]), REFUSED],
  [
    "the copy of that directory",
    (from) => runAttributeTask({ kind: "copy", from, root: at("state"), only: "" }),
    REFUSED,
  ],
  [
    "a backup repository",
    (url) =>
      new Restic({ url, key: "unused-key" }, at("state")).run(["version"], { isUncached: true }),
    REFUSED,
  ],
  ["the inspection", (path) => new Sightings([]).add(path, "linked", path), /null/],
  [
    "the path watch",
    async (path) => [...(await new LocalDisk().digestsOf([`${path}/file`], []))],
    /null/,
  ],
  ["a configuration file", (path) => readRegularFile(`${path}/file`, 100), REFUSED],
  ["a module to upload", (path) => readModule(`${path}/file`), REFUSED],
  ["a command's output", (path) => writeSafely(`${path}/file`, "report"), REFUSED],
  [
    "the saved login",
    (HOME) => saveContext({ HOME, XDG_CONFIG_HOME: HOME }, { url: "", secret: "", cluster: null }),
    REFUSED,
  ],
];

const outcomeOf = (use: () => unknown): Promise<string> =>
  Promise.resolve()
    .then(use)
    .then(
      (value) => JSON.stringify(value) ?? "",
      (error) => `rejected: ${error}`,
    );

describe.runIf(IS_PRIVILEGED)("paths that another account controls (needs root)", () => {
  beforeEach(() => {
    folder = folderForTest("foreign-");
    shell(`chmod 755 .; mkdir -p app state/aside/abc/1; touch state/aside/abc/LIST
      for top in bystander own; do
        for one in $top $top/main; do mkdir -p $one/empty; echo secret >$one/file; done
      done
      echo note >state/aside/abc/1/note; chmod 700 bystander; chown -R 41001 app own state/aside/abc/1/note`);
  });

  test.each(USES)(
    "%s follows the account's link only to its own directory",
    async (_, use, refusal) => {
      const before = bystander();
      asApp("ln -s ../bystander link");
      for (const path of ["app/link", "app/link/main"])
        expect(await outcomeOf(() => use(at(path)))).toMatch(refusal);
      expect(bystander()).toBe(before);
      asApp("ln -sfn ../own link");
      const outcome = await outcomeOf(() => use(at("app/link")));
      expect(outcome).not.toMatch(refusal);
      expect(outcome).not.toMatch(/rejected|failed/i);
    },
  );

  test.each([
    ["a detour through its own directory", "", "../own/../bystander"],
    ["root's link", "ln -s ../bystander own/next", "../own/next"],
    ["/proc", "", "/proc/self/root$PWD/../bystander"],
    ["a public directory", "chmod 755 bystander", "../bystander"],
    ["a third account's directory", "chown 41002 bystander", "../bystander"],
    ["the same uid below a private directory", "chown 41001 bystander/main", "../bystander/main"],
  ])("a link is refused if it leads to %s, until the remedy is run", async (_, prepare, target) => {
    shell(prepare);
    asApp(`ln -s ${target} link`);
    const refusal = await outcomeOf(() => resolveSafely(at("app/link")));
    expect(refusal).toMatch(REFUSED);
    shell(refusal.replace(/.*run: /, ""));
    expect(await resolveSafely(at("app/link"))).toContain(at("bystander"));
  });

  test("a link may pass root's directories on the way to its own, or to a public file", async () => {
    shell("chmod 755 bystander; chown 41001 bystander/main");
    asApp("ln -s $PWD/../bystander link");
    expect(await resolveSafely(at("app/link/main"))).toBe(at("bystander/main"));
    expect(String(await readSafely(at("app/link/file")))).toBe("secret\n");
  });

  test.each([
    ["a dangling link", "ln -s ../bystander/new app/out; chown -h 41001 app/out"],
    ["a hard link", "ln bystander/file app/out"],
    ["a FIFO", "mkfifo app/out; chown 41001 app/out"],
    ["another account's file", "touch app/out; chown 41002 app/out"],
    ["a loop", "ln -s out app/out"],
  ])("output is not written to %s", async (_, prepare) => {
    shell(prepare);
    const before = bystander();
    await expect(writeSafely(at("app/out"), "report")).rejects.toThrow("app/out");
    expect(bystander()).toBe(before);
  });

  test("root's link cannot be renamed into the place of a replicated directory", async () => {
    const record = { mountPoint: "/", mark: { id: "1", generation: 1, owner: "1" } };
    writeRecord(at("state/directories.json"), { [at("app/data")]: record });
    shell("ln -s ../bystander app/conf");
    asApp("mv conf data");
    const refusal = await outcomeOf(() => check(at("app/data")));
    expect(refusal).toContain("could have moved that symlink");
    shell(refusal.replace(/.*run: /, ""));
    await check(at("app/data"));
  });

  test("root's file keeps its owner if it is swapped for a file that is being restored", async () => {
    shell("touch app/key");
    await expect(exportSet(at("app"), () => void asApp("mv -f key note"))).rejects.toThrow();
    expect(shell("stat -c %u app/note")).toBe("0");
  });

  test("a restore refuses a working folder that the account has made", async () => {
    const working = `.mirrorfarm-aside/${RESTORE_FOLDER}`;
    const open = (): Promise<string> =>
      outcomeOf(() => withHandles((handles) => openWorking([at("app")], "abc", handles)));
    asApp(`mkdir -p ${working}; touch ${working}/patch`);
    const refusal = await open();
    expect(refusal).toContain("another account could have changed");
    shell(refusal.replace(/.*run: /, ""));
    expect(await open()).not.toContain("rejected");
    shell(`ln -sf $PWD/bystander/file app/${working}/patch`);
    expect(await open()).toBe(refusal);
  });

  test("on a data disk, only the state and the folders that root wrote count", () => {
    shell("mount -t tmpfs -o uid=41001,mode=755 test app");
    onTestFinished(() => void shell("umount --lazy app"));
    writeRecord(at("state/directories.json"), { app: { mountPoint: at("app") } });
    const path = at("state/quorum.json");
    runSync(writeCopy(path, recordText(1)));
    shell("chown -R 41001 app");
    expect(readCopies(path)).toEqual([{ kind: "read", value: 1 }]);
    const copy = asApp("echo .mirrorfarm-aside/*");
    asApp(`printf '${recordText(2)}' | tee ${copy} >forged`);
    expect(readCopies(path)).toMatchObject([{ kind: "damaged" }]);
    asApp(`mv forged ${copy}; mkdir .mirrorfarm-aside/abc-1`);
    expect(readCopies(path)).toEqual([]);
    expect(withDirectory(at("app"), (fd) => createPart(fd, "abc-1"))).toBeNull();
  });
});
