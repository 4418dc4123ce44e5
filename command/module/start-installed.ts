import { type Command, Option } from "commander";
import type { Operation } from "#model/contract/agent/commands.ts";
import type { ModuleUploadAnswer } from "#model/contract/cluster/configuration.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { hasCode } from "#model/problems/problem.ts";
import { WORK_MS_MAX } from "#model/shared/time-limits.ts";
import { problemsOf } from "#model/states/problems.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { followOperation, OperationFailed } from "../shared/follow-operation.ts";
import { durationOption } from "../shared/options.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";
import { DISCARD_HELP } from "./action-commands.ts";

const POLL_MS = 300;
const PROGRESS_MS = 10_000;
const DEFAULT_TIMEOUT_MS = 120_000;

export type StartOptions = {
  readonly start?: boolean;
  readonly dataFrom?: string;
  readonly discard?: string;
  readonly timeout: number;
  /** Called before the start is sent, which may take effect even if its request fails. */
  readonly onStart?: () => void;
};

export const withStartOptions = (command: Command): Command =>
  command
    .option("--start", "start the module once its nodes have it")
    .addOption(
      new Option(
        "--data-from <node>",
        "the node that has the initial data (implies --start)",
      ).implies({ start: true }),
    )
    .option("--discard <node>", `with --data-from: ${DISCARD_HELP}`)
    .option(
      "--timeout <time>",
      "with --start: maximum time to wait",
      durationOption,
      DEFAULT_TIMEOUT_MS,
    );

/** Without `--data-from`, a version that adds a path with files on the secondary would not start. */
export async function applyCommand(session: Session, moduleId: string): Promise<string> {
  const preview = await session
    .api()
    .call(moduleApi.previewVersionChange, { m: moduleId })
    .catch(() => null);
  const choice = preview?.dataFrom === undefined ? "" : ` --data-from ${preview.dataFrom}`;
  return `mirrorfarm module restart ${moduleId}${choice}`;
}

export async function startInstalled(
  session: Session,
  {
    module: { id, version, uploadedAtMs },
    pending,
  }: Pick<ModuleUploadAnswer, "module" | "pending">,
  { dataFrom, discard, timeout, onStart }: StartOptions,
): Promise<Operation> {
  const { terminal } = session;
  if (pending) {
    throw new CliError(
      EXIT.conflict,
      `${id} is already running, so version ${version} is pending`,
      `apply it with ${await applyCommand(session, id)}`,
    );
  }
  const api = session.api();
  const deadlineMs = terminal.nowMs() + timeout;
  const retry = `then run mirrorfarm module start ${id}${dataFrom ? ` --data-from ${dataFrom}` : ""}${discard ? ` --discard ${discard}` : ""}`;
  const isPatient = timeout === DEFAULT_TIMEOUT_MS;
  await waitUntilLoaded(session, { id, uploadedAtMs }, deadlineMs, retry, isPatient);
  const aside = discard === undefined ? undefined : { discard };
  onStart?.();
  const operation = await api.command(id, { kind: "start", dataFrom, aside });
  const leftMs = isPatient ? timeout : Math.max(0, deadlineMs - terminal.nowMs());
  return await followOperation(api, operation, terminal, leftMs).catch(async (error: unknown) => {
    throw await withWayBack(session, id, error);
  });
}

/** A node's result has only the cause of a refused first start. Its problem has the remedy too. */
async function withWayBack(session: Session, id: string, error: unknown): Promise<unknown> {
  if (!(error instanceof OperationFailed)) return error;
  const view = await session
    .api()
    .module(id)
    .catch(() => null);
  const remedy = problemsOf(view?.nodes ?? []).find(hasCode("dataNotReady"))?.remedy;
  return remedy === undefined ? error : new OperationFailed(error.status, error.message, remedy);
}

/**
 * `retry` is appended to the remedy of any error, to tell the user how to continue. `isPatient`: the
 * deadline applies only to unreachable nodes, because a busy one may need minutes for its checks.
 */
export async function waitUntilLoaded(
  session: Session,
  { id, uploadedAtMs }: { readonly id: string; readonly uploadedAtMs: number },
  deadlineMs: number,
  retry: string,
  isPatient = true,
): Promise<void> {
  const { terminal } = session;
  const api = session.api();
  let printedAtMs = terminal.nowMs();
  for (;;) {
    const { nodes } = await api.module(id);
    for (const { nodeId, problems = [] } of nodes) {
      const problem = problems
        .filter(hasCode("installFailed"))
        .find((one) => one.uploadedAtMs === uploadedAtMs);
      if (problem) throw new CliError(EXIT.failed, `${id} not started: ${nodeId}: ${problem.text}`);
    }
    const waiting = nodes
      .filter((node) => node.report === null || node.version?.pending)
      .map(({ nodeId }) => nodeId);
    if (waiting.length === 0) break;
    const pending = (await api.snapshot()).nodes.filter((node) => waiting.includes(node.id));
    const absent = pending.find(({ enrolled }) => !enrolled);
    if (absent !== undefined) {
      throw new CliError(
        EXIT.conflict,
        `${id} not started: ${absent.id} has not joined`,
        `join it, ${retry}`,
      );
    }
    const isLoading = isPatient && pending.every(({ silent }) => !silent);
    if (terminal.nowMs() >= deadlineMs + (isLoading ? WORK_MS_MAX : 0)) {
      throw new CliError(
        EXIT.stillRunning,
        `${id} not started: not loaded on ${waiting.join(", ")}`,
        `check mirrorfarm status, ${retry}`,
      );
    }
    if (terminal.nowMs() - printedAtMs >= PROGRESS_MS) {
      printedAtMs = terminal.nowMs();
      terminal.err(`waiting for ${waiting.join(", ")} to load ${id}`);
    }
    await pause(POLL_MS, terminal.signal);
  }
}
