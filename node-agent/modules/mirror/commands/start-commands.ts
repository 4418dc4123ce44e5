/** The commands that start a mirror's application. Each is done only when the application is up. */
import type { NodeCommand } from "#model/contract/agent/commands.ts";
import { isRunning, isServing } from "#model/states/lifecycle.ts";
import { done, failed, type Outcome, refused } from "../../../platform/reports/outcome.ts";
import { awaitOutcome, startOutcome } from "../../lifecycle/await-outcome.ts";
import type { MirrorModule } from "../quorum/mirror-module.ts";
import { serviceBlocker } from "../quorum/peer-application.ts";

type Target = {
  readonly module: MirrorModule;
  until(isTrue: () => boolean, limitMs: number): Promise<boolean>;
};

/** Time for the other node to receive the same command and publish its state. */
const PEER_SETTLE_MS = 3_000;
/** Time for a node to retry its mount, or for the other node to take the role instead. */
const BLOCKED_MS_MAX = 20_000;

export async function start(
  command: NodeCommand,
  mirror: Target,
  limitMs: number,
): Promise<Outcome> {
  const { module } = mirror;
  const { service } = module;
  service.acceptCommand();
  service.checks.endBootDelay();
  service.application.acknowledge();
  module.peerApplication.forget();
  module.peerApplication.refresh();
  const { dataFrom = null, withPeer = false } = command;
  module.control.command({ kind: "start", dataFrom, withPeer });
  // A start that was not persisted would be forgotten with this agent.
  if (!module.control.isStartWanted) return failed(`not started: ${module.why}`);
  const outcome = await wait(mirror, limitMs, (idleMs) => {
    const local = startOutcome(service.application, `started: ${module.why}`);
    if (local?.outcome === "failed") return local;
    if (!module.control.isStartWanted) return failed(STOPPED_MEANWHILE);
    const { state, runsScripts } = service.view;
    if (state === "STOP" || runsScripts) return null;
    if (isServing(state)) return module.isFenced ? null : local;
    if (module.waitCause === "firstCopy" && idleMs >= PEER_SETTLE_MS) return failed(module.why);
    if (module.waitCause === "addedCopy" && idleMs >= BLOCKED_MS_MAX) return failed(module.why);
    // `wait` fails with the cause if the copy is still unusable after its next retry.
    if (command.node === module.durable.nodeId && isCopyBlocking(module))
      return peerFailure(module);
    if (state === "WAIT" && idleMs < PEER_SETTLE_MS) return null;
    const primary = module.peerApplication.ofPrimary(module.durable.epoch);
    return primary?.isUp === true ? done(`started: ${module.why}`) : peerFailure(module);
  });
  return outcome.outcome === "done" && !module.control.isStartWanted
    ? failed(STOPPED_MEANWHILE)
    : outcome;
}

function isCopyBlocking({ copy }: MirrorModule): boolean {
  const kind = copy.status?.kind;
  return kind === "checking" || kind === "unusable" || kind === "unconfirmed";
}

const STOPPED_MEANWHILE = "the module was stopped before the application was up";

export async function restart(mirror: Target, limitMs: number): Promise<Outcome> {
  const { service } = mirror.module;
  if (!isRunning(service.view.state)) {
    const advice = service.view.state === "STOP" ? "; use `module start`" : "";
    return refused(
      `the application is not running on this node: the state is ${service.view.state}${advice}`,
    );
  }
  service.acceptCommand();
  service.restart(null);
  return await wait(mirror, limitMs, () => {
    const outcome = startOutcome(service.application, "the application was restarted");
    return outcome ?? (isRunning(service.view.target) ? null : failed(STOPPED_MEANWHILE));
  });
}

export async function switchover(mirror: Target, limitMs: number): Promise<Outcome> {
  const { module } = mirror;
  const { epoch, nodeId } = module.durable;
  const refusal = module.control.command({ kind: "switchover" });
  if (refusal !== null) return refused(refusal);
  module.service.acceptCommand();
  return await wait(mirror, limitMs, () => {
    const { primary, epoch: current } = module.durable;
    if (current <= epoch) return abandonedSwitchover(module);
    if (primary === nodeId)
      return failed("the secondary did not take over: this node is primary again");
    const isUp = module.peerApplication.ofPrimary(current)?.isUp === true;
    return peerFailure(module) ?? (isUp ? done(`${primary} is now primary`) : null);
  });
}

/** A switchover can still be refused or aborted until the role is released. */
function abandonedSwitchover({ control, transition, durable }: MirrorModule): Outcome | null {
  const error = control.switchoverError;
  if (error === null || transition !== null || durable.released !== null) return null;
  return (error.failure?.outcome === "refused" ? refused : failed)(error.text);
}

function peerFailure({ peerApplication, durable }: MirrorModule): Outcome | null {
  const { error, isBlocked } = peerApplication.ofPrimary(durable.epoch) ?? {};
  return error === undefined || isBlocked ? null : failed(`on ${durable.primary}, ${error}`);
}

function peerBlocker({ peerApplication, durable }: MirrorModule): string | null {
  if (
    durable.primary !== null &&
    durable.primary !== durable.nodeId &&
    peerApplication.isPeerCopyInvalid
  ) {
    return `the replicated directories on ${durable.primary} are not usable: run \`mirrorfarm doctor\``;
  }
  const { error, isBlocked } = peerApplication.ofPrimary(durable.epoch) ?? {};
  return isBlocked ? `on ${durable.primary}, ${error}` : null;
}

function wait(
  mirror: Target,
  limitMs: number,
  outcome: (idleMs: number) => Outcome | null,
): Promise<Outcome> {
  const { module } = mirror;
  const progress = (): string | null => {
    const { application, view } = module.service;
    const isBlocked = view.script === null && serviceBlocker(module.problems) !== null;
    const isStarting = view.runsScripts || application.status.kind === "starting";
    if (isStarting && !isBlocked) return application.progress;
    const copy = module.copy.status;
    if (copy?.kind === "checking" && module.control.isStartWanted) return copy.reason;
    const primary = module.peerApplication.ofPrimary(module.durable.epoch);
    const isPeerStarting = primary?.isUp === false && peerBlocker(module) === null;
    return isPeerStarting ? `${module.durable.primary} is starting the application` : null;
  };
  const outcomeOrBlocker = (idleMs: number): Outcome | null => {
    const blocker =
      idleMs < BLOCKED_MS_MAX ? null : (serviceBlocker(module.problems) ?? peerBlocker(module));
    return outcome(idleMs) ?? (blocker === null ? null : failed(blocker));
  };
  return awaitOutcome(mirror, limitMs, {
    outcome: outcomeOrBlocker,
    progress,
    why: () => module.why,
  });
}
