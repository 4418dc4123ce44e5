import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { ERRNO } from "./errno.ts";
import { O_PATH } from "./file.ts";
import { handleOf, openHandle } from "./file-handle.ts";

const REUSE_INODES = `$| = 1; print "ready"; for (1 .. 1e6) { mkdir "x"; rmdir "x"; open F, ">y"; close F; unlink "y" }`;

test("the handle of a deleted file is stale, also while its inode number is reused (needs root)", async ({
  skip,
}) => {
  const folder = folderForTest("handles-");
  using stack = new DisposableStack();
  const root = stack.adopt(openSync(folder, "r"), closeSync);
  const own = handleOf(root);
  const reopened = own === null ? -1 : openHandle(root, own, O_PATH);
  skip(reopened < 0);
  closeSync(reopened);
  const paths = ["a", "b", "c", "d"].map((name) => join(folder, name));
  const fds = paths.map((path) => openSync(path, "w"));
  const handles = fds.flatMap((fd) => handleOf(fd) ?? []);
  for (const fd of fds) closeSync(fd);
  for (const path of paths) rmSync(path);

  const other = spawn("perl", ["-e", REUSE_INODES], { cwd: folder });
  await once(other.stdout, "data");
  const results = new Set();
  for (let round = 0; round < 25_000; round += 1)
    for (const handle of handles) results.add(openHandle(root, handle, O_PATH));
  other.kill();
  await once(other, "exit");
  expect([...results]).toEqual([-ERRNO.ESTALE]);
});
