/** A mirror whose copy is in sync, but whose failover would lose other state or miss a release. */

import { expect, test } from "vitest";
import { observe } from "#model/alerts/conditions.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { TestAgents } from "../../testing/test-agents.ts";
import { readViews } from "./engine/job-deps.ts";
import { startJob } from "./engine/start-job.ts";
import { drainPlan } from "./kinds/drain/drain.ts";
import { patchPlan } from "./kinds/patch/patch.ts";
import { stepsFor } from "./kinds/patch/plan-patch.ts";
import { unsafeSwitchover } from "./steps/unsafe-switchover.ts";

/** As an agent of 0.6.0 reports it. */
const reported = (code: string, failsDoctor = true): NodeProblem => ({
  code,
  impact: "none",
  failsDoctor,
  text: `cause of ${code}`,
  remedy: "correct it",
});

async function setUp(...problems: NodeProblem[]) {
  const agents = new TestAgents();
  const site = await agents.addSite("prod", "vip=10.0.0.50");
  const report = async (...current: NodeProblem[]) => {
    site.overrideReport = (_, nodeId) => (nodeId === "node2" ? { problems: current } : {});
    await agents.act();
    const [view] = await readViews(agents.deps, "prod");
    if (view === undefined) throw new Error("shop is not installed");
    return view;
  };
  const patch = async (): Promise<Job> => {
    const request = { subject: "prod", actor: "person:ann", key: "key", dryRun: false };
    const job = await startJob(agents.deps, { ...request, kind: "patch" }, () =>
      patchPlan(agents.deps, { clusters: ["prod"] }),
    );
    if (!job.ok) throw new Error(job.error.message);
    return job.value;
  };
  return { agents, site, report, patch, view: await report(...problems) };
}

test.each([
  "stateNotReplicated",
  "configurationDiffers",
  "passwordDiffers",
  "standbyDiffers",
  "standbyNotCompared",
  "standbyJobUnguarded",
  "cronJobDiffers",
  "rehearsalFailed",
])("%s makes a mirror Unprotected until it ends", async (code) => {
  const { view, report } = await setUp(reported(code, false));
  expect(view).toMatchObject({ health: "Unprotected", canFailOver: true });
  expect(view.why).toContain(`node2: cause of ${code}.`);
  expect((await report()).health).toBe("Protected");
});

test("a difference outside the application leaves a mirror Protected", async () => {
  const { view } = await setUp(reported("systemDiffers", false));
  expect(view.health).toBe("Protected");
});

test("a mirror without its secondary cannot fail over", async () => {
  const { site, report } = await setUp();
  site.stopped.add("node2");
  expect((await report(reported("standbyDiffers"))).canFailOver).toBeUndefined();
});

test.each([
  ["fails doctor", reported("standbyDiffers"), { doctorRed: true, unprotected: false }],
  ["is an older package", reported("standbyDiffers", false), { unprotected: true }],
  ["is only a warning", reported("stateNotReplicated", false), { unprotected: false }],
])("a problem that %s raises at most one alert", async (_, problem, expected) => {
  const { view } = await setUp(problem);
  const { findings } = observe(view, { isActive: problem.failsDoctor === true, detail: "" });
  const active = Object.entries(findings).map(([kind, finding]) => [kind, finding?.isActive]);
  expect(Object.fromEntries(active)).toMatchObject({ failover: false, ...expected });
});

test("no patch or drain switches over to a node that lacks the application's state", async () => {
  const { agents, site, patch } = await setUp(reported("stateNotReplicated"));
  expect((await agents.until(await patch())).text).toContain("cause of stateNotReplicated");
  expect(await drainPlan(agents.deps, "drain", "prod", "node1")).toMatchObject({
    error: { message: expect.stringContaining("cause of stateNotReplicated") },
  });
  expect(site.commands).toEqual(["download node1", "download node2"]);
});

test("a patch updates an older package, and continues through the differences that it causes", async () => {
  const { agents, site, report, patch } = await setUp(reported("standbyDiffers", false));
  const job = await agents.until(await patch(), () => site.commands.includes("upgrade node2"));
  await report(reported("standbyDiffers"), reported("configurationDiffers"));
  expect((await agents.until(job)).state).toBe("done");
  expect(site.commands).toContain("upgrade node1");
});

test("a failed rehearsal blocks a job's switchover unless the job repeats or waives it", async () => {
  const { view } = await setUp(reported("rehearsalFailed"));
  const isSafe = (kinds: readonly ("rehearse" | "switch")[], isWaived = false) =>
    unsafeSwitchover(
      [view],
      kinds.flatMap((kind) => stepsFor([view], kind, "node2")),
      isWaived,
    ) === null;
  expect([isSafe(["switch"]), isSafe(["rehearse", "switch"]), isSafe(["switch"], true)]).toEqual([
    false,
    true,
    true,
  ]);
});
