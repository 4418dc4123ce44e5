import type { NodeCommandKind } from "#model/contract/agent/commands.ts";
import type { DurableState } from "#model/quorum/durable-state.ts";
import type { PeerState } from "#model/quorum/peer-state.ts";
import type { TraceEvent } from "../trace.ts";
import { type Checker, type ModuleView, type NodeView, Violation } from "./checker.ts";

/**
 * S14: a node that has acknowledged writes alone follows its peer only if an operator gave those
 * writes up, and a forced primary never yields to the history that it replaced. Without a force or
 * a replaced disk, no node waits for that decision.
 */
export class OperatorChoosesHistory implements Checker {
  readonly name = "S14";
  /** Each history's predecessor on the node that began it. */
  readonly #parents = new Map<string | null, string | null>();
  /** Histories that a secondary has joined. */
  readonly #shared = new Set<string | null>();
  /** Per node, the history in which it has acknowledged writes that its peer lacks. */
  readonly #alone = new Map<string, string | null>();
  #wasDiskReplaced = false;

  onEvent(event: TraceEvent, module: ModuleView): void {
    if (event.ev !== "ack") return;
    const { quorum } = module.view(event.node);
    if (quorum?.primary !== event.node || quorum.inSync.length > 1 || quorum.joining !== null)
      return;
    this.#alone.set(event.node, quorum.historyId);
  }

  onDiskReplaced({ id }: NodeView): void {
    this.#alone.delete(id);
    this.#wasDiskReplaced = true;
  }

  onCommand({ id }: NodeView, kind: NodeCommandKind): void {
    if (kind === "full-resync") this.#alone.delete(id);
  }

  onPersist(node: NodeView, previous: DurableState | null, next: DurableState): void {
    const [from, to] = [previous?.historyId ?? null, next.historyId];
    if (to !== null && !this.#parents.has(to)) this.#parents.set(to, from);
    if (next.joining !== null) {
      this.#shared.add(to);
      this.#alone.delete(node.id);
    }
    if (next.primary === node.id && !next.outdated && this.#alone.has(node.id))
      this.#alone.set(node.id, to);
    if (
      node.acceptsCalls &&
      this.#alone.has(node.id) &&
      !this.#shared.has(from) &&
      this.#replaces(from, to)
    ) {
      throw new Violation(
        "S14",
        `${node.id} was forced and serves, but yields to epoch ${next.epoch}`,
      );
    }
    if (next.diverged !== undefined && this.#parents.size < 2 && !this.#wasDiskReplaced) {
      throw new Violation("S14", `${node.id} needs an operator after an ordinary failover`);
    }
  }

  onPublish({ id }: NodeView, { role, historyId }: PeerState): void {
    const own = this.#alone.get(id);
    if (role !== "following" || own === undefined) return;
    this.#alone.delete(id);
    if (this.#replaces(historyId, own)) return;
    // A force on a node that had lost its state names no predecessor.
    const order = [...this.#parents.keys()];
    if (this.#shared.has(own) && order.indexOf(historyId) > order.indexOf(own)) return;
    throw new Violation("S14", `${id} accepts a resync over writes that no operator gave up`);
  }

  #replaces(later: string | null, earlier: string | null): boolean {
    const parent = this.#parents.get(later) ?? null;
    return parent !== null && (parent === earlier || this.#replaces(parent, earlier));
  }
}
