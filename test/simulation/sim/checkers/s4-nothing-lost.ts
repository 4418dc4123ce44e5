import type { TraceEvent } from "../trace.ts";
import { type Checker, type ModuleView, Violation } from "./checker.ts";

/**
 * S4: a node that becomes writable holds every acknowledged operation, provided that a member of
 * the in-sync set survived. The oracle waives the operations that no member holds.
 */
export class NothingLost implements Checker {
  readonly name = "S4";

  onEvent(event: TraceEvent, module: ModuleView): void {
    if (event.ev !== "writable" || !event.on) return;
    // The old primary may acknowledge writes until the force is recorded. S14 covers both histories.
    if (module.view(event.node).quorum?.forced != null) return;
    const missing = module.oracle.missing(module.view(event.node).tree, event.epoch);
    if (missing === null) return;
    const { op, where } = missing;
    const description = `${op.description} (operation ${op.id} of epoch ${op.epoch}): ${where}`;
    throw new Violation("S4", `${event.node} serves epoch ${event.epoch} and lacks ${description}`);
  }
}
