import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { IS_PRIVILEGED } from "../../platform/testing/privileges.ts";
import { LoopDisk } from "../engine/testing/disk-changes.ts";
import { OPEN_TO_READ, Tree } from "../tree/tree.ts";
import { withDirectory } from "../tree/with-directory.ts";
import { Aside } from "./aside.ts";
import { AsideStore } from "./aside-store.ts";
import { evacuateFullDisks } from "./evacuate.ts";

let folder = "";
let store: AsideStore;
const sh = (script: string) =>
  execFileSync("sh", ["-ec", script], { cwd: folder }).toString().trim();

beforeEach(() => {
  folder = folderForTest("aside-");
  sh("mkdir -p state data/db; echo old >data/db/table; echo note >data/note");
  store = new AsideStore(join(folder, "state"), () => undefined);
});

function withAside(id: string, directory: string, use: (aside: Aside, tree: Tree) => void) {
  const aside = new Aside(join(folder, "state", "aside", id));
  try {
    withDirectory(join(folder, directory), (rootFd) =>
      use(aside, new Tree(0, { rootFd, exclusions: [] })),
    );
  } finally {
    aside.closeAll();
  }
}

function setAside(id: string, ...names: string[]) {
  withAside(id, "data", (aside, tree) => {
    for (const name of names) aside.move(tree, tree.rootFd, Buffer.from(name));
  });
}

test("lists the original paths, with control characters escaped", async () => {
  sh("touch 'data/a\nb'");
  setAside("abc", "db", "a\nb");
  const paths = [`${folder}/data/db`, `${folder}/data/a\\x0ab`];
  await expect
    .poll(() => store.facts(), { timeout: 20_000 })
    .toMatchObject({ count: 1, newest: [{ id: "abc", entries: 2, paths }] });
});

test("restores in place without overwriting files or changing existing directories", async () => {
  setAside("abc", "db", "note");
  sh("mkdir -m 751 data/db; echo new >data/db/table");
  expect(await store.restore({}, true)).toMatchObject({ outcome: "done" });
  expect(sh("cd data; cat note db/table db/table.aside-abc; stat -c %a db")).toBe(
    "note\nnew\nold\n751",
  );
});

test("a secondary restores only to another directory", async () => {
  setAside("abc", "note");
  expect(await store.restore({}, false)).toMatchObject({ outcome: "refused" });
  expect(await store.restore({ to: "relative" }, false)).toMatchObject({ outcome: "refused" });
  await store.restore({ to: join(folder, "out") }, false);
  expect(sh("cat out/note; ls data")).toBe("note\ndb");
});

test("a set without a recorded origin is restored with --to", async () => {
  setAside("abc", "note");
  sh("rm state/aside/abc/1.path");
  expect((await store.restore({}, true)).text).toContain("--to");
  await store.restore({ to: join(folder, "out") }, true);
  expect(sh("cat out/note")).toBe("note");
});

test("purges only a set that is named unambiguously, or all sets", async () => {
  setAside("abc", "note");
  setAside("abd", "db");
  for (const set of ["ab", "x", ".."]) expect((await store.purge({ set })).outcome).toBe("refused");
  await store.purge({ set: "abc" });
  expect(sh("ls state/aside")).toBe("abd");
  await store.purge({});
  expect(sh("ls state/aside")).toBe("");
});

test("hard links that are set aside one by one are restored as one file, unless it changed between them", async () => {
  sh("for name in a b c d; do ln data/note data/$name; done");
  withAside("abc", "data", (aside, tree) => {
    for (const name of ["a", "b", "c"]) aside.move(tree, tree.rootFd, Buffer.from(name));
    sh("touch -r data/d stamp; echo edit 1<>data/d; touch -r stamp data/d");
    for (const name of ["d", "note"]) aside.move(tree, tree.rootFd, Buffer.from(name));
  });
  await store.restore({}, true);
  expect(sh("cd data; stat -c %h a d; cat c note")).toBe("3\n2\nnote\nedit");
});

test("a set-aside file shares no inode with a file that stays", () => {
  sh("ln data/db/table data/link");
  setAside("abc", "db");
  expect(sh("echo new >data/link; cat state/aside/abc/1/db/table")).toBe("old");
});

describe.skipIf(!IS_PRIVILEGED)("with a data disk (needs root)", () => {
  beforeEach(() => {
    sh("mount -t tmpfs -o size=4m none state; mount -t tmpfs -o size=8m none data; mkdir data/db");
    return () => void sh("umount state data");
  });

  const keepCopy = (id: string, name: string) =>
    withAside(id, "data", (aside, tree) => {
      const path = Buffer.from(name);
      tree.with(path, OPEN_TO_READ, (fd) => aside.keepCopy(tree, path, fd));
    });
  const evacuate = () =>
    withDirectory(join(folder, "data"), (fd) =>
      evacuateFullDisks(join(folder, "state/aside"), [fd]),
    );

  test.each([
    ["data", "db/large"],
    ["data/db", "large"],
  ])("renames a file of %s, restores it and purges it", async (directory, name) => {
    const before = sh("yes | head -c 6M >data/db/large; stat -c '%i %y' data data/db/large");
    withAside("abc", directory, (aside, tree) =>
      withDirectory(join(folder, "data/db"), (fd) => aside.move(tree, fd, Buffer.from(name))),
    );
    expect(sh(`stat -c '%i %y' data data/.mirrorfarm-aside/abc-1/${name}`)).toBe(before);
    await store.restore({ to: join(folder, "out") }, false);
    expect(sh(`uniq out/${name}`)).toBe("y");
    await store.purge({});
    expect(sh("find state/aside data/.mirrorfarm-aside -mindepth 1")).toBe("");
  });

  test("moves a file off a data disk that has no room for its replacement", () => {
    sh("yes | head -c 1M >data/note; yes | head -c 6M >data/db/large");
    setAside("abc", "note");
    expect(sh("find data state -name note")).toBe("state/aside/abc/1/note");
  });

  test("leaves the last fifth of the data disk to the application", () => {
    sh("yes | head -c 256K >data/note; yes | head -c 6400K >data/db/large");
    keepCopy("abc", "note");
    expect(sh("find data/.mirrorfarm-aside state -name note")).toBe("state/aside/abc/1/note");
  });

  test("copies to the data disk, then to the state disk, and fills neither", () => {
    sh("yes | head -c 3M >data/db/large");
    keepCopy("a", "db/large");
    keepCopy("b", "db/large");
    expect(() => keepCopy("c", "db/large")).toThrow("set aside: errno 28");
    expect(sh("cd state/aside; ls */*/db/large")).toBe("a/1.disk/db/large\nb/1/db/large");
    expect(sh("ls state/aside; ls data/.mirrorfarm-aside")).toBe("a\nb\na-1\nb-1");
  });

  test.skipIf(!existsSync("/sbin/mkfs.xfs"))(
    "a reflink needs no space (optional: xfsprogs)",
    () => {
      sh("truncate -s 300M image; /sbin/mkfs.xfs -q image; mount -o loop image data");
      try {
        sh("echo old >data/large; fallocate -l 150M data/large");
        keepCopy("abc", "large");
        expect(sh("echo new 1<>data/large; head -1 state/aside/abc/1.disk/large")).toBe("old");
      } finally {
        sh("umount data");
      }
    },
  );

  test("a folder to which the application gave the name of an incomplete copy is not deleted", async () => {
    sh("echo note >data/note");
    setAside("abc", "note");
    const name = ".mirrorfarm-partial-$(printf note | sha256sum | cut -c1-16)";
    sh(`chown 1234 data; mkdir data/${name}; echo log >data/${name}/audit`);
    await store.restore({}, true);
    expect(sh(`cat data/note data/${name}/audit`)).toBe("note\nlog");
  });

  test("a symlink in place of the folder is not followed", () => {
    sh("mkdir other; ln -s ../other data/.mirrorfarm-aside; echo note >data/note");
    setAside("abc", "note");
    expect(sh("ls other; cat state/aside/abc/1/note")).toBe("note");
  });

  test("a set leaves a full data disk once the state disk has room", async () => {
    sh("yes | head -c 3M >data/large; fallocate -l 2M state/filler");
    setAside("abc", "large");
    expect(evacuate()).toBeNull();
    sh("fallocate -l 5M data/new");
    expect(evacuate()).toBe(join(folder, "data/.mirrorfarm-aside/abc-1"));
    sh("rm state/filler");
    expect(evacuate()).toBeNull();
    await store.restore({ to: join(folder, "out") }, false);
    expect(sh("ls data/.mirrorfarm-aside; uniq out/large")).toBe("y");
  });

  test("a set whose disk was replaced cannot be restored, but can be purged", async () => {
    setAside("abc", "db");
    sh("rm -r data/.mirrorfarm-aside");
    expect((await store.restore({}, true)).text).toContain("mount its disk");
    expect((await store.purge({})).text).toContain("sets deleted: 1; not found");
  });
});

test.skipIf(!IS_PRIVILEGED)("a power cut does not undo a purge (needs root)", async () => {
  const disk = new LoopDisk(join(folder, "state"), "ext4", 16);
  try {
    setAside("abc", "note");
    sh("sync -f state");
    expect((await store.purge({})).text).toContain("sets deleted: 1");
    disk.cutPower();
    expect(sh("ls state/aside")).toBe("");
  } finally {
    disk.unmount();
  }
});
