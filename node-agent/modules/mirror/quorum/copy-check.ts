import {
  CHECKING,
  type CopyCheckResult,
  checkResultOf,
  EDITED,
  mountFailed,
  USABLE,
} from "#model/directories/check-result.ts";
import type { Finding } from "#model/directories/identity.ts";
import { isMachine } from "#model/machine/machine-status.ts";
import type { MirrorConfig } from "#model/module/config.ts";
import { type CopyEvidence, copyEvidence, MACHINE_SYNC } from "#model/quorum/copy-evidence.ts";
import type { CopyStatus } from "#model/quorum/copy-status.ts";
import type { PeerState } from "#model/quorum/peer-state.ts";
import type { NodeConfig, NodeEvent } from "#model/quorum/types.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { NodeClock } from "../../../platform/clock.ts";
import type { EmitEvent, ModuleEvent } from "../../../platform/reports/module-event.ts";
import type { ProblemList } from "../../../platform/reports/problem-list.ts";
import type { DataPlane, DataPlaneEvent } from "../data/data-plane.ts";

type CopyCheckOptions = {
  readonly quorum: NodeConfig;
  readonly clock: NodeClock;
  readonly data: DataPlane;
  readonly problems: ProblemList;
  readonly log: EmitEvent;
  readonly config: Pick<MirrorConfig, "rfs" | "user">;
  emit(event: ModuleEvent): void;
  checkDirectories(): Promise<readonly Finding[]>;
  adoptDirectories(): Promise<void>;
  inspectData(): PeerState["data"];
  /** The module is started and idle in WAIT, so `prestart` has ended. */
  isWaiting(): boolean;
  isFirstStart(): boolean;
  lastPrimary(): string | null;
  post(event: NodeEvent): void;
};

const POLL_MS = 1_000;
const RETRY_MS_MAX = 15_000;

/**
 * Validates this node's copy for the quorum protocol: after `prestart` it checks the identity of
 * the directories and then mounts them, which detects changes made while they were unmounted.
 *
 * Directories that are new or wrong stay unmounted until the node gets a role, and are checked
 * again every second, so that an operator can fill them or mount the right disk.
 */
export class CopyCheck {
  readonly #options: CopyCheckOptions;
  #result = CHECKING;
  #isRunning = false;
  #recordingIdentities: Promise<void> = Promise.resolve();
  /** Incremented at each stop, which invalidates the check in progress. */
  #generation = 0;
  #dueMs = 0;
  #mountFailures = 0;
  #isConfirmed = false;
  #hasServedOrReplicated = false;
  #findings: readonly Finding[] | null = null;

  constructor(options: CopyCheckOptions) {
    this.#options = options;
  }

  get status(): CopyStatus | null {
    return this.#result.status;
  }

  /** The findings of the last check; null once the copy has served or replicated since. */
  get findings(): readonly Finding[] | null {
    return this.#findings;
  }

  /** The inputs for estimating the data loss of a failover. */
  get lossFacts(): { readonly copy: CopyEvidence; readonly sync: string } {
    const { config } = this.#options;
    return {
      copy: copyEvidence(this.status, this.#hasServedOrReplicated),
      sync: isMachine(config) ? MACHINE_SYNC : (config.rfs?.sync ?? "write"),
    };
  }

  /** The change record does not describe these directories: a resync must compare everything. */
  get isForeign(): boolean {
    // One added directory among known ones is handled by the check for changes while unmounted.
    const { status } = this;
    return status?.kind === "replaced" || (status?.kind === "added" && status.areAllNew);
  }

  /** `isMounted`: the directories stayed mounted while the agent was restarted. */
  begin(isMounted: boolean): void {
    this.#hasServedOrReplicated ||= isMounted;
    if (isMounted) this.#result = USABLE;
    else this.#recordingIdentities = this.#options.adoptDirectories();
  }

  /** An operator allows a resync into directories on an unexpected disk. */
  confirm(): void {
    this.#isConfirmed = true;
  }

  poll(): void {
    const { clock, data, isWaiting } = this.#options;
    if (this.#isRunning || !data.isClosed || !isWaiting() || clock.bootMs() < this.#dueMs) return;
    this.#isRunning = true;
    this.#dueMs = clock.bootMs() + POLL_MS;
    void this.#check().finally(() => {
      this.#isRunning = false;
    });
  }

  onData(event: DataPlaneEvent): void {
    if (event.kind === "serving") {
      this.#options.emit({
        kind: "copyPromoted",
        severity: "I",
        text: `serving this node's copy in epoch ${event.epoch}`,
        data: { epoch: event.epoch, ...this.lossFacts },
      });
    }
    if (event.kind === "openFailed") {
      this.#mountFailures += 1;
      const delayMs = Math.min(RETRY_MS_MAX, POLL_MS * 2 ** this.#mountFailures);
      this.#dueMs = this.#options.clock.bootMs() + delayMs;
      this.#publish(mountFailed(event.cause));
    } else if (event.kind === "serving" || event.kind === "attachedAsSecondary") {
      this.#isConfirmed = false;
      this.#hasServedOrReplicated = true;
      this.#findings = null;
      this.#mountFailures = 0;
      if (this.status !== null) this.#publish(USABLE);
    } else if (event.kind === "closed") {
      this.#generation += 1;
      this.begin(false);
      this.#dueMs = 0;
      this.#mountFailures = 0;
      this.#publish(CHECKING);
    }
  }

  async #check(): Promise<void> {
    const { data, inspectData, isWaiting, isFirstStart } = this.#options;
    const generation = this.#generation;
    const result = await this.#checkIdentity();
    if (generation !== this.#generation || !data.isClosed || !isWaiting()) return;
    const kind = result.status?.kind;
    if (kind === "unusable" || kind === "unconfirmed") return this.#publish(result);
    const content = inspectData();
    const isKnown = result.status === null && !isFirstStart();
    // After a failed mount only a successful one makes the node eligible for a role again.
    if (!isKnown && this.#mountFailures === 0) return this.#publish(result, content);
    if (this.#mountFailures === 0) this.#publish(CHECKING);
    const opened = await data.open();
    if (generation !== this.#generation || opened === null) return;
    this.#publish(isKnown && opened === "changed" ? EDITED : result, content);
  }

  async #checkIdentity(): Promise<CopyCheckResult> {
    const { checkDirectories, quorum, lastPrimary } = this.#options;
    try {
      await this.#recordingIdentities;
      this.#findings = await checkDirectories();
      const { moduleId, self, peers } = quorum;
      const names = { moduleId, nodeId: self, peerId: peers[0], primaryId: lastPrimary() ?? self };
      return checkResultOf(this.#findings, this.#isConfirmed, names);
    } catch (error) {
      return mountFailed(`cannot mount the replicated directories: ${describeError(error)}`);
    }
  }

  #publish(result: CopyCheckResult, data?: PeerState["data"]): void {
    const { problems, log, post } = this.#options;
    const { status, problem } = result;
    const previous = this.#result.problem;
    this.#result = result;
    if (previous !== null && previous.code !== problem?.code) problems.clear(previous.code);
    if (problem !== null && problems.set(problem)) {
      log("decided", problem.impact === "service" ? "C" : "S", problem.text);
    }
    const loneCopy = this.#findings?.find((finding) => finding.loneCopy)?.loneCopy ?? null;
    post({ kind: "copyChecked", status, data, loneCopy });
  }
}
