/** The periodic work of a mirror with `STANDBY_SYNC`: its cron jobs, and a standby's comparison. */
import type { ManifestScope } from "#model/contract/protect/standby.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { newProblem } from "#model/problems/problem.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { differenceProblem, differenceTexts } from "#model/standby/compare-manifest.ts";
import { pausesOwnJobs } from "#model/standby/job-origins.ts";
import { scopeOf } from "#model/standby/manifest-scope.ts";
import { isServing } from "#model/states/lifecycle.ts";
import { PeerUnavailable } from "../../cluster/peer/peer-calls.ts";
import type { HostedMirror } from "../../modules/mirror/hosted-mirror.ts";
import { ModuleJobs } from "./module-jobs.ts";
import { PeerReader } from "./peer-reader.ts";
import { ReplacedFiles } from "./replaced-files.ts";
import { StandbySync, type SyncNode } from "./standby-sync.ts";

const CHECK_MS = 15_000;
/** Comparing many files takes at most this share of the time. */
const CHECK_SHARE = 0.02;
/** A single error may come from a restart of the application. */
const ERRORS_MAX = 3;

export class StandbyWatch {
  readonly mirror: HostedMirror;
  readonly scope: ManifestScope;
  readonly jobs: ModuleJobs;
  difference: NodeProblem | null = null;
  #jobErrors: { own: readonly string[]; copied: readonly string[] } = { own: [], copied: [] };
  readonly #node: SyncNode;
  readonly #sync: StandbySync;
  readonly #log: (text: string) => void;
  #errors = 0;
  /** The time of the next check, by `performance.now`. */
  #dueMs = 0;
  #wasSecond = false;
  #wasPrimary: boolean | null = null;
  #claiming: Promise<void> = Promise.resolve();
  #jobProblems: readonly NodeProblem[] = [];

  constructor(mirror: HostedMirror, node: SyncNode, log: (text: string) => void) {
    const { moduleId, config } = mirror.installed;
    this.mirror = mirror;
    this.scope = scopeOf(config);
    this.jobs = new ModuleJobs(moduleId, node.records);
    this.#node = node;
    this.#log = log;
    mirror.onDecided = () => this.followRole();
    this.#sync = new StandbySync(moduleId, new PeerReader(mirror.watched.peering, moduleId), node);
  }

  get problems(): NodeProblem[] {
    const { moduleId } = this.mirror.installed;
    const [error] = [...this.#jobErrors.own, ...this.#jobErrors.copied];
    const jobs =
      error === undefined ? [] : newProblem("cronJobDiffers", error.slice(0, 500), { moduleId });
    return [this.difference ?? [], jobs, this.#jobProblems].flat();
  }

  /** A node that has just become the standby is compared at once: it may have missed a release. */
  get isDue(): boolean {
    const isNewStandby = !this.#wasSecond && this.mirror.module.service.view.state === "SECOND";
    return performance.now() >= this.#dueMs || (isNewStandby && Number.isFinite(this.#dueMs));
  }

  /** Claims the jobs when the role changes, even while a check waits for the peer. */
  followRole(): void {
    if (!this.#knowsRole) return;
    const { durable, here, target } = this.mirror.module;
    const isPrimary = durable.primary === durable.nodeId;
    // The pause must begin before a promotion makes the data writable.
    const isInSync = target.state === "SECOND" && target.isReady;
    const isPaused = pausesOwnJobs(isPrimary || here.role === "primary", isInSync);
    if (isPaused !== null) this.jobs.paused.setPaused(isPaused);
    if (isPrimary !== this.#wasPrimary) void this.#claim();
  }

  /** Before its first role, a node may know only the primary of an uninstalled module of this name. */
  get #knowsRole(): boolean {
    const { installed, module } = this.mirror;
    const { jobOrigins, peerMachine } = this.#node.records.read(installed.moduleId);
    const { state } = module.service.view;
    const hasHadRole = jobOrigins !== undefined || peerMachine !== undefined;
    return module.durable.epoch > 0 && (hasHadRole || isServing(state) || state === "SECOND");
  }

  #claim(): Promise<void> {
    const { primary, nodeId } = this.mirror.module.durable;
    this.#wasPrimary = primary === nodeId;
    this.#claiming = this.#claiming.then(async () => {
      this.#jobErrors.own = await this.jobs
        .claim(this.scope, primary === nodeId)
        .catch((error) => [describeError(error)]);
    });
    return this.#claiming;
  }

  /** `exclusively` keeps a change from overlapping with an operator's sync. Never rejects. */
  async check(exclusively: <T>(work: () => Promise<T>) => Promise<T>): Promise<void> {
    const { installed, module, watched } = this.mirror;
    const { moduleId } = installed;
    const { peerId } = watched.peering;
    this.#dueMs = Number.POSITIVE_INFINITY;
    this.#wasSecond = module.service.view.state === "SECOND";
    let costMs = 0;
    try {
      if (isServing(module.service.view.state)) this.difference = null;
      if (!this.#knowsRole) return;
      await this.#claim();
      const offered = await this.#sync.peer.jobs();
      if (await this.jobs.paused.recordPeer(offered)) await this.#claim();
      this.#jobErrors.copied = await this.jobs.copy(peerId, offered, async ({ path, text }) => {
        const replaced = new ReplacedFiles(this.#node.stateDirectory, moduleId);
        await replaced.write(path, text);
        this.#log(
          `undid an edit of ${path}, whose original is on ${peerId}; the edit is in ${replaced.folder}`,
        );
      });
      this.#jobProblems = await this.jobs.problems(peerId);
      if (module.service.view.state === "SECOND") {
        const manifest = await this.#sync.peer.manifest(false);
        await this.#node.records.update(moduleId, {
          trees: manifest.trees,
          jobTerms: manifest.jobTerms,
        });
        await exclusively(async () => {
          if (this.#node.isServing(moduleId)) return;
          const startedMs = performance.now();
          const differences = await this.#sync.compare(manifest);
          costMs = performance.now() - startedMs;
          const followed = await this.#sync.follow(differences);
          for (const text of differenceTexts(followed))
            this.#log(`following ${peerId}, because ${text}`);
          this.difference = differenceProblem(
            differences.filter((one) => !followed.includes(one)),
            { moduleId, peerId },
          );
        });
      }
      this.#errors = 0;
    } catch (error) {
      this.#jobProblems = await this.jobs.problems(peerId);
      if (!(error instanceof PeerUnavailable) && ++this.#errors >= ERRORS_MAX)
        this.difference = newProblem(
          "standbyNotCompared",
          `cannot compare this node with ${peerId}: ${describeError(error)}`,
          { moduleId },
        );
    } finally {
      const pauseMs = this.#knowsRole
        ? Math.max(CHECK_MS, Math.min(costMs / CHECK_SHARE, 8 * CHECK_MS))
        : 0;
      this.#dueMs = performance.now() + pauseMs;
    }
  }
}
