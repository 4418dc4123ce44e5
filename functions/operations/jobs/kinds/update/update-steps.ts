/** The steps of an update. It stops, starts and switches over modules as a patch does. */
import * as z from "zod/mini";
import type { NodeOrder } from "#model/contract/agent/node-queries.ts";
import { GrownDisk } from "#model/contract/jobs/updates.ts";
import { askNode } from "../../../diagnostics/ask-nodes.ts";
import { endWith } from "../../engine/decide-task.ts";
import type { JobDeps } from "../../engine/job-deps.ts";
import type { JobKind } from "../../engine/job-kind.ts";
import {
  ACT,
  type ClusterStep,
  done,
  failed,
  nodeOf,
  type StepContext,
  type StepPosition,
  skipped,
  type Verdict,
  wait,
} from "../../engine/step-rule.ts";
import { PATCH_STEPS } from "../patch/patch-steps.ts";
import { cannotStopReason } from "../patch/plan-patch.ts";

/** Without progress for this long, the CLI counts as gone and the node is started again. */
const CLI_SILENCE_MS_MAX = 60_000;
/** Includes the installation of the application on a new VM. */
const BOOT_MS_MAX = 20 * 60_000;
const GROW_MS_MAX = 10 * 60_000;
const GIB = 2 ** 30;

const REPEAT = "Repeat mirrorfarm cluster update to continue.";

function checkMachine(
  { job, step: { node } }: StepPosition,
  reportedAtMs: number,
  nowMs: number,
): Verdict {
  const result = job.update?.results.find((entry) => entry.node === node);
  if (result === undefined) {
    const isGone = nowMs - (job.update?.seenAtMs ?? 0) > CLI_SILENCE_MS_MAX;
    return isGone ? failed(`The command has ended. ${REPEAT}`) : wait("Waiting for the cloud.");
  }
  if (!result.isDone) return failed(result.text);
  if (reportedAtMs > result.atMs) return done(result.text);
  if (nowMs - result.atMs < BOOT_MS_MAX) return wait(`Waiting for ${node} to report.`);
  return { kind: "unknown", text: `${node} has not reported within ${BOOT_MS_MAX / 60_000} min.` };
}

const machine: ClusterStep = {
  async evaluate({ cp }, position) {
    const report = await cp.reports.read(position.clusterId, position.step.node ?? "");
    return checkMachine(position, report?.value.receivedAtMs ?? 0, cp.clock.nowMs());
  },
};

function ask<T>(
  { cp }: JobDeps,
  { clusterId, step }: StepPosition,
  order: NodeOrder,
  answer: z.ZodMiniType<T>,
) {
  const { signal } = new AbortController();
  return askNode(cp, { clusterId, question: () => order, answer, signal }, step.node ?? "");
}

/** A failure costs only a full resync. */
const carry: ClusterStep = {
  evaluate: async () => ACT,
  async act(deps, position) {
    const order = { kind: "saveHandover", moduleId: position.moduleId } as const;
    const saved = await ask(deps, position, order, z.literal(true));
    return endWith(
      saved.ok
        ? done("The new VM needs only a delta resync.")
        : skipped(`The new VM needs a full resync: ${saved.error.text}`),
    );
  },
};

const grow: ClusterStep = {
  async evaluate({ cp }, { step: { node, startedAtMs = 0 } }) {
    if (cp.clock.nowMs() - startedAtMs < GROW_MS_MAX) return ACT;
    return failed(`${node} has not found a larger disk within ${GROW_MS_MAX / 60_000} min.`);
  },
  async act(deps, position) {
    const grown = await ask(deps, position, { kind: "growDataDisk" }, GrownDisk);
    if (!grown.ok) {
      const { reason, text } = grown.error;
      if (reason === "timedOut") return null;
      return endWith(reason === "unsupported" ? skipped(text) : failed(text));
    }
    const { bytes } = grown.value.value;
    if (bytes === null) return endWith(skipped("No data disk is mounted at /data."));
    // A cloud takes a few seconds to show the new size to the VM.
    if (bytes < (position.job.update?.diskBytes ?? 0)) return null;
    return endWith(done(`The file system fills ${Math.round(bytes / GIB)} GB.`));
  },
};

const isSilent = ({ view, step }: StepContext): boolean => nodeOf(view, step.node)?.silent ?? true;

export const UPDATE_STEPS = {
  compare: PATCH_STEPS.compare,
  switch: PATCH_STEPS.switch,
  address: PATCH_STEPS.address,
  return: PATCH_STEPS.return,
  protected: PATCH_STEPS.protected,
  stop: {
    ...PATCH_STEPS.stop,
    check: (context) =>
      isSilent(context) && cannotStopReason([context.view], context.step.node) === null
        ? skipped(`${context.step.node} is not reporting.`)
        : PATCH_STEPS.stop.check(context),
  },
  resume: {
    ...PATCH_STEPS.resume,
    // Only another update can bring back a VM that a failed one has left stopped or deleted.
    check: (context) =>
      context.step.isUndo && isSilent(context)
        ? skipped(`${context.step.node} is not reporting. ${REPEAT}`)
        : PATCH_STEPS.resume.check(context),
  },
  carry,
  machine,
  grow,
} satisfies JobKind["steps"];
