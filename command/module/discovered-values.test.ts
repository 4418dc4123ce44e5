import { gzipSync } from "node:zlib";
import { expect, onTestFinished, test, vi } from "vitest";
import { NodeCommands } from "#model/contract/agent/commands.ts";
import { ModuleSource } from "#model/contract/cluster/drafts.ts";
import type { Installation } from "#model/contract/protect/installations.ts";
import { serverForFile } from "../../functions/testing/server-for-file.ts";
import { TestNode } from "../../functions/testing/test-node.ts";
import { report } from "../../functions/testing/test-report.ts";
import { Api } from "../shared/api.ts";
import { runCli } from "../testing/run-cli.ts";

const MODULES = "/v1/clusters/prod/modules";
const server = await serverForFile();
const nodes = [await TestNode.enrolled(server, "node1"), await TestNode.enrolled(server, "node2")];

const debian = (version: number, port = 5432, isRunning = true): Installation => ({
  isRunning,
  values: {
    service: `postgresql@${version}-main`,
    version: `${version}`,
    instance: "main",
    data: `/var/lib/postgresql/${version}/main`,
    port: `${port}`,
  },
});

/** Runs `act` while each node reports its entry of `found`. Null: the agent has no discovery. */
async function withNodes<T>(found: (Installation[] | null)[], act: () => Promise<T>): Promise<T> {
  for (const node of nodes) await node.call("POST", "/v1/nodes/self/report", report("STOP"));
  const result = act();
  for (const [index, node] of nodes.entries()) {
    const polled = await node.call("GET", "/v1/nodes/self/commands?waitMs=20000&queries=1");
    await node.call("POST", "/v1/nodes/self/answers", {
      id: NodeCommands.parse(polled.json).queries?.[0]?.id,
      outcome: found[index] === null ? "unsupported" : "answered",
      content: gzipSync(JSON.stringify(found[index])).toString("base64"),
    });
  }
  return result;
}

async function create(options: string): Promise<string> {
  const args = `module create --template postgresql ${options}`.trim().split(" ");
  const { status, all } = await runCli(args, server.environment);
  return `${all}\nexit ${status}`;
}

const valuesOf = async (name: string): Promise<unknown> =>
  ModuleSource.parse((await server.admin("GET", `${MODULES}/${name}/source`)).json).values;

test("discovery waits for the first report of nodes that have just joined", async () => {
  const polls = vi.spyOn(Api.prototype, "snapshot");
  onTestFinished(() => polls.mockRestore());
  const output = create("trial --dry-run");
  await expect.poll(() => polls.mock.calls.length).toBeGreaterThan(2);
  expect(await withNodes([[debian(17)], [debian(17)]], () => output)).toContain("with version=17");
});

const TWO = [debian(16), debian(17, 5433)];
const UPGRADED = [debian(15, 5433, false), debian(17)];

test.each([
  ["prefers a running cluster", [UPGRADED, UPGRADED], "", /with version=17\n.*exit 0/s],
  ["filters by --set", [TWO, TWO], "--set version=17", /@17-main with port=5433\n.*exit 0/s],
  ["yields to --set", [[debian(17, 5433)], null], "--set port=1", /with version=17\n.*exit 0/s],
  ["warns of no match", [TWO, TWO], "--set version=14", /warning: .*given version.*exit 0/s],
  ["follows --data-from", [TWO, UPGRADED], "--data-from node2", /=17\n.*dry run.*exit 0/s],
  ["fails on two clusters", [TWO, TWO], "", /version to 16 or 17.*exit 8/s],
  ["fails on two ports", [[debian(17)], [debian(17, 5433)]], "", /port to 5432 or 5433.*exit 8/s],
  ["breaks a tie by defaults", [[...TWO, debian(15)], null], "", /using \S+@15-main\n.*exit 0/s],
  ["warns of an empty node", [[], [debian(17)]], "", /version=17\nwarning: node1.*exit 0/s],
  ["uses defaults if none is found", [[], []], "", /node2: no installation.*defaults.*exit 0/s],
  ["uses defaults with old agents", [null, null], "", /upgrade the agent.*defaults.*exit 0/s],
])("PostgreSQL discovery %s", async (_, found, options, output) => {
  expect(await withNodes(found, () => create(`trial --dry-run ${options}`))).toMatch(output);
});

test("values are discovered on the --data-from node, and later versions keep them", async () => {
  const found = [[debian(16)], [debian(17, 5433)]];
  await withNodes(found, () => create("db --data-from node2 --timeout 0s"));
  expect(await create("db --set sync=write")).toMatch(
    /^changes from version 1 .*\n {2}sync: disk -> write\ndb version 2 installed/,
  );
  const again = { base: { template: "postgresql" } };
  const { json } = await server.admin("POST", `${MODULES}/db/versions`, again);
  expect(json).not.toHaveProperty("discovery");
  expect(await valuesOf("db")).toEqual({
    listen: "*",
    probe_switchover: "on",
    watch: "alert",
    rehearsal: "on",
    recovery_target: "10s",
    version: "17",
    port: "5433",
    sync: "write",
  });
});

test("the API refuses a conflict, and installs the layout of the RPM packages", async () => {
  const install = () =>
    server.admin("POST", `${MODULES}/rpm/versions`, { base: { template: "postgresql" } });
  expect((await withNodes([TWO, TWO], install)).text).toContain("version to 16 or 17");
  const values = {
    service: "postgresql",
    version: "13",
    debian_layout: "off",
    programs: "/usr/bin",
    data: "/var/lib/pgsql/data",
  };
  const { json } = await withNodes([[{ isRunning: true, values }], null], install);
  expect(json).toMatchObject({ discovery: { values } });
  expect(await valuesOf("rpm")).toEqual({
    ...values,
    listen: "*",
    probe_switchover: "on",
    watch: "alert",
    rehearsal: "on",
    recovery_target: "10s",
  });
});

test("removing a module's virtual IP does not make it listen on all addresses", async () => {
  await withNodes([[debian(15)], null], () => create("narrow --set vip=10.0.0.60"));
  expect(await create("narrow --set vip=")).toContain("exit 0");
  expect(await valuesOf("narrow")).not.toHaveProperty("listen");
});
