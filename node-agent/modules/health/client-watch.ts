import {
  activityOf,
  areClientsServed,
  type ClientEvidence,
  noEvidence,
  withSample,
} from "#model/health/client-evidence.ts";
import {
  type FilterEvidence,
  isOnlyProbeFiltered,
  NO_FILTER,
  withFilterSample,
} from "#model/health/probe-filter.ts";
import {
  type ClientActivity,
  QUIET_MS_MIN,
  type SharedCause,
} from "#model/health/probe-switchover.ts";
import type { PortScope } from "#model/module/port-scope.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { ModuleEvent } from "../../platform/reports/module-event.ts";
import type { ClientCounter } from "./client-counter.ts";
import { canonicalAddress } from "./service-sockets.ts";

/** A firewall may block the probe for good, so a lasting failure is sampled less often. */
const SLOW_AFTER_MS = 10_000;
const SLOW_SAMPLE_MS = 3_000;
/** Outlasts the prober's report of its recovery. */
const LINGER_MS = 3_000;
/** At the end of a real outage, clients return just before the probe does. */
const CONFIRM_MS = 2_000;
/** A probe fails before this node learns of it, or before its reloaded agent does. */
const LEAD_MS = 10_000;

export type ProbeSituation = {
  readonly isServing: boolean;
  readonly failsFromOutside: boolean;
  readonly failsLocally: boolean;
};

export type ClientWatchOptions = {
  readonly counter: ClientCounter;
  readonly isMachine?: boolean;
  portScope(): PortScope;
  nodeAddresses(): readonly string[];
  /** This node's addresses and the virtual IPs, from which its probe of itself may come. */
  ownAddresses(): readonly string[];
  /** The other node reports the same firewall rules as this node's. */
  isFirewallShared(): boolean;
  nowMs(): number;
  emit(event: ModuleEvent): void;
  onChanged(): void;
};

/** Watches for clients while a probe of this node fails. A gap in the counting restarts the watch. */
export class ClientWatch {
  /** Null while no probe fails. */
  activity: Result<ClientActivity, string> | null = null;
  /** This node's firewall stops the other node's probe. */
  isStoppedAtNode = false;
  readonly #options: ClientWatchOptions;
  #filter: FilterEvidence = NO_FILTER;
  #filtering: SharedCause | undefined;
  #evidence: ClientEvidence | null = null;
  /** True at first, because an earlier agent may have left its counter. */
  #needsStop = true;
  #startedAtMs = 0;
  #filteredAtMs = Number.NEGATIVE_INFINITY;
  #failingAtMs = Number.NEGATIVE_INFINITY;
  #sampled = { atMs: 0, failsLocally: false };
  /** Until this time, the failure was a real outage. */
  #lockedOutAtMs = Number.NEGATIVE_INFINITY;
  #servedSinceMs: number | null = null;
  /** The start of the period that the event log excludes from the downtime. */
  #loggedSinceMs: number | null = null;

  constructor(options: ClientWatchOptions) {
    this.#options = options;
  }

  get hasClients(): boolean {
    return this.#servedSinceMs !== null;
  }

  /** The firewall that explains the failed probe while no client shows that the service is up. */
  get filtering(): SharedCause | undefined {
    return this.#filtering;
  }

  /** A sample from before the local probe failed would hide a crash. */
  get overrulesLocalProbe(): boolean {
    return this.hasClients && this.#sampled.failsLocally;
  }

  async poll({ isServing, failsFromOutside, failsLocally }: ProbeSituation): Promise<void> {
    const nowMs = this.#options.nowMs();
    const isFailing = failsFromOutside || failsLocally;
    if (isServing && isFailing) this.#failingAtMs = nowMs;
    if (!isServing || nowMs - this.#failingAtMs >= LINGER_MS) return await this.stop();
    if (!isFailing) return;
    if (this.activity === null) this.#startedAtMs = nowMs;
    const isSteady =
      nowMs - this.#startedAtMs >= SLOW_AFTER_MS && failsLocally === this.#sampled.failsLocally;
    if (isSteady && nowMs - this.#sampled.atMs < SLOW_SAMPLE_MS) return;
    // A reload of the firewall may have removed the table.
    const wasCounting = this.#evidence !== null;
    this.activity = await this.#sample(failsFromOutside, failsLocally);
    if (!this.activity.ok && wasCounting)
      this.activity = await this.#sample(failsFromOutside, failsLocally);
    this.#sampled = { atMs: nowMs, failsLocally };
    if (
      this.#evidence !== null &&
      (areClientsServed(this.#evidence) || this.#filtering !== undefined)
    )
      this.#onServed(nowMs);
    // An idle connection looks usable for a while after its client was locked out.
    else if (nowMs - this.#startedAtMs <= QUIET_MS_MIN) this.#onUnserved(QUIET_MS_MIN);
    else this.#onUnserved(this.#quietForMs);
  }

  async stop(): Promise<void> {
    if (!this.#needsStop) return;
    this.#needsStop = false;
    this.#onUnserved(this.#quietForMs >= QUIET_MS_MIN ? this.#quietForMs : 0);
    this.#evidence = null;
    this.activity = null;
    this.#filter = NO_FILTER;
    this.#filtering = undefined;
    this.isStoppedAtNode = false;
    await this.#options.counter.stop();
  }

  get #quietForMs(): number {
    const quietForMs = this.activity?.ok ? this.activity.value.quietForMs : 0;
    // Idle clients were no outage while a firewall explained the failed probe.
    return Math.min(quietForMs, this.#options.nowMs() - this.#filteredAtMs);
  }

  async #sample(
    failsFromOutside: boolean,
    failsLocally: boolean,
  ): Promise<Result<ClientActivity, string>> {
    const { counter, portScope, nodeAddresses, ownAddresses, nowMs } = this.#options;
    const nodes = nodeAddresses().map(canonicalAddress);
    const own = ownAddresses().map(canonicalAddress);
    const error =
      this.#evidence === null ? await counter.start(portScope(), [...nodes, ...own]) : null;
    const read = error === null ? await counter.read(!failsLocally) : err(error);
    this.#needsStop = true;
    if (!read.ok) {
      this.#evidence = null;
      return read;
    }
    const isClient = (address: string): boolean => !nodes.includes(address);
    const unanswered = read.value.unanswered.filter(isClient);
    const sample = {
      ...read.value,
      unanswered,
      connected: read.value.connected.filter(isClient),
      busy: read.value.busy?.filter(isClient),
      isBlockedUpstream: !failsLocally && read.value.unanswered.every(isClient),
    };
    const trafficBeforeMs = this.#evidence?.trafficAtMs ?? Number.NEGATIVE_INFINITY;
    this.#evidence = withSample(this.#evidence ?? noEvidence(nowMs()), sample, nowMs());
    const peers = nodes.filter((address) => !own.includes(address));
    const { stopped = { atNode: [], inMachine: [] }, boundTo = [], recentClients } = read.value;
    this.isStoppedAtNode ||= stopped.atNode.length > 0;
    this.#filter = withFilterSample(
      this.#filter,
      {
        stopped,
        probers: failsFromOutside ? peers : own,
        isFirewallShared: this.#options.isFirewallShared(),
        isBoundElsewhere: boundTo.some(
          (address) => nodes.includes(address) || /^(127\.|::1$)/.test(address),
        ),
        isClosedInMachine: this.#options.isMachine === true && sample.listener === "closed",
        unanswered,
        recentClients,
        hasTraffic: this.#evidence.trafficAtMs !== trafficBeforeMs,
      },
      nowMs(),
    );
    const { cause } = this.#filter;
    const isFiltered =
      sample.listener === "accepting" && isOnlyProbeFiltered(this.#filter, nowMs());
    if (isFiltered) this.#filteredAtMs = nowMs();
    this.#setFiltering(
      isFiltered && !areClientsServed(this.#evidence) ? (cause ?? undefined) : undefined,
    );
    const isRefusing = unanswered.length > 0 || sample.listener !== "accepting";
    if (
      isRefusing &&
      !isFiltered &&
      nowMs() - this.#startedAtMs >= CONFIRM_MS &&
      !areClientsServed(this.#evidence)
    )
      this.#lockedOutAtMs = nowMs();
    return ok({ ...activityOf(this.#evidence, nowMs()), sharedCause: cause });
  }

  #setFiltering(cause: SharedCause | undefined): void {
    if (cause === this.#filtering) return;
    this.#filtering = cause;
    this.#options.onChanged();
  }

  #onServed(nowMs: number): void {
    if (this.#servedSinceMs === null) this.#options.onChanged();
    this.#servedSinceMs ??= nowMs;
    if (this.#loggedSinceMs !== null || nowMs - this.#servedSinceMs < CONFIRM_MS) return;
    const sinceMs = Math.max(this.#startedAtMs, this.#servedSinceMs - QUIET_MS_MIN) - LEAD_MS;
    this.#loggedSinceMs = Math.max(sinceMs, this.#lockedOutAtMs);
    this.#log(true, this.#loggedSinceMs);
  }

  #onUnserved(agoMs: number): void {
    if (this.#servedSinceMs === null) return;
    this.#servedSinceMs = null;
    this.#options.onChanged();
    if (this.#loggedSinceMs === null) return;
    // The control plane ignores an end that its clock estimate puts before the start.
    this.#log(false, Math.max(this.#options.nowMs() - agoMs, this.#loggedSinceMs + CONFIRM_MS));
    this.#loggedSinceMs = null;
  }

  #log(hasClients: boolean, atMs: number): void {
    const { emit, nowMs } = this.#options;
    const evidence =
      this.#filtering === undefined
        ? "clients reach the service on this node"
        : "a firewall blocks the probe, but no known client";
    const text = hasClients
      ? `${evidence}, so a failed probe is only a warning`
      : "a failed probe of this node counts as an outage again";
    emit({
      kind: "clientsChanged",
      severity: "I",
      text,
      data: { hasClients, agoMs: Math.round(nowMs() - atMs) },
    });
  }
}
