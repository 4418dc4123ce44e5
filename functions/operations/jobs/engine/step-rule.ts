/** Types and helpers for job steps. A step checks the current state and returns a verdict. */

import type { CommandRequest, Operation } from "#model/contract/agent/commands.ts";
import type { Job, JobStep, JobTask } from "#model/contract/jobs/jobs.ts";
import type { EventRecord } from "#model/contract/status/events.ts";
import type { ModuleOnNode, ModuleView } from "#model/contract/status/snapshot.ts";
import { isRedundant } from "#model/states/module-health.ts";
import { problemsOf } from "#model/states/problems.ts";
import type { JobDeps } from "./job-deps.ts";

/** The running step of a task. */
export interface StepPosition {
  readonly job: Job;
  readonly task: JobTask;
  readonly step: JobStep;
  readonly clusterId: string;
  readonly moduleId: string;
  /** Identifies the step's command or order, so that a repetition has no effect. */
  readonly runId: string;
}

export interface StepContext extends StepPosition {
  readonly view: ModuleView;
  /** The operation of the step's command; null until it has been issued. */
  readonly operation: Operation | null;
  /** The cluster's newest events; empty unless the rule sets `readsEvents`. */
  readonly events: readonly EventRecord[];
  readonly startedAtMs: number;
  readonly nowMs: number;
}

/** Safe to repeat, so that another process can continue after a crash. */
export type StepAction =
  { readonly kind: "command"; readonly request: CommandRequest } | { readonly kind: "act" };

/** How an action's outcome changes the task; null if the next observation shows the outcome. */
export type TaskUpdate = ((task: JobTask, nowMs: number) => JobTask) | null;

export interface StepResult {
  /** `unfit` means that the task's preconditions are not met, and skips the whole task. */
  readonly kind: "done" | "failed" | "unknown" | "skipped" | "unfit";
  readonly text: string;
  readonly serviceDownMs?: number;
  readonly historyId?: string | undefined;
  readonly lastPrimary?: string | undefined;
  readonly isWarning?: boolean;
  readonly isSetAtRisk?: boolean | undefined;
  readonly repository?: JobStep["repository"];
  /** Steps to append to the task. */
  readonly steps?: readonly JobStep[];
  /** Those steps replace the planned undo steps. */
  readonly replacesUndo?: boolean;
  /** Applies only if it persists: after a control plane restart, nodes briefly seem silent. */
  readonly isProvisional?: boolean;
}

/** Runs `step` first, and then starts the current step again. That one must not have acted yet. */
type Prerequisite = { readonly kind: "prerequisite"; readonly step: JobStep };

export type Verdict =
  StepResult | StepAction | Prerequisite | { readonly kind: "wait"; readonly text: string };

/** A step that concerns one module. */
export interface StepRule<Observed = object> {
  /** Timeout from the step's start; null if `check` enforces its own. */
  readonly limitMs: number | null | ((job: Job) => number);
  readonly readsEvents?: boolean;
  /** The result if the module has been removed. By default the step fails. */
  readonly ifRemoved?: StepResult["kind"];
  /** Reads further state for `check`, before the module's view is read. */
  observe?(deps: JobDeps, position: StepPosition): Promise<Observed>;
  /** Pure. */
  check(context: StepContext & Observed): Verdict;
  /** Runs when `check` has returned {@link ACT} and the task has been stored. */
  act?(deps: JobDeps, position: StepPosition): Promise<TaskUpdate>;
}

/** A step that concerns no single module. It reads its own state and keeps its own time limit. */
export interface ClusterStep extends Pick<StepRule, "act"> {
  evaluate(deps: JobDeps, position: StepPosition): Promise<Verdict>;
}

export const ACT: StepAction = { kind: "act" };

/** Long enough for a database to replay its log. */
export const APPLICATION_MS_MAX = 10 * 60_000;

export const done = (text: string): StepResult => ({ kind: "done", text });
export const failed = (text: string): StepResult => ({ kind: "failed", text });
export const skipped = (text: string): StepResult => ({ kind: "skipped", text });
export const wait = (text: string): Verdict => ({ kind: "wait", text });
export const provisional = (result: StepResult): StepResult => ({ ...result, isProvisional: true });

/** Issues the command and waits for it. Null once it has ended without a known failure. */
export function awaitCommand({ operation }: StepContext, request: CommandRequest): Verdict | null {
  if (operation === null) return { kind: "command", request };
  if (operation.state === "running") return wait(operation.text);
  // An agent stops waiting for a slow application after a minute; its reports show the outcome.
  return operation.state === "failed" ? failed(operation.text) : null;
}

export const nodeOf = (view: ModuleView, nodeId: string | undefined): ModuleOnNode | undefined =>
  view.nodes.find((node) => node.nodeId === nodeId);

export const isReady = (node: ModuleOnNode | undefined, ...states: readonly string[]): boolean =>
  node?.silent === false &&
  node.report?.readiness === "Ready" &&
  states.includes(node.report.state) &&
  !node.problems?.some(({ impact }) => impact === "service");

/** A module on a single node is never Protected. */
export const isHealthy = (view: ModuleView): boolean =>
  isRedundant(view) || (view.nodes.length === 1 && isReady(view.nodes[0], "UP"));

export const healthText = ({ id, health, why }: ModuleView): string => `${id} is ${health}: ${why}`;

export const reportedSince = ({ nodes }: ModuleView, sinceMs: number): boolean =>
  nodes.every(({ receivedAtMs }) => (receivedAtMs ?? 0) >= sinceMs);

/** Why one of these nodes cannot run the application, according to a report since `sinceMs`. */
export function serviceFailure(nodes: readonly ModuleOnNode[], sinceMs: number): string | null {
  const recent = nodes.filter(({ receivedAtMs }) => (receivedAtMs ?? 0) >= sinceMs);
  const problem = problemsOf(recent).find(({ impact }) => impact === "service");
  return problem === undefined ? null : `${problem.nodeId}: ${problem.text}`;
}
