import { expect, test } from "vitest";
import { ok } from "#model/shared/result.ts";
import { clusterHealthLabel } from "#model/states/module-health.ts";
import { describeNodeState } from "#model/states/node-state.ts";
import { stateViewOf } from "#model/states/state-view.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { memoryControlPlane } from "../../testing/memory-control-plane.ts";
import { moduleEntry } from "../../testing/put-cluster.ts";
import { TestMirror } from "../../testing/test-mirror.ts";
import { report } from "../../testing/test-report.ts";
import { processReport } from "../../witness/reports.ts";
import { summarize } from "./cluster-summary.ts";
import { readStatus } from "./read-status.ts";

/** The status of a mirror that no operator has started or stopped. */
async function statusAfter(...reports: Parameters<TestMirror["report"]>) {
  const cp = memoryControlPlane({ nowMs: () => 1_000_000 });
  const mirror = new TestMirror(cp);
  await mirror.install();
  await cp.wanted.remove("prod", "shop", 1);
  await mirror.report(...reports);
  const cluster = await cp.clusters.read(EVERYWHERE, "prod");
  return cluster && (await readStatus(cp, "prod", cluster.value)).modules[0];
}

test("a module that was never started is described as installed, not as stopped by an operator", async () => {
  expect(await statusAfter({ state: "STOP" }, { state: "STOP" })).toMatchObject({
    health: "Stopped",
    why: "The module is installed, but not started.",
  });
});

test.each([
  ["an earlier module of the same name", [], -1],
  ["the current upload", ["installFailed"], 0],
])("a node's refusal of %s lists the problems %j", async (_upload, codes, offsetMs) => {
  const cp = memoryControlPlane({ nowMs: () => 1_000_000 });
  await new TestMirror(cp).install();
  const entry = { ...moduleEntry("shop"), uploadedAtMs: 500 };
  await cp.clusters.change(EVERYWHERE, "prod", (cluster) => {
    if (cluster === null) throw new Error("the cluster was not created");
    return ok({ ...cluster, modules: [entry] });
  });
  const refusal = {
    code: "installFailed",
    moduleId: "shop",
    uploadedAtMs: entry.uploadedAtMs + offsetMs,
    impact: "service",
    text: "version 1 cannot be installed",
  } as const;
  const refusing = { ...report("STOP"), sentAtMs: 1_000_000, modules: [], problems: [refusal] };
  await processReport(cp, "prod", "node1", refusing);
  const cluster = await cp.clusters.read(EVERYWHERE, "prod");
  const view = cluster && (await readStatus(cp, "prod", cluster.value)).modules[0];
  expect(view?.nodes[0]?.problems?.map(({ code }) => code)).toEqual(codes);
});

test("an empty cluster is labelled 'No modules' instead of Unknown", () => {
  const summary = summarize("prod", []);
  expect([summary.health, clusterHealthLabel(summary)]).toEqual(["Unknown", "No modules"]);
});

test.each([
  ["handingOver", "WAIT handing over"],
  ["stopping", "WAIT handing over"],
  [null, "WAIT fenced"],
] as const)("a fenced node in the transition %s is %s", async (transition, word) => {
  const quorum = {
    epoch: 1,
    primary: "node1",
    inSync: ["node1"],
    outdated: false,
    grant: null,
    fenced: true,
    transition,
  };
  const view = await statusAfter({ state: "WAIT", quorum });
  expect(view?.nodes.map((node) => describeNodeState(stateViewOf(node)).word)).toEqual([
    word,
    "SECOND",
  ]);
});
