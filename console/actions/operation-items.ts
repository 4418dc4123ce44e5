/** Derives the flash bar from operations, so that it survives a reload and all users see it. */
import { restoreOfReason } from "#model/backup/restore-reason.ts";
import type { Operation } from "#model/contract/agent/commands.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { durationText } from "../view/format.ts";

export interface OperationItem {
  readonly id: string;
  readonly type: "in-progress" | "success" | "warning" | "error";
  readonly header: string;
  readonly content: string;
  /** When the operation ended, or began if it still runs. */
  readonly atMs: number;
}

/** A success disappears soon; a failure stays for a day unless dismissed or superseded. */
const SUCCESS_SHOWN_MS = 30_000;
const FAILURE_SHOWN_MS = 86_400_000;
export const ITEMS_MAX = 4;

const RUNNING_LABELS = {
  start: "Starting",
  stop: "Stopping",
  restart: "Restarting",
  drain: "Draining",
  switchover: "Switching over",
  "force-primary": "Forcing promotion of",
  "full-resync": "Resyncing",
  verify: "Starting verification of",
  "verify-cancel": "Cancelling verification of",
  hold: "Pausing replication of",
  "aside-restore": "Restoring set-aside files of",
  "aside-purge": "Purging set-aside files of",
  "checker-disable": "Disabling a checker of",
  "checker-enable": "Enabling a checker of",
  "maintenance-on": "Beginning maintenance of",
  "maintenance-off": "Ending maintenance of",
} as const;
const DONE_LABELS = {
  start: "Started",
  stop: "Stopped",
  restart: "Restarted",
  drain: "Drained",
  switchover: "Switched over",
  "force-primary": "Forced promotion of",
  "full-resync": "Resynced",
  verify: "Started verification of",
  "verify-cancel": "Cancelled verification of",
  hold: "Paused replication of",
  "aside-restore": "Restored set-aside files of",
  "aside-purge": "Purged set-aside files of",
  "checker-disable": "Disabled a checker of",
  "checker-enable": "Enabled a checker of",
  "maintenance-on": "Began maintenance of",
  "maintenance-off": "Ended maintenance of",
} as const;

const isUserOperation = (kind: Operation["kind"]): kind is keyof typeof RUNNING_LABELS =>
  kind in RUNNING_LABELS;

/** Newest first, without the reconciler's internal operations. */
export function operationItems(
  operations: readonly Operation[],
  dismissed: ReadonlySet<string>,
  nowMs: number,
  modules: readonly Pick<ModuleView, "id" | "health" | "sinceMs">[],
): readonly OperationItem[] {
  return operations
    .filter((operation) => isUserOperation(operation.kind) && !dismissed.has(operation.id))
    .filter(({ state, finishedAtMs }) => {
      const shownMs = state === "done" ? SUCCESS_SHOWN_MS : FAILURE_SHOWN_MS;
      return finishedAtMs === null || nowMs - finishedAtMs < shownMs;
    })
    .filter((operation) => !isSuperseded(operation, operations, modules))
    .slice(0, ITEMS_MAX)
    .map((operation) => ({
      ...itemOf(operation),
      atMs: operation.finishedAtMs ?? operation.createdAtMs,
    }));
}

/** True after a later operation on the module, its removal, or recovery from a failed start. */
function isSuperseded(
  { kind, moduleId, state, createdAtMs, finishedAtMs }: Operation,
  operations: readonly Operation[],
  modules: readonly Pick<ModuleView, "id" | "health" | "sinceMs">[],
): boolean {
  if (finishedAtMs === null) return false;
  const module = modules.find(({ id }) => id === moduleId);
  if (module === undefined) return true;
  const hasRecovered = module.health === "Protected" && module.sinceMs > finishedAtMs;
  if (kind === "start" && state !== "done" && hasRecovered) return true;
  return operations.some(
    (other) =>
      other.moduleId === moduleId && isUserOperation(other.kind) && other.createdAtMs > createdAtMs,
  );
}

function itemOf(operation: Operation): Omit<OperationItem, "atMs"> {
  const { id, kind, moduleId, node, state, text } = operation;
  const subject = `${moduleId}${node === undefined ? "" : ` (${node})`}`;
  if (!isUserOperation(kind)) return { id, type: "in-progress", header: subject, content: text };
  const [running, done] =
    restoreOfReason(operation.reason) === null
      ? [RUNNING_LABELS[kind], DONE_LABELS[kind]]
      : ["Starting the restored", "Started the restored"];
  if (state === "running") {
    return {
      id,
      type: "in-progress",
      header: `${running} ${subject}`,
      content: stepsText(operation),
    };
  }
  if (state === "unknown") {
    return {
      id,
      type: "warning",
      header: `${running} ${subject}: outcome unknown`,
      content: text,
    };
  }
  if (state === "failed") {
    return {
      id,
      type: "error",
      header: `${running} ${subject} failed`,
      content: text,
    };
  }
  const took =
    operation.finishedAtMs === null
      ? ""
      : ` It took ${durationText(operation.finishedAtMs - operation.createdAtMs)}.`;
  const content = `${text.replace(/[^.]$/, "$&.")}${took}`;
  return { id, type: "success", header: `${done} ${subject}`, content };
}

/** `node1 done; node2 running: stop_prim`. */
function stepsText({ steps, text }: Operation): string {
  if (steps.length === 0) return text;
  return steps
    .map((step) => `${step.nodeId} ${step.state}${step.text === "" ? "" : `: ${step.text}`}`)
    .join("; ");
}
