/** The parts that need no Windows. test/system/windows runs the rest under Wine. */
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { batchWrapper, invocationOf, systemVariables } from "./command-line.ts";
import { descendantsOf, isImageNamed } from "./process-tree.ts";
import { parseSmbios } from "./smbios.ts";
import { windowsHost } from "./windows-host.ts";

const ROOT = "C:\\Windows";

test.each([
  ["force", "force"],
  ["", '""'],
  ["two words", '"two words"'],
  ["a&del x", '"a&del x"'],
  ["a,b;c=d", '"a,b;c=d"'],
  ['"&calc', '"""&calc"'],
  ["%PATH%", '"%MIRRORFARM_PERCENT%PATH%MIRRORFARM_PERCENT%"'],
])("a batch file gets %j as %s", (word, quoted) => {
  expect(invocationOf(["C:\\My App\\start.CMD", word], ROOT)).toEqual({
    program: "C:\\Windows\\System32\\cmd.exe",
    args: ["/d", "/v:off", "/s", "/c", `""C:\\My App\\start.CMD" ${quoted}"`],
    isVerbatim: true,
    variables: { MIRRORFARM_PERCENT: "%" },
  });
});

test("a line break cannot reach cmd.exe", () => {
  expect(() => invocationOf(["a.bat", "x\ncalc"], ROOT)).toThrow("remove the line break");
});

test("PowerShell scripts and programs get their arguments without a shell", () => {
  const script = invocationOf(["C:\\a b\\x.ps1", "$env:A; b"], ROOT);
  expect(script.program).toBe("C:\\Windows\\System32\\WindowsPowerShell\\v1.0\\powershell.exe");
  expect(script.args.slice(-3)).toEqual(["-File", "C:\\a b\\x.ps1", "$env:A; b"]);
  expect(script.isVerbatim).toBe(false);
  expect(invocationOf(["x.exe", "a&b"], ROOT)).toMatchObject({ program: "x.exe", args: ["a&b"] });
});

test("a wrapper escapes its paths, and switches to UTF-8 only if they need it", () => {
  expect(batchWrapper(["C:\\100% (x)\\node.exe"])).toMatch(/^@"C:\\100%% \(x\)\\node.exe" %\*\r\n/);
  expect(batchWrapper(["D:\\Données\\node.exe"])).toMatch(/^@chcp 65001/);
});

test("a script's name resolves to the first Windows file", () => {
  const bin = folderForTest("windows-");
  for (const name of ["a", "a.exe", "a.ps1", "b.bat", "b.cmd", "c"])
    writeFileSync(join(bin, name), "");
  mkdirSync(join(bin, "d.cmd"));
  const find = (name: string) => windowsHost.findScript(join(bin, name));
  expect(find("a")).toEqual({ kind: "found", path: join(bin, "a.ps1") });
  expect(find("a.exe")).toEqual({ kind: "found", path: join(bin, "a.exe") });
  expect(find("b")).toEqual({ kind: "found", path: join(bin, "b.cmd") });
  expect(find("c")).toEqual({ kind: "notExecutable" });
  expect(find("d")).toEqual({ kind: "absent" });
});

test("a program can be detached, but an interpreter keeps a console", () => {
  const isDetached = (file: string) =>
    windowsHost.invocation([file], { detached: true })[2].detached;
  expect(["node.exe", "a.cmd", "a.ps1"].map(isDetached)).toEqual([true, false, false]);
});

test("scripts inherit the system's variables, but not the agent's secrets", () => {
  const agent = { Path: "C:\\bin", SYSTEMROOT: ROOT, HTTPS_PROXY: "secret", NODE_OPTIONS: "x" };
  expect(systemVariables(agent, "C:\\cmds")).toEqual({
    PATH: "C:\\cmds;C:\\bin",
    SYSTEMROOT: ROOT,
  });
});

test("a process tree excludes the orphans of an earlier process with the same id", () => {
  const entry = (processId: number, parentId: number, at: number) => ({
    processId,
    parentId,
    createdAt: BigInt(at),
  });
  const root = entry(8, 4, 10);
  const table = [entry(20, 12, 30), root, entry(12, 8, 20), entry(16, 8, 5), entry(24, 16, 40)];
  expect(descendantsOf([root], table).map(({ processId }) => processId)).toEqual([12, 20]);
});

test("image names match without case and extension, and in full", () => {
  expect(isImageNamed("W3WP.EXE", "w3wp")).toBe(true);
  expect(isImageNamed("a-very-long-name-1.exe", "a-very-long-name-2.exe")).toBe(false);
});

test("SMBIOS structures give the vendor, the asset tag and the UUID", () => {
  const structure = (hex: string, ...strings: string[]): Buffer =>
    Buffer.concat([Buffer.from(hex, "hex"), Buffer.from(`${strings.join("\0")}\0\0`)]);
  const table = Buffer.concat([
    structure("20040000"),
    structure("0118010001020000" + "33221100554477668899aabbccddeeff", "Amazon EC2 ", "t3.micro"),
    structure("030902000000000001", "7783-7084"),
  ]);
  expect(Object.fromEntries(parseSmbios(table))).toEqual({
    sys_vendor: "Amazon EC2",
    product_name: "t3.micro",
    product_uuid: "00112233-4455-6677-8899-aabbccddeeff",
    chassis_asset_tag: "7783-7084",
  });
  for (let length = 0; length < table.length; length += 1) {
    expect(parseSmbios(table.subarray(0, length)).has("chassis_asset_tag")).toBe(false);
  }
});

test.each([
  ["win32", "x64"],
  ["darwin", "arm64"],
])("importing the agent on %s-%s loads no Linux library", (platform, arch) => {
  const files = [
    "agent/agent.ts",
    "agent/node-verbs.ts",
    "cluster/peer/peer-transport.ts",
    "modules/mirror/host-ports.ts",
    "modules/windows/windows-host-ports.ts",
    "storage/process/survivor.ts",
  ];
  const script = `
    const { default: koffi } = await import("koffi");
    koffi.load = (name) => { throw new Error("loaded " + name); };
    Object.defineProperty(process, "platform", { value: "${platform}" });
    Object.defineProperty(process, "arch", { value: "${arch}" });
    for (const file of ${JSON.stringify(files)}) await import("./" + file);`;
  const options = { cwd: join(import.meta.dirname, "..", ".."), encoding: "utf8" } as const;
  const { status, stderr } = spawnSync(process.execPath, ["-e", script], options);
  expect(status, stderr).toBe(0);
});
