/** Installs the control plane's package on one node, and waits for the node's new agent. */
import type { Job } from "#model/contract/jobs/jobs.ts";
import type { PatchOrder, PatchSettings } from "#model/contract/jobs/patching.ts";
import { isOlderRelease } from "#model/jobs/pending-upgrades.ts";
import { assert } from "#model/shared/assert.ts";
import type { ReportRecord } from "../../../../state/records.ts";
import { isReportStale } from "../../../../witness/reports.ts";
import { sendOrder } from "../../engine/run-step.ts";
import {
  ACT,
  type ClusterStep,
  done,
  failed,
  provisional,
  type StepPosition,
  type Verdict,
  wait,
} from "../../engine/step-rule.ts";
import { cancellationVerdict, ORDER_MS_MAX } from "../patch/patch-rules.ts";

/** Includes the package manager's lock, and a reload that waits for a running script. */
const INSTALL_MS_MAX = 40 * 60_000;

export function settingsOf({ patch }: Job): PatchSettings {
  assert(patch !== undefined, "an upgrade has its packages");
  return patch;
}

function checkPackage(
  position: StepPosition,
  record: ReportRecord | undefined,
  nowMs: number,
): Verdict {
  const { job, task, step, runId } = position;
  const { version } = settingsOf(job);
  const run = record?.report.patch?.runId === runId ? record.report.patch : null;
  if (run?.state === "failed") return failed(run.text);
  const isReporting = record !== undefined && !isReportStale(record, nowMs);
  if (
    isReporting &&
    run?.state !== "running" &&
    !isOlderRelease(record.report.agentVersion, version)
  )
    return done(`${step.node} runs Mirrorfarm ${record.report.agentVersion}.`);
  const stopped = run === null ? cancellationVerdict(job, task, step) : null;
  if (stopped !== null) return stopped;
  const limitMs = run === null ? ORDER_MS_MAX : INSTALL_MS_MAX;
  if (nowMs >= (step.startedAtMs ?? nowMs) + limitMs) {
    const text = `${step.node} does not run Mirrorfarm ${version} after ${limitMs / 60_000} min: see journalctl -u mirrorfarm on the node.`;
    return provisional({ kind: "unknown", text });
  }
  if (run === null) return ACT;
  if (!isReporting) return wait(`${step.node} is not reporting.`);
  return wait(run.state === "running" ? run.text : "Waiting for the new agent.");
}

export const PACKAGE_STEP: ClusterStep = {
  async evaluate({ cp }, position) {
    const record = await cp.reports.read(position.clusterId, position.step.node ?? "");
    return checkPackage(position, record?.value, cp.clock.nowMs());
  },
  async act(deps, position) {
    const { job, clusterId, step, runId } = position;
    const record = await deps.cp.reports.read(clusterId, step.node ?? "");
    if (record === null) return null;
    const order: PatchOrder = { ...settingsOf(job), kind: "patch", action: "package", runId };
    return await sendOrder(deps, position, order);
  },
};
