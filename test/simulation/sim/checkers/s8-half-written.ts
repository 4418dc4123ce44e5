import type { DurableState } from "#model/quorum/durable-state.ts";
import type { TraceEvent } from "../trace.ts";
import { type Checker, type ModuleView, type NodeView, Violation } from "./checker.ts";

/**
 * S8: a copy with an unfinished resync is never served as current. A forced copy is exempt until
 * its node becomes outdated again.
 */
export class NoHalfWrittenPrimary implements Checker {
  readonly name = "S8";
  readonly #accepted = new Set<string>();

  onEvent(event: TraceEvent, module: ModuleView): void {
    if (event.ev === "force") this.#accepted.add(event.node);
    if (event.ev !== "writable" || !event.on || this.#accepted.has(event.node)) return;
    if (module.view(event.node).isHalfWritten) {
      throw new Violation(
        "S8",
        `${event.node} serves epoch ${event.epoch} from a half-written copy`,
      );
    }
  }

  onPersist(node: NodeView, previous: DurableState | null, next: DurableState): void {
    if (next.outdated && previous?.outdated !== true) this.#accepted.delete(node.id);
    if (next.forced !== null) this.#accepted.add(node.id);
    const joins = previous?.outdated === true && !next.outdated && next.primary !== node.id;
    if (joins && node.isHalfWritten) {
      throw new Violation("S8", `${node.id} counts as complete while its copy is half-written`);
    }
  }
}
