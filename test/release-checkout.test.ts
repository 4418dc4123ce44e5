import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test, vi } from "vitest";
import manifest from "../package.json" with { type: "json" };
import { LAST_RELEASE, RELEASES } from "./setup/last-release.ts";
import { checkOutRelease, installDependencies } from "./setup/release-checkout.ts";
import { folderForTest } from "./setup/temporary-folder.ts";

const cwd = import.meta.dirname;
const hasReleases = spawnSync("git", ["cat-file", "-e", RELEASES["0.2.0"]], { cwd }).status === 0;

describe.skipIf(!hasReleases)("a release's checkout (optional: Git history)", () => {
  let folder: string;
  const read = (path: string): string => readFileSync(join(folder, path), "utf8");
  const fakeNpm = (script: string): void =>
    writeFileSync(
      join(folder, "npm"),
      `#!/bin/sh -e\necho $1 >>${folder}/calls; mkdir node_modules; ${script}`,
      { mode: 0o755 },
    );

  beforeEach(() => {
    folder = folderForTest("release-");
    vi.stubEnv("XDG_CACHE_HOME", folder);
    vi.stubEnv("PATH", `${folder}:${process.env["PATH"]}`);
    return () => vi.unstubAllEnvs();
  });

  test("has this release's koffi, because its data process loads the new workers", () => {
    const { stdout } = spawnSync("git", ["show", `${LAST_RELEASE}:package.json`], { cwd });
    expect(manifest.dependencies.koffi).toBe(JSON.parse(`${stdout}`).dependencies.koffi);
  });

  test("gets the dependencies of its own lockfile, also over another release", async () => {
    fakeNpm("cp package-lock.json node_modules");
    for (const version of ["0.4.0", "0.5.0"] as const) {
      await checkOutRelease(version, join(folder, "sources"), [
        "package.json",
        "package-lock.json",
      ]);
      expect(JSON.parse(read("sources/package.json")).version).toBe(version);
      expect(read("sources/node_modules/package-lock.json")).toBe(
        read("sources/package-lock.json"),
      );
    }
  });

  test("shares one installation with concurrent checkouts of equal dependencies", async () => {
    fakeNpm("sleep 0.5");
    const versions = ["0.2.0", "0.3.0", "0.4.0"] as const;
    expect(new Set(await Promise.all(versions.map(installDependencies))).size).toBe(1);
    expect(read("calls")).toBe("ci\n");
  });

  test("installs again from scratch after npm was killed", async () => {
    fakeNpm("touch node_modules/partial; kill -9 $$");
    await expect(installDependencies("0.5.0")).rejects.toThrow("ended with 137");
    fakeNpm("touch node_modules/complete");
    expect(readdirSync(await installDependencies("0.5.0"))).toEqual(["complete"]);
  });
});
