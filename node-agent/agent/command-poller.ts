import type { CommandResult, NodeCommand } from "#model/contract/agent/commands.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { ModuleId } from "#model/shared/ids.ts";
import { type ControlPlaneClient, describeFailure } from "../cluster/control-plane/client.ts";
import type { ReachabilityWatch } from "../cluster/control-plane/reachability-watch.ts";
import { type HostedModule, STEP_MS_MAX } from "../modules/lifecycle/hosted-module.ts";
import { controlPlaneBackoff } from "../platform/backoff.ts";
import { type Outcome, refused, unknown } from "../platform/reports/outcome.ts";
import type { Sleep } from "../platform/sleep.ts";
import type { QueryDispatcher } from "../tasks/query-dispatcher.ts";

type CommandTarget = Pick<HostedModule, "command">;

export type CommandPollerOptions = {
  readonly client: Pick<ControlPlaneClient, "commands" | "acknowledge">;
  readonly signal: AbortSignal;
  readonly queries?: Pick<QueryDispatcher, "known" | "take"> | undefined;
  /** Null if the module is not open on this node. */
  find(moduleId: ModuleId): CommandTarget | null;
  /** Whether the node's configuration has the module. */
  isConfigured?(moduleId: ModuleId): boolean;
  /** Why this node has refused the module's configuration, if it has. */
  refusalReason?(moduleId: ModuleId): string | undefined;
  /** Sends a report, so that status shows a command's effect by the time the command returns. */
  flushReport?(): Promise<void>;
  /** Randomises a delay, so that many nodes do not retry at the same moment. */
  jitter(durationMs: number): number;
  readonly sleep: Sleep;
  readonly reachability: Pick<ReachabilityWatch, "noteFailure">;
  log(text: string): void;
};

const POLL_WAIT_MS = 20_000;
const ACKNOWLEDGE_RETRY_MS = 1_000;
const ACKNOWLEDGE_TRIES_MAX = 10;
/** How long a command waits for its module. A start waits as long as the installation takes. */
const INSTALL_MS_MAX = 30_000;
/** The wait after a refused configuration, because a corrected one may be about to arrive. */
const REFUSED_MS_MAX = 5_000;
const INSTALL_POLL_MS = 100;
/** Commands that wait for scripts, which may take longer than the time allowed to begin a step. */
const SCRIPT_COMMANDS: readonly NodeCommand["kind"][] = ["start", "stop", "restart", "switchover"];
const RUNNING_AFTER_MS = 20_000;

/**
 * Polls the control plane for commands and queries. Each command runs once, however often it is
 * delivered, and its result is sent again until the control plane has received it.
 */
export class CommandPoller {
  readonly #options: CommandPollerOptions;
  readonly #latestCommands = new Map<ModuleId, string>();
  readonly #knownCommands = new Map<string, Promise<void>>();

  constructor(options: CommandPollerOptions) {
    this.#options = options;
  }

  /** Polls until the signal is aborted. */
  async follow(): Promise<void> {
    const { client, queries, signal, sleep, jitter, reachability, log } = this.#options;
    const backoff = controlPlaneBackoff();
    while (!signal.aborted) {
      const known = [...this.#knownCommands.keys(), ...(queries?.known ?? [])];
      const response = await client.commands(known, POLL_WAIT_MS, signal);
      if (signal.aborted) return;
      if (!response.ok) {
        const delayMs = backoff.next();
        if (backoff.shouldLog) log(`D commands: ${describeFailure(response.error)}`);
        reachability.noteFailure(response.error);
        await sleep(jitter(delayMs), signal);
        continue;
      }
      backoff.reset();
      for (const command of response.value.commands) this.#accept(command);
      for (const query of response.value.queries ?? []) queries?.take(query);
    }
  }

  #accept(command: NodeCommand): void {
    if (this.#knownCommands.has(command.id)) return;
    const done = this.#awaitModule(command)
      .then((module) =>
        module === null
          ? notHosted(command, this.#options.refusalReason?.(command.moduleId))
          : this.#run(module, command),
      )
      .catch((error: unknown) => ({ outcome: "failed", text: describeError(error) }) as const)
      .then(async ({ outcome, text }) => {
        await this.#options.flushReport?.();
        await this.#acknowledge({ id: command.id, outcome, text });
        // The id stays known a little longer, so that a repeated delivery does not run the command again.
        setTimeout(() => this.#knownCommands.delete(command.id), POLL_WAIT_MS * 2).unref();
      });
    this.#knownCommands.set(command.id, done);
  }

  async #run(module: CommandTarget, command: NodeCommand): Promise<Outcome> {
    if (!SCRIPT_COMMANDS.includes(command.kind)) return await module.command(command);
    // A command with no time left was reported as running by an earlier agent: do not repeat it.
    if (command.remainingMs === 0) return unknown("the agent restarted during this command");
    const running = {
      id: command.id,
      outcome: "running",
      text: "waiting for the application",
    } as const;
    const delayMs = Math.min(RUNNING_AFTER_MS, command.remainingMs / 2);
    const timer = setTimeout(
      () => void this.#options.client.acknowledge([running]),
      delayMs,
    ).unref();
    try {
      return await module.command({ ...command, remainingMs: STEP_MS_MAX });
    } finally {
      clearTimeout(timer);
    }
  }

  /** The command stays known during these attempts, so that it does not run again. */
  async #acknowledge(result: CommandResult): Promise<void> {
    const { client, signal, sleep, jitter } = this.#options;
    for (let attempt = 1; attempt <= ACKNOWLEDGE_TRIES_MAX; attempt += 1) {
      const response = await client.acknowledge([result]);
      if (response.ok || signal.aborted) return;
      await sleep(jitter(ACKNOWLEDGE_RETRY_MS * attempt), signal);
    }
  }

  /** Waits for the command's module, whose installation may still be in progress. */
  async #awaitModule(command: NodeCommand): Promise<CommandTarget | null> {
    const { find, signal, sleep } = this.#options;
    let endMs = performance.now() + Math.min(command.remainingMs, INSTALL_MS_MAX);
    const mayExtend = command.kind === "start" && command.remainingMs > 0;
    let isExtended = false;
    this.#latestCommands.set(command.moduleId, command.id);
    for (;;) {
      const module = find(command.moduleId);
      if (module !== null) return module;
      const isRefused = this.#options.refusalReason?.(command.moduleId) !== undefined;
      if (isRefused) endMs = Math.min(endMs, performance.now() + REFUSED_MS_MAX);
      // A later command, such as a stop, must not be overtaken.
      const isLatest = this.#latestCommands.get(command.moduleId) === command.id;
      if (signal.aborted || (isExtended && !isLatest)) return null;
      if (performance.now() > endMs) {
        const isInstalling = !isRefused && this.#options.isConfigured?.(command.moduleId);
        if (!mayExtend || isExtended || !isInstalling) return null;
        [isExtended, endMs] = [true, endMs + STEP_MS_MAX];
        const text = "waiting for the module's installation";
        void this.#options.client.acknowledge([{ id: command.id, outcome: "running", text }]);
      }
      await sleep(INSTALL_POLL_MS, signal);
    }
  }
}

/** The outcome of a command for a module that this node does not run. */
export const notHosted = ({ moduleId }: NodeCommand, reason?: string) =>
  refused(`${moduleId} does not run on this node${reason === undefined ? "" : `: ${reason}`}`);
