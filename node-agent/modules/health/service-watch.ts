import type { ProbeFacts } from "#model/contract/agent/report.ts";
import { addressMoverOf } from "#model/contract/cluster/configuration.ts";
import { type ProbedModule, probeAddressOf } from "#model/health/probe-plan.ts";
import { QUIET_MS_MIN } from "#model/health/probe-switchover.ts";
import type { NodeId } from "#model/shared/ids.ts";
import type { Result } from "#model/shared/result.ts";
import { isServing } from "#model/states/lifecycle.ts";
import type { ModuleEvent } from "../../platform/reports/module-event.ts";
import type { Observed } from "../lifecycle/hosted-module.ts";
import { NodeProbe, type ProbeContext, type ProbePorts, type ProbeState } from "./node-probe.ts";

export type ServiceWatchOptions = ProbePorts & {
  /** The error says why nothing can be probed. */
  readonly ports: Result<readonly number[], string>;
  readonly peerContext?: ProbeContext | undefined;
  /** Clients reach the service although this node's probe of itself fails. */
  isLocalProbeBlocked?(): boolean;
  module(): ProbedModule & { readonly nodes: readonly NodeId[] };
  observe(): Observed;
  /** Whether the application answers a request now, while its regular checkers are not running. */
  respondsToRequest(): Promise<boolean>;
  emit(event: ModuleEvent): void;
  onChanged(): void;
};

/** The control plane dates each report with a new clock estimate. */
const CLOCK_MARGIN_MS = 500;

type Interruption = { readonly text: string; readonly isFailure: boolean; readonly agoMs?: number };

/**
 * Logs when the service starts and stops answering on this node, and probes it on the next node.
 * Downtime and availability are computed from these events.
 */
export class ServiceWatch {
  readonly #options: ServiceWatchOptions;
  readonly #localProbe: NodeProbe;
  #peer: { readonly target: NodeId; readonly probe: NodeProbe } | null = null;
  #peerOutcome: ProbeFacts["outcome"] | undefined;
  #serving = { own: false, peer: false };
  #upSinceMs: number | null = null;
  #overruledAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: ServiceWatchOptions) {
    this.#options = options;
    this.#localProbe = new NodeProbe(options, options.nodeId);
  }

  get facts(): ProbeFacts[] {
    const { ports, nodeId } = this.#options;
    if (!ports.ok) return [{ target: nodeId, outcome: "off", text: ports.error }];
    return [this.#localProbe.facts, this.#peer?.probe.facts].flatMap((facts) => facts ?? []);
  }

  get failsLocally(): boolean {
    return this.#localProbe.isFailing;
  }

  get peerProbe(): ProbeState | null {
    return this.#peer?.probe ?? null;
  }

  /** Discards a stopped service's result. True if a service has started and needs a probe. */
  updateServing(): boolean {
    const { service, isPeerServing } = this.#options.observe();
    const previous = this.#serving;
    const own = service.application.isServing;
    const peer = isPeerServing && service.view.state !== "STOP";
    this.#serving = { own, peer };
    if (previous.own && !own) this.#localProbe.reset();
    if (previous.peer && !peer) this.#peer?.probe.reset();
    return (own && !previous.own) || (peer && !previous.peer);
  }

  async pollOwn(): Promise<void> {
    const { nowMs, onChanged } = this.#options;
    const previousOutcome = this.#localProbe.facts?.outcome;
    const startedAtMs = nowMs();
    const interruption = await this.#findInterruption();
    if (!this.#options.observe().service.application.isServing) this.#localProbe.reset();
    if (interruption === null) this.#onUp();
    else this.#onDown({ agoMs: nowMs() - startedAtMs, ...interruption });
    if (this.#localProbe.facts?.outcome !== previousOutcome) onChanged();
  }

  /** Each node probes the next one, so that a farm's probes grow only with its size. */
  async pollPeer(): Promise<void> {
    const { nodeId, ports, observe, emit, onChanged } = this.#options;
    const module = this.#options.module();
    const { nodes } = module;
    const target = nodes[(nodes.indexOf(nodeId) + 1) % nodes.length] ?? nodeId;
    if (!ports.ok) return;
    if (this.#peer?.target !== target)
      this.#peer = { target, probe: new NodeProbe(this.#options, target) };
    const { probe } = this.#peer;
    const previousOutcome = this.#peerOutcome;
    const reported = probe.facts?.outcome;
    const { service, isPeerServing } = observe();
    if (target === nodeId || !isPeerServing || service.view.state === "STOP") probe.reset();
    else
      await probe.run(
        probeAddressOf(module, nodeId, target),
        ports.value,
        this.#options.peerContext,
      );
    this.#peerOutcome = probe.facts?.outcome;
    if (this.#peerOutcome !== reported) onChanged();
    if (this.#peerOutcome === previousOutcome) return;
    const text = probe.facts?.text ?? `no longer probing ${target}`;
    if (previousOutcome === "failed")
      emit({ kind: "probeCleared", severity: "I", text, data: { target } });
    if (probe.facts?.outcome !== "failed") return;
    // A farm's node does not know whether the other one was stopped on purpose.
    const severity = module.config.mode === "mirror" ? "E" : "I";
    emit({
      kind: "probeFailed",
      severity,
      text,
      data: { target, agoMs: Math.round(probe.failingForMs) },
    });
  }

  close(): void {
    this.#onDown(STOPPED);
  }

  /** Null while the service answers on this node. */
  async #findInterruption(): Promise<Interruption | null> {
    const { nodeId, ports, observe, module, respondsToRequest } = this.#options;
    const mayRespond = isServing(observe().service.view.state) || this.#upSinceMs !== null;
    if (!mayRespond) return STOPPED;
    const canProbe = ports.ok && !observe().isFenced;
    const probed = canProbe
      ? await this.#localProbe.run(probeAddressOf(module(), nodeId, nodeId), ports.value)
      : null;
    const { isFenced, service } = observe();
    const { application, view } = service;
    const { status } = application;
    if (isFenced) return isServing(view.target) ? FENCED : STOPPED;
    if (status.kind === "failed") {
      // A restarted application answers before its unit is active.
      if (service.isOutagePlanned && probed?.state === "open" && (await respondsToRequest()))
        return null;
      return { text: status.problem.text, isFailure: true, agoMs: application.failingForMs };
    }
    if (application.isServing) {
      if (probed?.state !== "closed") return null;
      const nowMs = this.#options.nowMs();
      if (this.#options.isLocalProbeBlocked?.()) {
        this.#overruledAtMs = nowMs;
        return null;
      }
      // The last client was served one quiet period before the probe began to count again.
      const unservedForMs = nowMs - this.#overruledAtMs + QUIET_MS_MIN;
      const agoMs = Math.min(this.#localProbe.failingForMs, unservedForMs);
      return { text: probed.text, isFailure: true, agoMs };
    }
    const responds = this.#mayBeServing && probed?.state === "open" && (await respondsToRequest());
    return responds && this.#mayBeServing ? null : STOPPED;
  }

  /**
   * Called at each change of the module: a checker's action or a takeover can precede the next
   * poll.
   */
  onModuleChanged(): void {
    if (this.#upSinceMs === null) return;
    const { application, view, isOutagePlanned } = this.#options.observe().service;
    const { status, failingForMs } = application;
    if (status.kind === "failed" && !isOutagePlanned) {
      this.#onDown({ text: status.problem.text, isFailure: true, agoMs: failingForMs });
    } else if (!this.#mayBeServing) {
      this.#onDown(this.#options.observe().isFenced && isServing(view.target) ? FENCED : STOPPED);
    }
  }

  /** The application may also be serving while a start script or a stop script runs. */
  get #mayBeServing(): boolean {
    const { view } = this.#options.observe().service;
    return isServing(view.state) || view.runsScripts;
  }

  #onUp(): void {
    if (this.#upSinceMs !== null) return;
    const { nodeId, nowMs, emit, module } = this.#options;
    const { cluster, moduleId } = module();
    this.#upSinceMs = nowMs();
    // The probe was blocked from its first failure, which is then no outage.
    const blockedForMs = this.#options.isLocalProbeBlocked?.() ? this.#localProbe.failingForMs : 0;
    const isRetraction = blockedForMs > 0 && blockedForMs < QUIET_MS_MIN;
    emit({
      kind: "serviceUp",
      severity: "S",
      text: `the service is up on ${nodeId}`,
      data: {
        awaitsAddress: addressMoverOf(cluster, moduleId) === "cloud",
        ...(isRetraction ? { agoMs: Math.ceil(blockedForMs) + CLOCK_MARGIN_MS } : {}),
      },
    });
  }

  #onDown({ text, isFailure, agoMs = 0 }: Interruption): void {
    if (this.#upSinceMs === null) return;
    const { nodeId, nowMs, emit, observe, module } = this.#options;
    const plannedText = observe().isHandingOver
      ? `switchover from ${nodeId} to ${module().nodes.find((id) => id !== nodeId)}`
      : `${text} on ${nodeId}`;
    const upForMs = nowMs() - this.#upSinceMs;
    this.#upSinceMs = null;
    emit({
      kind: "serviceDown",
      severity: isFailure ? "E" : "S",
      text: isFailure ? `the service is down on ${nodeId}: ${text}` : plannedText,
      data: { isFailure, agoMs: Math.floor(Math.min(agoMs, upForMs)) },
    });
  }
}

const STOPPED: Interruption = { text: "the application was stopped", isFailure: false };
const FENCED: Interruption = { text: "the node is fenced", isFailure: true };
