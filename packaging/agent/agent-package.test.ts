import { execFileSync } from "node:child_process";
import { chmodSync, existsSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { folderForFile } from "../../test/setup/temporary-folder.ts";
import { writeTarball } from "./archive.ts";
import { hashFile, writeFile } from "./files.ts";
import { download } from "./runtime.ts";

const folder = folderForFile("agent-package-");

test("the tarball does not depend on the workstation's file modes or times", () => {
  const [tree, file] = [join(folder, "tree"), join(folder, "agent.tar.gz")];
  writeFile(join(tree, "bin/node"), "\x7fELF");
  writeFile(join(tree, "install"), "#!/bin/sh\n");
  writeFile(join(tree, "main.js"), "");
  writeTarball(tree, file);
  const first = hashFile(file);
  for (const name of ["bin", "main.js"]) {
    chmodSync(join(tree, name), 0o700);
    utimesSync(join(tree, name), 5, 5);
  }
  writeTarball(tree, file);
  expect(hashFile(file)).toBe(first);
  const listing = execFileSync("tar", ["--numeric-owner", "-tvf", file], { encoding: "utf8" });
  expect(
    listing
      .replace(/ 0\/0 .* /g, " ")
      .trim()
      .split("\n"),
  ).toEqual(["drwxr-xr-x bin/", "-rwxr-xr-x bin/node", "-rwxr-xr-x install", "-rw-r--r-- main.js"]);
});

test("a runtime with the wrong checksum is refused and not cached", () => {
  const [source, cached] = [join(folder, "source"), join(folder, "cached")];
  writeFile(join(source, "package.json"), '{"name": "runtime", "version": "1.0.0"}');
  expect(() => download(source, "sha512-other", cached)).toThrow(
    /has checksum .* not sha512-other/,
  );
  expect(existsSync(cached)).toBe(false);
});
