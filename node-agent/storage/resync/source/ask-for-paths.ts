import { type DirtyEntry, type DirtySnapshot, NOTHING } from "#model/replication/dirty-set.ts";
import { Stop } from "../abort-run.ts";
import type { SourceMessage } from "../wire.ts";
import type { Outbox } from "./outbox.ts";

type PathsRequest =
  "recordAsked" | "findingsAsked" | "remainingAsked" | "droppedAsked" | SourceMessage;

/** Repeats a request until the target has sent the last part of its list of paths. */
export function requestPaths(
  outbox: Outbox,
  request: PathsRequest,
): { point: string; why: string; paths: DirtySnapshot } {
  const entries: DirtyEntry[] = [];
  for (;;) {
    const part = outbox.roundTrip(typeof request === "string" ? { kind: request } : request);
    if (part.kind !== "record") throw new Stop({ kind: "malformed", detail: "no change log" });
    entries.push(...part.changes);
    const { point, why, everything, isLast } = part;
    if (isLast) return { point, why, paths: { ...NOTHING, everything, entries } };
  }
}
