import type { TraceEvent } from "../trace.ts";
import { type Checker, type ModuleView, Violation } from "./checker.ts";

/**
 * S4: a node that becomes writable holds every acknowledged operation, provided that a member of
 * the in-sync set survived. The oracle waives the operations that no member holds.
 */
export class NothingLost implements Checker {
  readonly name = "S4";
  /** Per node, the peer's operations since its unrecorded force. S14 covers that other history. */
  readonly #sinceForce = new Map<string, Set<number>>();

  onEvent(event: TraceEvent, module: ModuleView): void {
    if (event.ev === "ack") {
      for (const { id, quorum } of module.nodes) {
        if (id === event.node || quorum?.forced == null) continue;
        this.#sinceForce.set(id, (this.#sinceForce.get(id) ?? new Set()).add(event.op));
      }
    }
    if (event.ev !== "writable" || !event.on) return;
    const { tree, quorum } = module.view(event.node);
    const except = quorum?.forced == null ? undefined : this.#sinceForce.get(event.node);
    const missing = module.oracle.missing(tree, event.epoch, except);
    if (missing === null) return;
    const { op, where } = missing;
    const description = `${op.description} (operation ${op.id} of epoch ${op.epoch}): ${where}`;
    throw new Violation("S4", `${event.node} serves epoch ${event.epoch} and lacks ${description}`);
  }
}
