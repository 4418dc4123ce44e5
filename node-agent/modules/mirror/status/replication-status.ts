import { whyData } from "#model/contract/status/events.ts";
import type { UnixMs } from "#model/shared/ids.ts";
import type { NodeClock } from "../../../platform/clock.ts";
import type { ModuleEvent } from "../../../platform/reports/module-event.ts";
import type { EngineEvent, ResyncProgress } from "../../../storage/engine-port.ts";
import type { CopyComparisons } from "../data/copy-comparisons.ts";
import type { ReplicationProblems } from "../data/replication-problems.ts";

type ReplicationStatusOptions = {
  readonly clock: NodeClock;
  readonly problems: ReplicationProblems;
  readonly comparisons: CopyComparisons;
  nowUnixMs(): UnixMs;
  emit(event: ModuleEvent): void;
};

/** Tracks the live stream and the running resync from the engine's events, and logs them. */
export class ReplicationStatus {
  resync: ResyncProgress | null = null;
  /** When the live stream began; null while it is down. */
  attachedSinceMs: UnixMs | null = null;
  readonly #options: ReplicationStatusOptions;

  constructor(options: ReplicationStatusOptions) {
    this.#options = options;
  }

  onEngineEvent(event: EngineEvent): void {
    const { clock, problems, comparisons, nowUnixMs, emit } = this.#options;
    if (event.kind === "attached") {
      this.attachedSinceMs = nowUnixMs();
      if (this.resync?.comparison?.kind === "full") comparisons.onFullResync();
      const text = `resync finished: the secondary is in sync${resyncSummary(this.resync)}`;
      const data = resyncData(this.resync);
      this.resync = null;
      emit({ kind: "resyncFinished", severity: "S", text, data });
    }
    if (event.kind === "detached" || event.kind === "peerFault") this.attachedSinceMs = null;
    problems.stall.onEvent(event, clock.bootMs());
    if (event.kind === "resyncProgress") {
      this.resync = event.progress;
      problems.onProgress(event.progress.bytesChecked);
    }
    if (event.kind === "resyncFailed") {
      this.resync = null;
      const data = { topic: "resyncFailed", ...whyData(event.reason) };
      emit({ kind: "decided", severity: "E", text: `resync: ${event.reason}`, data });
    }
    if (event.kind === "writeRefused") {
      const { process, operation } = event;
      const cause = "the replicated directories are read-only on a node that is not primary";
      const text = `write by ${process} refused (${operation}: EROFS): ${cause}`;
      emit({ kind: "decided", severity: "E", text });
    }
  }
}

/** Empty on a secondary: only the primary knows the kind of the resync. */
function resyncSummary(resync: ResyncProgress | null): string {
  if (resync?.comparison == null) return "";
  const { kind, why } = resync.comparison;
  const [checked, sent] = [megabytes(resync.bytesChecked), megabytes(resync.bytesSent)];
  return ` (${kind} resync: ${sent} MB sent, ${checked} MB compared; ${why})`;
}

function resyncData(resync: ResyncProgress | null): Record<string, string | number | boolean> {
  if (resync?.comparison == null) return {};
  const { comparison, bytesSent, bytesChecked } = resync;
  return {
    isFull: comparison.kind === "full",
    bytesSent,
    bytesChecked,
    ...whyData(comparison.why),
  };
}

const megabytes = (bytes: number): string => (bytes / 1e6).toFixed(1);
