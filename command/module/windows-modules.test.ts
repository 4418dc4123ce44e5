/** Windows modules in `validate` and `install`, with node1 on Windows and node2 on Linux. */

import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { serverForFile } from "../../functions/testing/server-for-file.ts";
import { TestNode } from "../../functions/testing/test-node.ts";
import { report } from "../../functions/testing/test-report.ts";
import { runCli } from "../testing/run-cli.ts";

const server = await serverForFile();
beforeAll(async () => {
  for (const [name, system] of Object.entries({ node1: "windows", node2: undefined })) {
    const node = await TestNode.enrolled(server, name);
    await node.call("POST", "/v1/nodes/self/report", { ...report("STOP"), modules: [], system });
  }
});

/** The exit code, followed by all output. */
async function cli(line: string): Promise<string> {
  const { status, all } = await runCli(["module", ...line.split(" ")], server.environment);
  return `${status} ${all}`;
}

function moduleFolder(mode: string, xml: string, ...scripts: string[]): string {
  const folder = mkdtempSync(join(server.folder, "app-"));
  for (const name of ["bin", "conf"]) mkdirSync(join(folder, name));
  const service = `<safe><service mode="${mode}">${xml}<user/></service></safe>`;
  writeFileSync(join(folder, "conf/userconfig.xml"), service);
  for (const script of scripts) writeFileSync(join(folder, "bin", script), "");
  return folder;
}

const FARM = '<farm><lan name="default"/></farm>';
const HEART = '<heart><heartbeat name="default"/></heart>';
const VIP = `<vip><interface_list><interface><virtual_interface type="vmac_invisible">
  <virtual_addr addr="10.0.0.50" where="alias"/></virtual_interface></interface></interface_list>
  <loadbalancing_list><group name="g"><rule port="80" proto="tcp" filter="on_addr"/></group>
  </loadbalancing_list></vip>`;

test("validate accepts Windows names and paths, and says what the module needs", async () => {
  const checks = `<errd><proc name="AVeryLongServerName.exe" class="both"/></errd><check>
    <disk ident="d" when="both" path="D:\\data"/><command ident="a" when="both" exec="probe"/>
    <command ident="b" when="both" exec="C:\\Program Files\\App\\probe.exe"/></check>`;
  const folder = moduleFolder(
    "farm",
    FARM + checks,
    "Start_Both.CMD",
    "stop_both.ps1",
    "probe.bat",
  );
  expect(await cli(`validate ${folder}`)).toBe(
    `0 ${folder} is valid; the module needs Windows nodes (bin/Start_Both.CMD)`,
  );
});

test.each([
  ["mirror", `${HEART}<rfs><replicated dir="E:\\data"/></rfs>`, "mirror modules need Linux nodes"],
  ["mirror", HEART, "mirror modules need Linux nodes"],
  ["farm", FARM + VIP, "cannot hold the virtual IP 10.0.0.50"],
])("validate refuses a Windows %s that no node can run (%#)", async (mode, xml, reason) => {
  const output = await cli(`validate ${moduleFolder(mode, xml, "start_both.cmd")}`);
  expect(output).toMatch(/^1 /);
  expect(output).toContain(reason);
  expect(output).not.toContain("Linux path");
});

test.each([
  ["mirror", HEART, ["start_prim"], "node1 runs Windows: mirror modules need Linux nodes"],
  ["farm", FARM + VIP, [], "node1 runs Windows: Windows nodes cannot hold the virtual IP"],
  ["farm", FARM, ["start_both"], "node1 runs Windows: bin/start_both is a Linux script"],
  ["farm", FARM, ["start_both.cmd"], "node2 runs Linux: the module needs Windows nodes"],
])(
  "install refuses a %s that one of its nodes cannot run (%#)",
  async (mode, xml, scripts, reason) => {
    const output = await cli(`install ${moduleFolder(mode, xml, ...scripts)} --name refused`);
    expect(output).not.toMatch(/^0 /);
    expect(output).toContain(reason);
  },
);

test("install accepts a module on the nodes that can run it", async () => {
  const both = moduleFolder("farm", FARM, "start_both", "start_both.cmd");
  expect(await cli(`install ${both} --name both`)).toMatch(/^0 both version 1 installed/);
  const light = moduleFolder("light", "", "start_both.cmd");
  expect(await cli(`install ${light} --name light --nodes node1`)).toMatch(/^0 light version 1/);
  expect(await cli(`install ${light} --name light`)).toMatch(/^0 light version \d+ .*on node1$/);
});
