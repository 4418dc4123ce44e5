/** Tests patch failures with fake agents. test/system/systemd/ready-modules uses real packages. */

import { expect, test } from "vitest";
import type { Job } from "#model/contract/jobs/jobs.ts";
import { ok } from "#model/shared/result.ts";
import { FAILED_START, TestAgents } from "../../../../testing/test-agents.ts";
import { jobs } from "../../engine/job-store.ts";
import { startJob } from "../../engine/start-job.ts";
import { drainPlan } from "../drain/drain.ts";
import { PATCHES, patchPlan } from "./patch.ts";

const JOB_REQUEST = { subject: "prod", actor: "person:ann", key: "key", dryRun: false };
const DOWNLOADS = ["download node1", "download node2"];

const commandsFor = (node: string): string[] =>
  ["upgrade", "stop", "reboot", "start"].map((verb) => `${verb} ${node}`);

async function setUp() {
  const agents = new TestAgents();
  const site = await agents.addSite("prod", "vip=10.0.0.50");
  const other = await agents.addSite("other", "vip=10.0.0.50");
  const start = async (): Promise<Job> => {
    const job = await startJob(agents.deps, { ...JOB_REQUEST, kind: "patch" }, () =>
      patchPlan(agents.deps, { clusters: ["prod", "other"] }),
    );
    if (!job.ok) throw new Error(job.error.message);
    return job.value;
  };
  const upgrading = async (): Promise<Job> =>
    agents.until(await start(), () => site.commands.includes("upgrade node2"));
  return { agents, site, other, start, upgrading };
}

test("patches the secondary, switches over once, and patches the former primary", async () => {
  const { agents, site, other, start } = await setUp();
  const job = await agents.until(await start());
  expect(job).toMatchObject({ state: "done", text: "2 of 2 clusters patched." });
  expect(site.commands).toEqual([
    ...DOWNLOADS,
    ...commandsFor("node2"),
    "switchover node1",
    ...commandsFor("node1"),
  ]);
  expect(other.commands).toEqual(site.commands);
});

test("does not patch a primary that is up to date", async () => {
  const { agents, site, start } = await setUp();
  site.orderResults["download node1"] = "skipped";
  expect((await agents.until(await start())).state).toBe("done");
  expect(site.commands).toEqual([...DOWNLOADS, ...commandsFor("node2")]);
});

test.each([
  ["download node2", "node1"],
  ["upgrade node2", "node1"],
  ["reboot node2", "node1"],
  ["upgrade node1", "node2"],
])("stops after a failed %s, with %s serving and no node stopped", async (order, primary) => {
  const { agents, site, other, start } = await setUp();
  site.orderResults[order] = "failed";
  expect(await agents.until(await start())).toMatchObject({
    state: "failed",
    text: expect.stringContaining(order),
  });
  expect([site.primary, [...site.stopped], other.commands]).toEqual([primary, [], []]);
});

test("returns to the unpatched node if the upgraded application does not start", async () => {
  const { agents, site, start } = await setUp();
  site.overrideReport = ({ state }, nodeId) =>
    nodeId === "node2" && state === "PRIM" ? FAILED_START : {};
  expect([(await agents.until(await start())).state, site.primary]).toEqual(["failed", "node1"]);
  expect(site.commands).not.toContain("upgrade node1");
});

test("does not switch over to a node that fails its checks after the upgrade", async () => {
  const { agents, site, upgrading } = await setUp();
  const job = await upgrading();
  const problem = { code: "checkFailed", impact: "failover", text: "bad setting" } as const;
  site.overrideReport = (_module, nodeId) => (nodeId === "node2" ? { problems: [problem] } : {});
  expect((await agents.until(job)).text).toContain("bad setting");
  expect(site.commands).toEqual([...DOWNLOADS, ...commandsFor("node2")]);
});

test("neither stops nor reboots a node that has taken over meanwhile", async () => {
  const { agents, site, upgrading } = await setUp();
  const job = await upgrading();
  Object.assign(site, { primary: "node2", epoch: 2 });
  await agents.act();
  expect((await agents.until(job)).state).toBe("failed");
  expect(site.commands).toEqual([...DOWNLOADS, "upgrade node2"]);
});

test("when cancelled, finishes the current node and blocks other jobs until then", async () => {
  const { agents, site, upgrading } = await setUp();
  const job = await upgrading();
  await jobs(agents.cp).change(PATCHES, job.id, () => ok({ ...job, stopReason: "cancelled" }));
  const drain = await startJob(
    agents.deps,
    { ...JOB_REQUEST, kind: "drain", clusterId: "prod" },
    () => drainPlan(agents.deps, "drain", "prod", "node1"),
  );
  expect(drain).toMatchObject({ error: { code: "conflict" } });
  expect((await agents.until(job)).state).toBe("incomplete");
  expect(site.commands).toEqual([...DOWNLOADS, ...commandsFor("node2")]);
});

const TYPO = { code: "startCheckFailed", impact: "failover", text: "typo" };

test.each([
  [{ patchRuns: null }, "as a systemd service"],
  [{ overrideNodeReport: () => ({ agentVersion: "0.5.0" }) }, "node1 runs Mirrorfarm 0.5.0"],
  [{ stopped: new Set(["node2"]) }, "shop is "],
  [{ overrideReport: () => ({ problems: [TYPO] }) }, "typo"],
])("is refused for a canary with %o", async (change, error) => {
  const { agents, site, start } = await setUp();
  Object.assign(site, change);
  await agents.tick();
  await expect(start()).rejects.toThrow(error);
});
