import { type DurableState, type StandingVote, WITNESS } from "#model/quorum/durable-state.ts";
import type { WitnessRecord } from "#model/quorum/record.ts";
import type { SimModule } from "./sim-module.ts";

export type MajorityDecision = {
  readonly epoch: number;
  readonly primary: string | null;
  readonly inSync: readonly string[];
};

/** The peer's standing vote. The witness's vote is read from the witness's record instead. */
const peerVote = (durable: DurableState | null): StandingVote | undefined =>
  durable?.standingVotes.find(({ from }) => from !== WITNESS && from !== "person");

/**
 * Observes what a majority has committed for one module. A decision comes from the witness's
 * record, from both nodes together, or from a primary with its secondary's standing vote.
 */
export class Majority {
  readonly #module: SimModule;
  last: MajorityDecision = { epoch: 0, primary: null, inSync: [] };
  /** Epoch of the latest forced primary. Writes acknowledged in earlier epochs may be lost. */
  forcedEpoch = 0;
  readonly #pairEpochs = new Set<number>();
  /** "NODE EPOCH" of each primary that a documented limit exempts from the checkers. */
  readonly #exemptions = new Set<string>();
  #historyId: string | null = null;

  constructor(module: SimModule) {
    this.#module = module;
  }

  onPersist(nodeId: string, previous: DurableState | null, next: DurableState): void {
    const { world } = this.#module;
    if (next.primary === null) return;
    if (next.forced !== null && previous?.forced?.epoch !== next.forced.epoch) {
      // Until the witness records this force, it may give the same epoch to the peer.
      this.exempt(nodeId, next.epoch);
      this.#module.waiveMissingWrites(nodeId, "all", "forced without the witness");
    }
    const isPairEpoch = next.pairDecision !== null && next.pairDecision.terms.epoch === next.epoch;
    const isNewPairEpoch = isPairEpoch && !this.#pairEpochs.has(next.epoch);
    if (isNewPairEpoch) this.#pairEpochs.add(next.epoch);
    if (isNewPairEpoch) this.checkRestores(next.primary, next.epoch, true);
    if (isPairEpoch && next.epoch > this.last.epoch) {
      const { primary, inSync, epoch } = next.pairDecision?.terms ?? next;
      world.markCovered("decided by the pair");
      const elected = next.primary === nodeId ? previous : this.#module.view(next.primary).quorum;
      if (elected?.forced != null) this.#commitForce(next.primary, epoch);
      // The pair may undo a force whose reply was lost. `onRecord` must not count that as a force.
      this.#historyId = next.historyId;
      if ((this.#module.record?.epoch ?? 0) < epoch)
        world.markCovered("the pair's epoch above W's");
      this.#commit(epoch, primary ?? next.primary, inSync);
    }
    const standingVote = peerVote(next);
    if (standingVote !== undefined && peerVote(previous)?.epoch !== standingVote.epoch) {
      world.markCovered("standing vote");
      if (standingVote.epoch === this.last.epoch) {
        this.#commit(standingVote.epoch, next.primary, [next.primary]);
      }
    }
    if (previous?.isUnclean === true && !next.isUnclean && next.primary === nodeId) {
      this.#module.waiveMissingWrites(nodeId, "cached", "started from its on-disk data");
    }
  }

  onRecord(previous: WitnessRecord | null, next: WitnessRecord): void {
    if (next.primary === null || next.isRecovering || next.epoch < this.last.epoch) return;
    const isForced = this.#historyId !== null && next.historyId !== this.#historyId;
    this.#historyId = next.historyId;
    if (isForced) {
      if (this.#module.view(next.primary).quorum?.forced?.historyId === next.historyId) {
        this.#exemptions.delete(`${next.primary} ${next.epoch}`);
      }
      const { primary, epoch } = this.last;
      // A witness that has lost its store knows only the epochs that were reported to it since.
      const knownEpochs = [
        previous?.epoch ?? 0,
        ...(previous?.reports ?? []).map(({ disk }) => disk.epoch),
      ];
      const isReused = epoch === next.epoch && primary !== null && primary !== next.primary;
      if (isReused && Math.max(...knownEpochs) < epoch) this.exempt(primary, epoch);
      this.#commitForce(next.primary, next.epoch);
    }
    if (!isForced && next.epoch > this.last.epoch)
      this.checkRestores(next.primary, next.epoch, false);
    this.#commit(next.epoch, next.primary, next.inSync);
  }

  /** Informs the checkers if this primary falls under a documented limit (restores.ts). */
  checkRestores(primary: string, epoch: number, isElectedByPair: boolean): void {
    const module = this.#module;
    if (!module.restores.isUndetectable(module.replica(primary), isElectedByPair)) return;
    module.world.markCovered("an undetectable restore");
    module.emit({ ev: "undetectable", node: primary, epoch });
    module.waiveMissingWrites(primary, "all", "serves after an undetectable restore");
    // The restored node has lost its standing vote, on which the old primary keeps serving.
    const { peer } = module.replica(primary);
    for (const vote of peer.quorum?.standingVotes ?? []) {
      if (!isElectedByPair && vote.from !== WITNESS && vote.epoch < epoch)
        this.exempt(peer.id, vote.epoch);
    }
    // The snapshot resumes the recorded epoch. Only the unreachable peer remembers the pair's later one.
    const isSuperseded = epoch < this.last.epoch && this.#pairEpochs.has(this.last.epoch);
    if (!isElectedByPair && isSuperseded && epoch === module.record?.epoch)
      this.exempt(primary, epoch);
    // Only the witness has recorded this epoch, and it deposes the pair's primary when it returns.
    if (isElectedByPair && epoch <= (module.record?.epoch ?? 0)) this.exempt(primary, epoch);
  }

  isExempt(nodeId: string, epoch: number): boolean {
    return this.#exemptions.has(`${nodeId} ${epoch}`);
  }

  exempt(nodeId: string, epoch: number): void {
    this.#exemptions.add(`${nodeId} ${epoch}`);
  }

  #commitForce(node: string, epoch: number): void {
    this.#module.emit({ ev: "force", node, epoch });
    this.#module.world.markCovered("forced start");
    this.forcedEpoch = epoch;
    this.#module.waiveMissingWrites(node, "all", "forced");
  }

  #commit(epoch: number, primary: string, inSync: readonly string[]): void {
    const { last } = this;
    const { world } = this.#module;
    const isNew = epoch > last.epoch;
    if (isNew) this.#markTakeoverCovered(last.primary, primary);
    if (isNew) this.#module.emit({ ev: "grant", node: primary, epoch });
    const isSame = !isNew && last.inSync.join() === inSync.join();
    this.last = { epoch, primary, inSync: [...inSync] };
    if (inSync.length === 2) world.onBothInSync();
    if (!isSame) this.#module.emit({ ev: "insync", epoch, set: inSync });
    if (epoch >= 10) world.markCovered("epoch >= 10");
    world.markCovered(`in-sync set of ${inSync.length}`);
    if (isNew) world.markCovered(`${primary} took over`);
  }

  #markTakeoverCovered(from: string | null, to: string): void {
    const old = from === null || from === to ? null : this.#module.view(from).quorum;
    if (old === null) return;
    const { world } = this.#module;
    if (old.joining !== null) world.markCovered("an unanswered grow at a failover");
    if (old.standingVotes.length > 0) world.markCovered("a standing vote at a failover");
    if (old.released !== null) world.markCovered("a release taken up");
  }
}
