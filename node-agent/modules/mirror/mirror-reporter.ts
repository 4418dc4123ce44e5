import { join } from "node:path";
import { FINDINGS_MAX, type ModuleReport } from "#model/contract/agent/report.ts";
import { newProblem } from "#model/problems/problem.ts";
import { WITNESS } from "#model/quorum/durable-state.ts";
import { NO_WAITS, watchWaits } from "#model/replication/avoidable-waits.ts";
import type { BootMs, UnixMs } from "#model/shared/ids.ts";
import type { AsideStore } from "../../storage/aside/aside-store.ts";
import type { CopyComparisons } from "./data/copy-comparisons.ts";
import type { HostedOptions, OpenMirror } from "./open-mirror.ts";
import { copyIdentity } from "./status/copy-identity.ts";
import { reportMissingRollbackLog } from "./status/copy-notices.ts";
import { moduleReport } from "./status/module-report.ts";
import { PreflightCache } from "./status/preflight-cache.ts";
import type { ReplicationStatus } from "./status/replication-status.ts";
import type { TimerWatch } from "./status/timer-watch.ts";
import { TrafficMeter } from "./status/traffic-meter.ts";

type ReporterOptions = HostedOptions &
  OpenMirror & {
    readonly aside: AsideStore | undefined;
    readonly replication: ReplicationStatus;
    readonly comparisons: CopyComparisons;
    readonly timerWatch: TimerWatch;
    heldUntilMs(): UnixMs | null;
  };

/** Reported for a standing vote, which never expires: JSON cannot carry infinity. */
const LEASE_SHOWN_MS_MAX = 86_400_000;

/** Collects a mirror's status for its report. Each report also runs the checks that are due. */
export class MirrorReporter {
  readonly #options: ReporterOptions;
  readonly #traffic = new TrafficMeter();
  readonly #preflight: PreflightCache;
  #waits = NO_WAITS;
  #state = "";
  #stateSinceMs: UnixMs;

  constructor(options: ReporterOptions) {
    this.#options = options;
    const { ports, config, installed, nowUnixMs } = options;
    this.#stateSinceMs = nowUnixMs();
    this.#preflight = new PreflightCache(nowUnixMs, () =>
      ports.machine.preflight({
        config,
        isAddressRouted: ports.isAddressRouted?.() ?? false,
        binDirectory: join(installed.folder, "bin"),
      }),
    );
  }

  onChanged(): void {
    const { module, nowUnixMs } = this.#options;
    const state = `${module.service.view.state} ${module.isFenced}`;
    if (state !== this.#state) this.#stateSinceMs = nowUnixMs();
    this.#state = state;
  }

  async report(): Promise<ModuleReport> {
    const { cell, trees, module, installed, folder, peer, replication, timerWatch } = this.#options;
    const { clock, machine, nodeId } = this.#options.ports;
    const leaseUntilMs = cell.leaseUntilBootMs();
    const nowMs = clock.bootMs();
    const remainingMs =
      leaseUntilMs === null ? null : Math.min(leaseUntilMs - nowMs, LEASE_SHOWN_MS_MAX);
    const isGrantedByPeer =
      leaseUntilMs === Number.POSITIVE_INFINITY
        ? module.durable.standingVotes.some(({ from }) => from !== WITNESS)
        : cell.peerLeaseUntilBootMs(module.durable.epoch) > nowMs;
    const metrics = await module.data.engine?.metrics();
    this.#checkMounts(metrics != null && module.data.isOpen);
    const isPrimary = module.durable.primary === nodeId;
    this.#checkWaits(isPrimary ? metrics?.changeWaitMs : undefined, nowMs);
    module.replicationProblems.checkStall(nowMs, isPrimary);
    const isAttached =
      replication.attachedSinceMs !== null && module.data.isOpen && module.target.state !== "ALONE";
    const attachedSinceMs = isAttached ? replication.attachedSinceMs : null;
    const findings = this.#preflight.get();
    const rollbackState = (module.durable.outdated && machine.readRollbackState?.(folder)) || null;
    reportMissingRollbackLog(rollbackState, module.problems);
    const records = machine.directories.records?.(folder) ?? null;
    const report = moduleReport({
      identity: copyIdentity(module.durable, module.copy, trees, records),
      fallbackAtMs: rollbackState?.kind === "none" ? undefined : rollbackState?.keptAtMs,
      heldUntilMs: this.#options.heldUntilMs(),
      aside: this.#options.aside?.facts() ?? null,
      module,
      trees,
      sinceMs: this.#stateSinceMs,
      resync: replication.resync,
      moduleId: installed.moduleId,
      nodeId,
      // An unfinished resync no longer matters once an operator has forced the copy to primary.
      isHalfWritten: module.durable.outdated && machine.isHalfWritten(folder),
      now: { bootMs: nowMs, unixMs: clock.unixMs() },
      version: installed.version,
      warnings: installed.warnings,
      metrics: metrics ?? null,
      traffic: metrics && isPrimary ? this.#traffic.read(metrics, nowMs) : null,
      isAttached,
      attachedSinceMs,
      preflight: findings && [...findings, timerWatch.finding(nowMs)].slice(0, FINDINGS_MAX),
      comparison: this.#options.comparisons.poll(attachedSinceMs),
      leaseRemainingMs: cell.servingEpoch === null ? null : remainingMs,
      leaseVoters: [isGrantedByPeer ? peer : "witness"],
    });
    return { ...report, peer, timers: timerWatch.profile, takeoverMs: timerWatch.takeoverMs };
  }

  #checkWaits(waitedMs: number | undefined, atMs: BootMs): void {
    const { config, module, installed } = this.#options;
    const isMeasured = waitedMs !== undefined && config.rfs?.sync !== "disk";
    this.#waits = watchWaits(this.#waits, isMeasured ? { atMs, waitedMs } : null);
    const { finding } = this.#waits;
    if (finding === null) {
      module.problems.clear("avoidableWaits");
      return;
    }
    const text = `the application spent ${Math.round(finding.share * 100)} % of a recent minute waiting for changes that it had not flushed`;
    module.problems.set(newProblem("avoidableWaits", text, { moduleId: installed.moduleId }));
  }

  #checkMounts(isMounted: boolean): void {
    const { ports, module, installed, trees, emit } = this.#options;
    const problem = isMounted ? (ports.machine.mountProblem?.(trees) ?? null) : null;
    if (problem === null) {
      module.problems.clear("mountBypassed");
      return;
    }
    const { text, aliasMount: path } = problem;
    const key = module.data.isServing ? "mountBypassed: primary" : "mountBypassed";
    const isNew = module.problems.set(
      path === undefined
        ? newProblem(key, text, { moduleId: installed.moduleId, nodeId: ports.nodeId })
        : newProblem("mountBypassed: second path", text, { path }),
    );
    if (isNew) emit({ kind: "decided", severity: "E", text });
  }
}
