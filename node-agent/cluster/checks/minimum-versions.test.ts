import { execFileSync, spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { MINIMUM_VERSIONS } from "#model/shared/minimum-versions.ts";
import { checkKernel, checkVersion } from "./host-checks.ts";

const ROOT = join(import.meta.dirname, "..", "..", "..");
const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");
const pairs = (text: string, pattern: RegExp): Record<string, string> =>
  Object.fromEntries([...text.matchAll(pattern)].map(([, name, version]) => [name, version]));
const { Linux, glibc, systemd, nftables } = MINIMUM_VERSIONS;

test("the platforms page, the packages and the join check have the same minimum versions", () => {
  const page = pairs(read("docs/reference/platforms.md"), /^\| (\w+) \| ([\d.]+) \| the /gm);
  expect(page).toEqual(MINIMUM_VERSIONS);
  const deb = pairs(read("packaging/deb.ts"), /(\w+) \(>= ([\d.]+)\)/g);
  expect(deb).toEqual({ libc6: glibc, systemd, nftables });
  const rpm = pairs(read("packaging/rpm.ts"), /"(\w+)", AT_LEAST, "([\d.]+)"/g);
  expect(rpm).toEqual({ glibc, systemd, nftables });
  expect(read("packaging/agent/install")).toContain(`glibc ${glibc} or later`);
  expect(checkKernel(Linux).outcome).toBe("ok");
  expect(checkKernel("5.5.19").outcome).toBe("failed");
});

test.each([
  ["systemd", "systemd 246 (246.6-1)", "failed"],
  ["systemd", "systemd 247 (247.3-7+deb11u5)\n+PAM +LZ4", "ok"],
  ["systemd", "", "warning"],
  ["nftables", "nftables v0.9.7 (Anyface)", "failed"],
  ["nftables", "nftables v0.9.8 (E.D.S.)", "ok"],
  ["nftables", "nftables v0.10.0", "ok"],
  ["nftables", "nftables v1.0.9 (Old Doc Yak #3)", "ok"],
] as const)("%s that prints %j: %s", (name, output, outcome) => {
  expect(checkVersion(name, output).outcome).toBe(outcome);
});

test.runIf(spawnSync("objdump", ["--version"]).status === 0)(
  "every libc function that the agent calls is in the oldest glibc (needs objdump)",
  () => {
    const libc = /\S+\/libc[.-][^\s/]+$/m.exec(readFileSync("/proc/self/maps", "utf8"))?.[0] ?? "";
    const table = execFileSync("objdump", ["-T", libc], { encoding: "utf8" });
    const available = [...table.matchAll(/GLIBC_2\.(\d+)\S*\s+(\w+)$/gm)]
      .filter(([, minor]) => Number(minor) <= Number(glibc.split(".")[1]))
      .map(([, , name]) => name);
    const prototype = /(?:systemCall<[^"`;]*|libc\??\.func\(\s*)["`]\w+[ *]+(\w+)\(/g;
    const called = globSync("node-agent/**/*.ts", { cwd: ROOT })
      .filter((path) => !/\.test\.ts$|\/testing\//.test(path))
      .flatMap((path) => [...read(path).matchAll(prototype)].map(([, name]) => name));
    expect(called).toEqual(expect.arrayContaining(["statx", "mlock2", "mprotect"]));
    expect(called.filter((name) => !available.includes(name))).toEqual([]);
  },
);
