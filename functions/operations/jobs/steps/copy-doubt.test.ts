import { describe, expect, test } from "vitest";
import type { CommandRequest } from "#model/contract/agent/commands.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import type { ComparisonFacts, LastComparison } from "#model/contract/status/comparison.ts";
import { ok } from "#model/shared/result.ts";
import { EVERYWHERE } from "../../../state/records.ts";
import { TestAgents } from "../../../testing/test-agents.ts";
import { issueCommand } from "../../commands/issue-command.ts";
import { jobs } from "../engine/job-store.ts";
import { startJob } from "../engine/start-job.ts";
import { drainPlan } from "../kinds/drain/drain.ts";
import { drillPlan } from "../kinds/drill/drill.ts";
import { PATCHES, patchPlan } from "../kinds/patch/patch.ts";

const DUE = { running: null, last: null, dueAtMs: 0, isUnverified: true };
const PROGRESS = { doneFiles: 1, totalFiles: 2, doneBytes: 1, totalBytes: 2, bytesPerSecond: 1 };
const RUNNING = { ...DUE, running: { ...PROGRESS, id: "schedule", secondsLeft: 1 } };
const ended = (id: string, outcome: LastComparison["outcome"]): ComparisonFacts => ({
  ...DUE,
  isUnverified: outcome === "unknown",
  last: { id, endedAtMs: 0, outcome, text: outcome, result: null, isMended: false },
});

async function setUp(facts: (requestedId: string | null) => ComparisonFacts) {
  const agents = new TestAgents();
  const site = await agents.addSite("prod", "vip=10.0.0.50");
  site.overrideReport = ({ replication }) => ({
    replication: replication && { ...replication, comparison: facts(site.comparisonId) },
  });
  await agents.tick();
  const plans = {
    patch: () => patchPlan(agents.deps, { clusters: ["prod"] }),
    drain: () => drainPlan(agents.deps, "drain", "prod", "node1"),
    drill: () => drillPlan(agents.deps, "prod", "shop", { verify: false }),
  };
  const start = async (kind: keyof typeof plans): Promise<Job> => {
    const request = { subject: "shop", actor: "person:ann", key: "key", dryRun: false };
    const job = await startJob(agents.deps, { ...request, kind, clusterId: "prod" }, plans[kind]);
    if (!job.ok) throw new Error(job.error.message);
    return job.value;
  };
  const commands = (): string[] => site.commands.filter((text) => /verify|switchover/.test(text));
  return { agents, start, commands };
}

const isComparing = ({ tasks }: Job): boolean =>
  tasks.some(({ steps }) => steps.some(({ text }) => text === "50 % compared."));

describe.each(["patch", "drain", "drill"] as const)("a %s of unverified copies", (kind) => {
  test.each([
    ["equal", "done", ["verify node1", "switchover node1"]],
    ["different", "failed", ["verify node1"]],
    ["unknown", expect.stringMatching(/failed|unknown/), ["verify node1"]],
  ] as const)("verifies them first, with the result %s", async (outcome, state, expected) => {
    const { agents, start, commands } = await setUp((id) =>
      id === null ? DUE : ended(id, outcome),
    );
    expect((await agents.until(await start(kind))).state).toEqual(state);
    expect(commands().slice(0, 2)).toEqual(expected);
  });

  test("awaits a running verification for longer than a switchover may take", async () => {
    let facts: ComparisonFacts = RUNNING;
    const { agents, start, commands } = await setUp(() => facts);
    const job = await agents.until(await start(kind), isComparing);
    for (let minutes = 0; minutes < 12; minutes += 1) {
      agents.pass(60_000);
      await agents.act();
      await agents.tick();
    }
    expect(commands()).toEqual([]);
    facts = ended("schedule", "equal");
    expect((await agents.until(job)).state).toBe("done");
    expect(commands()[0]).toBe("switchover node1");
  });
});

test("a patch can be cancelled while it awaits a verification", async () => {
  const { agents, start, commands } = await setUp(() => RUNNING);
  const job = await agents.until(await start("patch"), isComparing);
  await jobs(agents.cp).change(PATCHES, job.id, (now) =>
    ok({ ...(now ?? job), stopReason: "cancelled" }),
  );
  await agents.until(job);
  expect(commands()).toEqual([]);
});

test.each<[string, CommandRequest, boolean, ComparisonFacts]>([
  ["a due check", { kind: "switchover" }, false, DUE],
  ["a due check", { kind: "switchover", confirm: "shop" }, true, DUE],
  ["a due check", { kind: "stop", node: "node1" }, false, DUE],
  ["a due check", { kind: "stop", node: "node2" }, true, DUE],
  ["a due check", { kind: "stop" }, true, DUE],
  ["a difference", { kind: "stop", node: "node1" }, false, ended("schedule", "different")],
  ["a periodic check", { kind: "switchover" }, true, { ...RUNNING, isUnverified: false }],
])("with %s, %o is accepted: %s", async (_name, request, isAccepted, facts) => {
  const { agents } = await setUp(() => facts);
  const cluster = (await agents.cp.clusters.read(EVERYWHERE, "prod"))?.value;
  const module = cluster?.modules[0];
  const issued =
    cluster &&
    module &&
    (await issueCommand(agents.deps, { cluster, module }, "op1", "person:ann", request));
  expect(issued?.ok).toBe(isAccepted);
});
