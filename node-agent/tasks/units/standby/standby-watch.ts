/** The periodic work of a mirror with `STANDBY_SYNC`: its cron jobs, and a standby's comparison. */
import type { ManifestScope } from "#model/contract/protect/standby.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { hasCode, newProblem } from "#model/problems/problem.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { isServing } from "#model/states/lifecycle.ts";
import { type Difference, differenceProblems } from "#model/units/standby/difference.ts";
import { pausesOwnJobs } from "#model/units/standby/job-origins.ts";
import type { Manifest } from "#model/units/standby/manifest.ts";
import { scopeOf } from "#model/units/standby/manifest-scope.ts";
import { PeerUnavailable } from "../../../cluster/peer/peer-calls.ts";
import type { HostedMirror } from "../../../modules/mirror/hosted-mirror.ts";
import { accountStamp } from "./local-accounts.ts";
import { ModuleJobs } from "./module-jobs.ts";
import { PeerReader } from "./peer-reader.ts";
import { StandbySync, type SyncNode } from "./standby-sync.ts";

const CHECK_MS = 5_000;
/** On a busy node, the checks take at most this share of the time. */
const CHECK_SHARE = 0.05;
const PAUSE_MS_MAX = 15_000;
/** A single error may come from a restart of the application. */
const ERRORS_MAX = 3;

export class StandbyWatch {
  readonly mirror: HostedMirror;
  readonly scope: ManifestScope;
  readonly jobs: ModuleJobs;
  readonly sync: StandbySync;
  /** Null until the node has been compared as a standby. */
  #compared: {
    readonly differences: readonly Difference[];
    readonly problems: NodeProblem[];
  } | null = null;
  #followed: { readonly manifest: Manifest; readonly stamp: string } | null = null;
  #jobErrors: { own: readonly string[]; copied: readonly string[] } = { own: [], copied: [] };
  #jobProblems: readonly NodeProblem[] = [];
  readonly #node: SyncNode;
  readonly #log: (text: string) => void;
  #errors = 0;
  /** The time of the next check, by `performance.now`. */
  #dueMs = 0;
  #claimDueMs = 0;
  #wasSecond = false;
  #role = "";
  #isEnded = false;
  #claiming: Promise<void> = Promise.resolve();

  constructor(mirror: HostedMirror, node: SyncNode, log: (text: string) => void) {
    const { moduleId, config } = mirror.installed;
    this.mirror = mirror;
    this.scope = scopeOf(config);
    this.jobs = new ModuleJobs(moduleId, node.records);
    this.#node = node;
    this.#log = log;
    mirror.onDecided = () => this.followRole();
    this.sync = new StandbySync(moduleId, new PeerReader(mirror.watched.peering, moduleId), node);
  }

  get problems(): NodeProblem[] {
    const { moduleId } = this.mirror.installed;
    const [error] = [...this.#jobErrors.own, ...this.#jobErrors.copied];
    const jobs =
      error === undefined ? [] : newProblem("cronJobDiffers", error.slice(0, 500), { moduleId });
    const text = `this node has not been compared with ${this.mirror.watched.peering.peerId} yet`;
    // A restart of the agent must not make an outdated standby Protected.
    const { isOutdated } = this.#node.records.read(moduleId);
    const key = isOutdated ? "standbyDiffers: pending" : "systemDiffers: pending";
    const pending = this.#isSecond ? newProblem(key, text) : [];
    return [this.#compared?.problems ?? pending, jobs, this.#jobProblems].flat();
  }

  /** A node that has just become the standby is compared at once: it may have missed a release. */
  get isDue(): boolean {
    const isNewStandby = !this.#wasSecond && this.#isSecond;
    return performance.now() >= this.#dueMs || (isNewStandby && Number.isFinite(this.#dueMs));
  }

  /** Claims the jobs periodically and when the role changes, even while a check waits for the peer. */
  followRole(): void {
    if (!this.#knowsRole) return;
    const { here, target } = this.mirror.module;
    // The pause must begin before a promotion makes the data writable.
    const isInSync = target.state === "SECOND" && target.isReady;
    const isPaused = pausesOwnJobs(this.#isPrimary || here.role === "primary", isInSync);
    if (isPaused !== null) this.jobs.paused.setPaused(isPaused);
    if (this.#isPrimary) this.#compared = null;
    const role = `${this.#isPrimary} ${this.jobs.isLive}`;
    if (role !== this.#role || performance.now() >= this.#claimDueMs) void this.#claim();
    this.#role = role;
  }

  /** Resolves once the watch changes no more cron jobs. */
  end(): Promise<void> {
    this.#isEnded = true;
    return this.#claiming;
  }

  get #isPrimary(): boolean {
    const { primary, nodeId } = this.mirror.module.durable;
    return primary === nodeId;
  }

  get #isSecond(): boolean {
    return this.mirror.module.service.view.state === "SECOND";
  }

  /** Before its first role, a node may know only the primary of an uninstalled module of this name. */
  get #knowsRole(): boolean {
    const { installed, module } = this.mirror;
    const { jobs, peerMachine } = this.#node.records.read(installed.moduleId);
    const hasHadRole = jobs !== undefined || peerMachine !== undefined;
    return (
      !this.#isEnded &&
      module.durable.epoch > 0 &&
      (hasHadRole || isServing(module.service.view.state) || this.#isSecond)
    );
  }

  #claim(before?: () => Promise<void>): Promise<void> {
    const isPrimary = this.#isPrimary;
    this.#claimDueMs = Number.POSITIVE_INFINITY;
    this.#claiming = this.#claiming.then(async () => {
      if (this.#isEnded) return;
      try {
        await before?.();
        this.#jobErrors.own = await this.jobs.claim(this.scope, isPrimary);
        this.#jobProblems = this.jobs.problems(this.mirror.watched.peering.peerId);
        if (isPrimary)
          await this.#node.records.update(this.mirror.installed.moduleId, {
            hasServed: true,
            isOutdated: false,
          });
      } catch (error) {
        this.#jobErrors.own = [describeError(error)];
      }
      this.#claimDueMs = performance.now() + CHECK_MS;
    });
    return this.#claiming;
  }

  /** `exclusively` keeps a change from overlapping with an operator's sync. Never rejects. */
  async check(exclusively: <T>(work: () => Promise<T>) => Promise<T>): Promise<void> {
    const { moduleId } = this.mirror.installed;
    const { peerId } = this.mirror.watched.peering;
    this.#dueMs = Number.POSITIVE_INFINITY;
    this.#wasSecond = this.#isSecond;
    let costMs = 0;
    try {
      if (!this.#knowsRole) return;
      const offered = await this.sync.peer.jobs();
      await this.#claim(async () => {
        await this.jobs.paused.recordPeer(offered);
        this.#jobErrors.copied = await this.jobs.receive(peerId, offered);
      });
      if (!this.#isPrimary) {
        const manifest = await this.sync.peer.manifest(false);
        const { trees, jobTerms } = manifest;
        await this.#node.records.update(moduleId, { trees, jobTerms });
        this.sync.comparison.lackingJobs = this.jobs.lacking(offered);
        await exclusively(async () => {
          if (this.#isEnded || this.#node.isServing(moduleId)) return;
          if (manifest !== this.#followed?.manifest || accountStamp() !== this.#followed.stamp) {
            const followed = await this.sync.follow(manifest).catch((error: unknown) => {
              this.#log(`cannot follow the users of ${peerId}: ${describeError(error)}`);
            });
            // A failure is named as a difference. Its own writes must not repeat it at every check.
            this.#followed = { manifest, stamp: accountStamp() };
            for (const { text } of followed ?? [])
              this.#log(`following ${peerId}, because ${text}`);
          }
          const startedMs = performance.now();
          await this.compare(manifest);
          costMs = performance.now() - startedMs;
        });
      }
      this.#errors = 0;
    } catch (error) {
      const text = `cannot compare this node with ${peerId}: ${describeError(error)}`;
      if (!(error instanceof PeerUnavailable) && ++this.#errors >= ERRORS_MAX)
        this.#compared = {
          differences: [],
          problems: [newProblem("standbyNotCompared", text, { moduleId })],
        };
    } finally {
      const pauseMs = Math.max(CHECK_MS, Math.min(costMs / CHECK_SHARE, PAUSE_MS_MAX));
      this.#dueMs = performance.now() + (this.#knowsRole ? pauseMs : 0);
    }
  }

  async compare(manifest: Manifest): Promise<void> {
    const differences = await this.sync.comparison.compare(manifest, false);
    const names = {
      moduleId: this.mirror.installed.moduleId,
      peerId: this.mirror.watched.peering.peerId,
    };
    if (differences === this.#compared?.differences) return;
    const problems = differenceProblems(differences, names);
    this.#compared = { differences, problems };
    await this.#node.records.update(names.moduleId, {
      isOutdated: problems.some(hasCode("standbyDiffers")),
    });
  }
}
