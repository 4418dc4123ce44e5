import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { serverForFile } from "../../functions/testing/server-for-file.ts";
import { runCli } from "../testing/run-cli.ts";

const server = await serverForFile();
beforeAll(async () => {
  await cli("cluster create acme node1=10.0.0.11 node2=2001:db8:0::12", 0);
  mkdirSync(join(server.folder, "broken/conf"), { recursive: true });
  writeFileSync(join(server.folder, "broken/conf/userconfig.xml"), "<safe>");
});

/** Runs `mirrorfarm LINE`, where ~ is a scratch folder, and returns all output. */
async function cli(line: string, status: number): Promise<string> {
  const args = line.split(" ").map((word) => word.replace("~", server.folder));
  const result = await runCli(args, { ...server.environment, MIRRORFARM_CLUSTER: "acme" });
  expect(result.status, result.all).toBe(status);
  return result.all.replaceAll(server.folder, "~");
}

test.each([
  ["--set vip=10.0.0.11", 8, '"10.0.0.11" is the address of node1'],
  ["--set vip=2001:DB8::12", 8, "is the address of node2"],
  ["--data-from node3", 2, 'invalid --data-from "node3": use node1 or node2'],
])("module create %s installs nothing", async (options, status, error) => {
  expect(await cli(`module create db --template postgresql ${options}`, status)).toContain(error);
  await cli("module show db", 3);
});

test("a network that the cluster lacks gives a warning", async () => {
  const create = "module create web --template nginx --dry-run";
  expect(await cli(create, 0)).not.toContain("warning");
  expect(await cli(`${create} --set network=defalt`, 0)).toContain(
    'warning: the cluster has no network "defalt", did you mean "default"?',
  );
});

test.each([
  ["validate ~/broken/conf", 3, "~/broken/conf is not a module: it has no conf/userconfig.xml"],
  ["validate ~/broken/conf/userconfig.xml", 1, "give the folder that contains conf/userconfig.xml"],
  ["show ~/broken", 1, "not well-formed XML"],
])("module %s names the mistake", async (line, status, error) => {
  expect(await cli(`module ${line}`, status)).toContain(error);
});

test.each([
  ["token create node1 --expires 1s", "between 1m and 7d"],
  ["events --limit all", "a number from 1 to 500"],
  ["events --severity error", "letters from C E U S I D"],
])("%s is refused with the option's valid values", async (line, error) => {
  expect(await cli(line, 2)).toContain(error);
});

test("an error with details is printed once", async () => {
  const output = await cli("address use aws-rout", 2);
  expect(output.match(/unknown address driver/g)).toHaveLength(1);
});
