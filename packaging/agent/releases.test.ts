/** Runs `releases`, `bin/node` and `check-guard` on an installation in a scratch folder. */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { until } from "#model/testing/until.ts";
import { IS_PRIVILEGED } from "../../node-agent/platform/testing/privileges.ts";
import { folderForTest } from "../../test/setup/temporary-folder.ts";
import { readScript } from "../system-package.ts";

const RELEASES = readFileSync(
  join(import.meta.dirname, "system/usr/lib/mirrorfarm/releases"),
  "utf8",
);
/** Starts its worker when its input ends. */
const SERVICE = `console.error("started");
  process.stdin.resume().on("end", () => new (require("worker_threads").Worker)(__dirname + "/thread.js"));`;

/** Replaces the file, as dpkg, rpm and tar do. */
function replace(path: string, content: string): void {
  mkdirSync(dirname(path), { recursive: true });
  rmSync(path, { force: true });
  writeFileSync(path, content, { mode: 0o755 });
}

class Installation {
  readonly folder = folderForTest("releases-");
  readonly root = join(this.folder, "mirrorfarm");
  readonly releases = join(this.root, "releases");
  readonly script = join(this.folder, "releases");

  constructor() {
    const script = RELEASES.replace("/opt/mirrorfarm", this.root);
    replace(this.script, script.replace("POLL_S=30", "POLL_S=0.1"));
  }

  /** Every build has the same version. */
  unpack(build: string, main = `console.log("${build}")`): void {
    const files = {
      "package.json": '{"name":"mirrorfarm","version":"0.7.0-rc1"}',
      "bin/node": readScript("node"),
      "libexec/node": `#!/bin/sh\nexec "${process.execPath}" "$@"\n`,
      "command/main.js": main,
      "service.js": SERVICE,
      "thread.js": `console.log("worker of ${build}")`,
    };
    for (const [name, content] of Object.entries(files)) replace(join(this.root, name), content);
  }

  /** Returns the new release's name. */
  install(build: string): string {
    this.unpack(build);
    execFileSync(this.script, ["activate"]);
    return readFileSync(join(this.releases, "current"), "utf8").trim();
  }

  node(...args: string[]): string {
    return execFileSync(join(this.root, "bin/node"), args, { encoding: "utf8" }).trim();
  }

  get build(): string {
    return this.node(join(this.root, "command/main.js"));
  }

  get names(): string[] {
    return readdirSync(this.releases).filter((name) => name.startsWith("0.7.0"));
  }

  /** The result ends the service, and returns its worker's output. */
  async startService(): Promise<() => Promise<string>> {
    const child = spawn(join(this.root, "bin/node"), [join(this.root, "service.js")]);
    onTestFinished(() => void child.kill());
    await once(child.stderr, "data");
    return async () => {
      child.stdin.end();
      const [output] = await Promise.all([text(child.stdout), once(child, "exit")]);
      return output.trim();
    };
  }
}

test("a process loads its own release's worker after upgrades, and the release goes when it exits", async () => {
  const installation = new Installation();
  const first = installation.install("first");
  const endService = await installation.startService();
  const second = installation.install("second");
  const third = installation.install("third");
  const pruning = spawn(installation.script, ["prune"]);
  const pruned = once(pruning, "exit");
  onTestFinished(() => void pruning.kill());
  await until(() => !installation.names.includes(second));
  expect(installation.names.toSorted()).toEqual([first, third].toSorted());
  expect([installation.build, await endService()]).toEqual(["third", "worker of first"]);
  expect(await pruned).toEqual([0, null]);
  expect(installation.names).toEqual([third]);
});

test("unpacked files run only after their activation, unless there is no release", () => {
  const installation = new Installation();
  installation.unpack("first");
  expect(installation.build).toBe("first");
  installation.install("first");
  installation.unpack("second");
  expect(installation.build).toBe("first");
});

test("a program gets its caller's environment unchanged", () => {
  const installation = new Installation();
  installation.unpack("first", "console.log(JSON.stringify(process.env))");
  execFileSync(installation.script, ["activate"]);
  const names = ["root", "self", "name", "release", "node", "program", "word", "own"];
  const env = Object.fromEntries(names.map((name) => [name, "kept"]));
  const { root } = installation;
  const output = execFileSync(join(root, "bin/node"), [join(root, "command/main.js")], { env });
  expect(JSON.parse(String(output))).toMatchObject(env);
});

test("a repeated activation keeps the release", () => {
  const installation = new Installation();
  const name = installation.install("first");
  execFileSync(installation.script, ["activate"]);
  expect(installation.names).toEqual([name]);
});

test("a release that does not run is deleted, and the previous one stays current", () => {
  const installation = new Installation();
  const name = installation.install("first");
  installation.unpack("second");
  replace(join(installation.root, "libexec/node"), "#!/bin/sh\nexit 126\n");
  const { status, stderr } = spawnSync(installation.script, ["activate"], { encoding: "utf8" });
  expect([status, installation.names, installation.build]).toEqual([1, [name], "first"]);
  expect(stderr).toContain("repeat the installation");
});

test.runIf(IS_PRIVILEGED)(
  "on a full file system of its own, the previous release stays current (needs root)",
  () => {
    const installation = new Installation();
    installation.unpack("first");
    const script = `cp -a "$0" "$0.copy"; mount -t tmpfs -o size=1m tmpfs "$0"; cd "$0"; cp -a "$0.copy/." .
      "$1" activate
      sed -i s/first/second/ command/main.js
      cat /dev/zero > filler || true
      "$1" activate || echo refused; "$0/bin/node" "$0/command/main.js"
      rm filler; "$1" activate; "$0/bin/node" "$0/command/main.js"`;
    const args = ["--mount", "sh", "-ec", script, installation.root, installation.script];
    expect(spawnSync("unshare", args, { encoding: "utf8" }).stdout).toBe(
      "refused\nfirst\nsecond\n",
    );
  },
);

test("bin/node redirects only the program, and only one of the installation", () => {
  const installation = new Installation();
  const { root, folder, releases } = installation;
  installation.unpack("first", "console.log(JSON.stringify(process.argv.slice(1)))");
  execFileSync(installation.script, ["activate"]);
  const args = [join(root, "service.js"), "", "two words", "*"];
  expect(
    JSON.parse(installation.node("--no-warnings", `${root}/command/main.js`, ...args)),
  ).toEqual([join(releases, ...installation.names, "command/main.js"), ...args]);
  for (const path of [join(folder, "other.js"), join(root, "added.js")]) {
    replace(path, "console.log(__filename)");
    expect(installation.node(path)).toBe(path);
  }
  symlinkSync(join(root, "bin/node"), join(folder, "link"));
  expect(`${execFileSync(join(folder, "link"), ["-p", "1 + 1"])}`).toBe("2\n");
});

test("a removal deletes only unused releases", async () => {
  const installation = new Installation();
  const { folder, releases } = installation;
  const used = installation.install("first");
  const endService = await installation.startService();
  installation.install("second");
  const foreign = ["backup/file", "0.6.0/file", "0.6.0_abcdefgh"];
  for (const name of foreign) replace(join(releases, name), "");
  replace(join(folder, "data/file"), "");
  symlinkSync(join(folder, "data"), join(releases, "0.6.0_linklink"));
  expect(`${spawnSync(installation.script, ["remove"]).stderr}`).toContain("still in use");
  expect([installation.names, await endService()]).toEqual([[used], "worker of first"]);
  for (const name of [...foreign, "0.6.0_linklink/file"])
    expect(existsSync(join(releases, name)), name).toBe(true);
});

test("a removal leaves no directory if nothing runs", () => {
  const installation = new Installation();
  installation.install("first");
  execFileSync(installation.script, ["remove"]);
  expect([existsSync(installation.releases), installation.build]).toEqual([false, "first"]);
});

test.each([
  ["the Node of 0.5.0", process.pid, process.version, 1],
  ["a later Node", process.pid, "v24.21.0", 0],
  ["no process", 0, process.version, 0],
])("the check of a guard with %s", (_, processId, unsupported, expected) => {
  const folder = folderForTest("check-guard-");
  replace(join(folder, "systemctl"), `#!/bin/sh\necho ${processId}\n`);
  const script = readScript("check-guard").replace("v24.21.0", unsupported);
  const env = { PATH: `${folder}:/usr/bin:/bin` };
  const { status, stderr } = spawnSync("sh", ["-ec", script], { env, encoding: "utf8" });
  expect([status, stderr.includes("systemctl restart mirrorfarm")]).toEqual([
    expected,
    expected === 1,
  ]);
});
