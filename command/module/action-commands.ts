import { type Command, InvalidArgumentError } from "commander";
import type { CommandKind, CommandRequest } from "#model/contract/agent/commands.ts";
import { ModuleStateWord } from "#model/contract/agent/report.ts";
import { hasCode } from "#model/problems/problem.ts";
import { MAINTENANCE_MS_DEFAULT, MAINTENANCE_MS_MAX } from "#model/quorum/maintenance.ts";
import { dependsOnEpoch } from "#model/states/command-epoch.ts";
import { HEALTHS } from "#model/states/module-health.ts";
import { problemsOf } from "#model/states/problems.ts";
import { localAgent } from "../local/local-agent.ts";
import { type Confirmation, confirmDanger } from "../shared/confirm.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { followOperation } from "../shared/follow-operation.ts";
import { durationOption } from "../shared/options.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { awaitAddress } from "./await-address.ts";
import {
  divergenceConsequence,
  forceConsequence,
  localForceConsequence,
} from "./force-consequence.ts";

const POLL_MS = 300;
export const DISCARD_HELP =
  "permanently overwrite this node's differing files instead of setting them aside";

export type ActionOptions = {
  readonly node?: string;
  readonly to?: string;
  readonly dataFrom?: string;
  readonly discard?: string;
  readonly keepVersion?: boolean;
  readonly version?: number;
  readonly seenVersion?: number;
  readonly reason?: string;
  readonly wait: boolean;
  readonly timeout: number;
  readonly yes?: boolean;
  readonly confirm?: string;
  readonly for?: number;
  readonly withoutWitness?: boolean;
};

/** One of the choices, in any letter case. */
function oneOf(choices: readonly string[], text: string): string {
  const choice = choices.find((candidate) => candidate.toLowerCase() === text.toLowerCase());
  if (choice === undefined) throw new InvalidArgumentError(`Use one of ${choices.join(", ")}.`);
  return choice;
}

/** Ignores a path: wrapper scripts append the global `--state DIRECTORY` to every command. */
const stateOption = (text: string, previous: string | undefined): string =>
  text.includes("/") ? (previous ?? "") : oneOf(ModuleStateWord.options, text);

/** `start`, `stop`, `drain`, `switch`, `force-primary`, `wait` below `module`. */
export function addActionCommands(module: Command, session: Session): void {
  const action = (name: string, kind: CommandKind, description: string): Command =>
    module
      .command(`${name} <module>`)
      .description(description)
      .option("--no-wait", "return without waiting for completion")
      .option("--timeout <time>", "maximum time to wait", durationOption, 120_000)
      .action((moduleId: string, options: ActionOptions) => act(session, kind, moduleId, options));
  action(
    "start",
    "start",
    "start a module (a mirror's first start needs --data-from if it has data)",
  )
    .option("--node <name>", "on this node only")
    .option("--data-from <node>", "the node with the data of a first start or an added path")
    .option("--keep-version", "start the active version, and leave a pending one pending")
    .option("--discard <node>", DISCARD_HELP);
  action("stop", "stop", "stop a module's application, virtual IP and replication").option(
    "--node <name>",
    "on this node only",
  );
  action(
    "drain",
    "drain",
    "stop sending new connections to a farm node until it is started again",
  ).requiredOption("--node <name>", "node to drain");
  action("switch", "switchover", "switch over to the secondary gracefully")
    .alias("swap")
    .option("--to <node>", "node to promote")
    .option(
      "--confirm <name>",
      "module name, to switch over despite differing or unverified copies, differing owners or a failed start check",
    );
  action(
    "force-primary",
    "force-primary",
    "force a node to become primary (may lose acknowledged writes)",
  )
    .alias("primforce")
    .requiredOption("--to <node>", "node to promote")
    .option("--reason <text>", "reason to record with the operation")
    .option("-y, --yes", "skip the confirmation prompt (requires --confirm)")
    .option("--confirm <name>", "module name, to confirm without a prompt")
    .option(
      "--without-witness",
      "with --local: promote without quorum when the control plane is unreachable; you must ensure that the other node is powered off",
    );
  addMaintenance(module, session);
  module
    .command("wait <module>")
    .alias("waitstate")
    .description("wait for a module health or node state (exit 6 on timeout)")
    .option("--health <health>", `one of ${HEALTHS.join(", ")}`, (text) => oneOf(HEALTHS, text))
    .option("--state <state>", "one of STOP, WAIT, ALONE, PRIM, SECOND, UP", stateOption)
    .option("--node <name>", "node that must reach --state (default: any)")
    .option("--timeout <time>", "maximum time to wait", durationOption, 120_000)
    .action((moduleId: string, options: WaitOptions) => wait(session, moduleId, options));
}

function addMaintenance(module: Command, session: Session): void {
  const maintenance = module
    .command("maintenance")
    .description("suspend or resume failover and other automatic actions");
  const action = (name: string, kind: CommandKind, description: string): Command =>
    maintenance
      .command(`${name} <module>`)
      .description(description)
      .option("--reason <text>", "reason to record with the operation")
      .option("--no-wait", "return without waiting for completion")
      .option("--timeout <time>", "maximum time to wait", durationOption, 120_000)
      .action((moduleId: string, options: ActionOptions) => act(session, kind, moduleId, options));
  action("on", "maintenance-on", "enter maintenance mode for a limited time").option(
    "--for <time>",
    "duration, such as 90s, 5m or 2h; at most 7d",
    maintenanceTime,
    MAINTENANCE_MS_DEFAULT,
  );
  action(
    "off",
    "maintenance-off",
    "leave maintenance mode and resume automatic actions immediately",
  );
}

/** Parses the duration of a maintenance window or a replication hold. */
export function maintenanceTime(text: string): number {
  const ms = durationOption(text);
  if (ms >= 1000 && ms <= MAINTENANCE_MS_MAX) return ms;
  throw new InvalidArgumentError("Expected a duration between 1s and 7d.");
}

/** Sends one command and, unless `--no-wait` is given, waits for its result. */
export async function act(
  session: Session,
  kind: CommandKind,
  moduleId: string,
  options: ActionOptions,
): Promise<void> {
  const node = options.to ?? options.node;
  const request: CommandRequest = {
    kind,
    ...(node === undefined ? {} : { node }),
    ...(options.dataFrom === undefined ? {} : { dataFrom: options.dataFrom }),
    ...(options.discard === undefined ? {} : { aside: { discard: options.discard } }),
    ...(options.keepVersion === true ? { keepsVersion: true } : {}),
    ...(options.version === undefined ? {} : { version: options.version }),
    ...(options.seenVersion === undefined ? {} : { seenVersion: options.seenVersion }),
    ...(options.reason === undefined ? {} : { reason: options.reason }),
    ...(options.for === undefined ? {} : { forMs: options.for }),
    ...(options.withoutWitness === true ? { withoutWitness: true } : {}),
  };
  if (session.local) return actLocally(session, moduleId, request, options);
  const { terminal } = session;
  const api = session.api();
  const view = await api.module(moduleId);
  if (kind === "force-primary") {
    const consequence = forceConsequence(view, node ?? "", terminal.nowMs());
    await confirmForce(session, moduleId, consequence, options);
  }
  if (kind === "full-resync") {
    const consequence = [
      `${node} leaves the in-sync set and cannot take over until the full resync completes.`,
      ...divergenceConsequence(view, node ?? ""),
    ];
    await confirmDanger(terminal, moduleId, consequence, confirmationOf(options));
  }
  if (kind === "switchover")
    for (const { text } of problemsOf(view.nodes).filter(hasCode("standbyStartFailed")))
      terminal.err(`warning: ${plain(text)}`);
  // A restart that names no node must also get through while a broken version keeps failing over.
  const isWholeRestart = kind === "restart" && (node ?? options.dataFrom) === undefined;
  const checksEpoch = dependsOnEpoch(request) && !isWholeRestart;
  const operation = await api.command(moduleId, {
    ...request,
    // The control plane rejects the command if the epoch has changed since the operator saw it.
    ...(view.witness === null || !checksEpoch ? {} : { seenEpoch: view.witness.epoch }),
    ...(kind === "force-primary" || kind === "full-resync" ? { confirm: moduleId } : {}),
    ...(kind === "switchover" && options.confirm === moduleId ? { confirm: moduleId } : {}),
  });
  const last = options.wait
    ? await followOperation(api, operation, terminal, options.timeout)
    : operation;
  terminal.out(session.json ? JSON.stringify(last) : plain(last.text));
  if (options.wait && kind === "switchover") await awaitAddress(session, moduleId, view.address);
  const { dataFrom } = options;
  if (!options.wait || kind !== "start" || dataFrom === undefined) return;
  const primary = (await api.module(moduleId)).witness?.primary ?? dataFrom;
  if (primary !== dataFrom)
    terminal.err(`warning: --data-from had no effect, because ${primary} has the current copy`);
}

/** Prints the possible loss even if the command was confirmed in advance. */
async function confirmForce(
  { terminal, json }: Session,
  moduleId: string,
  consequence: readonly string[],
  options: ActionOptions,
): Promise<void> {
  if (!json) for (const line of consequence) terminal.err(line);
  await confirmDanger(terminal, moduleId, json ? consequence : [], confirmationOf(options));
}

export async function actLocally(
  session: Session,
  moduleId: string,
  request: CommandRequest,
  options: ActionOptions,
): Promise<void> {
  const { terminal } = session;
  const isForced = request.kind === "force-primary";
  if (isForced) {
    const status = await localAgent(session).status();
    if (request.node !== status.nodeId) {
      const text = `--local promotes only this node, which is ${status.nodeId}`;
      throw new CliError(EXIT.usage, text, `run the command on ${request.node}`);
    }
    const consequence = localForceConsequence(status, moduleId);
    await confirmForce(session, moduleId, consequence, options);
  }
  const isConfirmed = isForced || (request.kind === "switchover" && options.confirm === moduleId);
  const body = isConfirmed ? { ...request, confirm: moduleId } : request;
  const result = await localAgent(session).command(moduleId, body);
  terminal.out(session.json ? JSON.stringify(result) : plain(result.text));
  if (result.outcome === "refused") throw new CliError(EXIT.refused, plain(result.text));
  if (result.outcome === "failed") throw new CliError(EXIT.failed, plain(result.text));
  if (result.outcome === "unknown") throw new CliError(EXIT.stillRunning, plain(result.text));
}

export const confirmationOf = ({ yes, confirm }: ActionOptions): Confirmation => ({
  yes: yes ?? false,
  confirm: confirm ?? null,
});

type View = Awaited<ReturnType<ReturnType<Session["api"]>["module"]>>;

type WaitOptions = {
  readonly health?: string;
  readonly state?: string;
  readonly node?: string;
  readonly timeout: number;
};

async function wait(session: Session, moduleId: string, options: WaitOptions): Promise<void> {
  const { terminal } = session;
  if (options.health === undefined && !options.state) {
    throw new CliError(EXIT.usage, "specify --health HEALTH or --state STATE");
  }
  const api = session.api();
  const deadlineMs = terminal.nowMs() + options.timeout;
  for (;;) {
    const view = await api.module(moduleId);
    if (options.node !== undefined && !view.nodes.some(({ nodeId }) => nodeId === options.node)) {
      throw new CliError(
        EXIT.notFound,
        `${view.id} has no node "${plain(options.node)}": use ${view.nodes.map(({ nodeId }) => nodeId).join(" or ")}`,
      );
    }
    if (isReached(view, options)) {
      terminal.out(session.json ? JSON.stringify(view) : `${view.id}: ${plain(view.why)}`);
      return;
    }
    if (terminal.nowMs() >= deadlineMs) {
      throw new CliError(EXIT.stillRunning, `${view.id} is ${view.health}: ${plain(view.why)}`);
    }
    await pause(POLL_MS, terminal.signal);
  }
}

function isReached(view: View, { health, state, node }: WaitOptions): boolean {
  if (health !== undefined && view.health.toLowerCase() !== health.toLowerCase()) return false;
  if (!state) return true;
  return view.nodes.some(
    ({ nodeId, report, silent }) =>
      (node === undefined || nodeId === node) &&
      !silent &&
      report?.state === state.toUpperCase() &&
      report.readiness !== "Transient",
  );
}
