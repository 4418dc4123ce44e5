/** Tests updates with fake agents and a fake CLI. test/system/clouds uses real ones. */
import { expect, test } from "vitest";
import type { Job } from "#model/contract/jobs/jobs.ts";
import type { UpdateRequest } from "#model/contract/jobs/updates.ts";
import { TestAgents } from "../../../../testing/test-agents.ts";
import { startJob } from "../../engine/start-job.ts";
import { recordProgress, updatePlan } from "./update.ts";

const BOTH = { restart: ["node1", "node2"], replace: [] };
const NONE = { restart: [], replace: [] };

const vmInTurn = ({ tasks }: Job): string | undefined =>
  tasks[0]?.steps.find(({ kind, state }) => kind === "machine" && state === "running")?.node;

async function setUp() {
  const agents = new TestAgents();
  const site = await agents.addSite("prod", "vip=10.0.0.50");
  let key = 0;
  const start = async (request: UpdateRequest): Promise<Job> => {
    const call = { subject: "prod", actor: "person:ann", key: `${key++}`, dryRun: false };
    const job = await startJob(agents.deps, { ...call, kind: "update", clusterId: "prod" }, () =>
      updatePlan(agents.deps, "prod", request),
    );
    if (!job.ok) throw new Error(job.error.message);
    return job.value;
  };
  const report = (job: Job, node: string, isDone = true) =>
    recordProgress(agents.deps, "prod", job.id, { result: { node, isDone, text: "quota" } });
  /** Changes each VM in its turn. */
  const run = async (request: UpdateRequest, failing?: string): Promise<Job> => {
    let job = await start(request);
    while (job.state === "running") {
      await recordProgress(agents.deps, "prod", job.id, {});
      const node = vmInTurn(job);
      if (node !== undefined && !job.update?.results.some((result) => result.node === node)) {
        site.commands.push(`change ${node}`);
        await report(job, node, node !== failing);
      }
      await agents.tick();
      job = await agents.until(job, () => true);
    }
    return job;
  };
  return { agents, site, start, report, run };
}

const commandsFor = (node: string): string[] =>
  ["stop", "change", "start"].map((verb) => `${verb} ${node}`);

test("changes the secondary, switches over once, and changes the former primary", async () => {
  const { site, run } = await setUp();
  expect((await run(BOTH)).state).toBe("done");
  expect(site.commands).toEqual([
    ...commandsFor("node2"),
    "switchover node1",
    ...commandsFor("node1"),
  ]);
});

test("after a failure in the cloud, starts the node again and leaves the primary alone", async () => {
  const { site, run } = await setUp();
  const job = await run(BOTH, "node2");
  expect(job).toMatchObject({ state: "failed", text: expect.stringContaining("quota") });
  expect([site.primary, site.commands]).toEqual(["node1", commandsFor("node2")]);
});

test("does not replace the VM of a node that waits with a diverged copy", async () => {
  const { agents, site, start } = await setUp();
  const problem = { code: "diverged", impact: "failover", text: "diverged copies" } as const;
  site.overrideReport = (_, nodeId) =>
    nodeId === "node2" ? { state: "WAIT", problems: [problem] } : { state: "ALONE" };
  await agents.tick();
  await expect(start({ restart: [], replace: ["node2"] })).rejects.toThrow("diverged copies");
});

test("starts the node again if the CLI is gone", async () => {
  const { agents, site, start } = await setUp();
  expect((await agents.until(await start(BOTH))).text).toContain("The command has ended");
  expect(site.commands).toEqual(["stop node2", "start node2"]);
});

test("ignores a result for a node whose turn has not come", async () => {
  const { agents, start, report } = await setUp();
  const job = await agents.until(await start(BOTH), (now) => vmInTurn(now) === "node2");
  expect(await report(job, "node1")).toMatchObject({ value: { update: { results: [] } } });
});

test("a repeated update starts the node that the last one has left stopped", async () => {
  const { agents, site, run } = await setUp();
  await run(BOTH, "node2");
  site.stopped.add("node2");
  await agents.tick();
  expect((await run(NONE)).state).toBe("done");
  expect([site.primary, [...site.stopped]]).toEqual(["node1", []]);
});

test("a stopped secondary blocks a change of the primary, but not its own", async () => {
  const { agents, site, start, run } = await setUp();
  site.stopped.add("node2");
  await agents.tick();
  await expect(start({ restart: ["node1"], replace: [] })).rejects.toThrow("shop is ");
  expect((await run(NONE)).state).toBe("done");
  expect([...site.stopped]).toEqual(["node2"]);
  expect((await run(BOTH)).state).toBe("done");
});

test("an unknown node, and a second update, are refused", async () => {
  const { start } = await setUp();
  await expect(start({ restart: [], replace: ["node9"] })).rejects.toThrow("has not joined");
  await start(BOTH);
  await expect(start(BOTH)).rejects.toThrow("prod is busy");
});
