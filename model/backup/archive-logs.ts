/**
 * Joins the logs of continuous backups into restorable windows. A *log* is the operations of one
 * primary, and a *base* is a backup of the state at which one log starts.
 */
import * as z from "zod/mini";

const Count = z.int().check(z.minimum(0));
/** `NAME.NUMBER`: a replication stream and a position in it, or a name that both logs share. */
const Link = z.string().check(z.regex(/^[0-9a-f]{1,64}\.\d{1,15}$/));

export const LogSummary = z.object({
  id: z.string().check(z.regex(/^[0-9a-f]{16}$/)),
  segments: Count,
  fromMs: Count,
  /** The log has every operation up to this time, by the primary's clock. */
  toMs: Count,
  plainBytes: Count,
  storedBytes: Count,
  /** The last operation of the previous log that its first state includes. */
  follows: z.optional(Link),
  /** Its last change. Absent while the log grows, and if operations were lost. */
  end: z.optional(Link),
});
export type LogSummary = z.infer<typeof LogSummary>;

/** With a larger step back between two nodes' clocks, one time would name two states. */
const OVERLAP_MS_MAX = 1_000;
const MIB = 1024 * 1024;

const nameOf = (link = ""): string => link.split(".")[0] ?? "";
const numberOf = (link = ""): number => Number(link.split(".")[1]);

/** A promoted secondary continues a log only if it had applied the last change of that log. */
export const continues = (
  log: Pick<LogSummary, "follows" | "fromMs">,
  previous: LogSummary,
): boolean =>
  nameOf(log.follows) === nameOf(previous.end) &&
  numberOf(log.follows) >= numberOf(previous.end) &&
  log.fromMs >= previous.toMs - OVERLAP_MS_MAX;

export class Logs<T extends LogSummary & { readonly isDamaged?: boolean }> {
  /** The longest upload of each log. */
  readonly all: readonly T[];
  /** The uploads that a longer one contains. */
  readonly superseded: readonly T[];
  readonly #byId = new Map<string, T>();
  readonly #windowEnds = new Map<T, number>();
  readonly #byPredecessor: ReadonlyMap<string, T>;

  constructor(uploads: readonly T[]) {
    for (const log of uploads.toSorted((a, b) => a.segments - b.segments))
      this.#byId.set(log.id, log);
    this.all = [...this.#byId.values()];
    this.superseded = uploads.filter((log) => this.#byId.get(log.id) !== log);
    this.#byPredecessor = new Map(this.all.map((log) => [nameOf(log.follows), log]));
  }

  /** The log `id` and its successors, up to the first gap. */
  chainFrom(id: string | undefined, isLast: (log: T) => boolean = () => false): T[] {
    const chain = new Set<T>();
    for (let log = this.#byId.get(id ?? ""); log !== undefined && !chain.has(log);) {
      chain.add(log);
      if (isLast(log)) break;
      const next = this.#byPredecessor.get(nameOf(log.end));
      log = next !== undefined && continues(next, log) ? next : undefined;
    }
    return [...chain];
  }

  /** The times that the base of log `id` can be restored to. They end before a damaged log. */
  windowOf(id: string | undefined): { fromMs: number; toMs: number } | undefined {
    const isLast = (log: T): boolean => log.isDamaged === true || this.#windowEnds.has(log);
    const chain = this.chainFrom(id, isLast).filter(({ isDamaged }) => !isDamaged);
    const [first, last] = [chain[0], chain.at(-1)];
    if (first === undefined || last === undefined) return undefined;
    const toMs = this.#windowEnds.get(last) ?? last.toMs;
    for (const log of chain) this.#windowEnds.set(log, toMs);
    return { fromMs: first.fromMs, toMs };
  }

  /** The logs that lead from the base of log `id` to `atMs`. Null if they do not reach it. */
  pathTo(id: string | undefined, atMs: number): T[] | null {
    const chain = this.chainFrom(id);
    const last = chain.findIndex(({ toMs }) => toMs >= atMs);
    return last < 0 || atMs < (chain[0]?.fromMs ?? 0) ? null : chain.slice(0, last + 1);
  }

  /**
   * The logs that none of the `kept` backups needs. A log within their time stays even without a
   * base, because another node may still upload its predecessor.
   */
  expired(kept: readonly { readonly log?: string | undefined; readonly atMs: number }[]): T[] {
    if (kept.length === 0) return [];
    const needed = new Set<T>();
    for (const base of kept)
      for (const log of this.chainFrom(base.log, (one) => needed.has(one))) needed.add(log);
    const oldestMs = kept.reduce((oldest, { atMs }) => Math.min(oldest, atMs), Infinity);
    return this.all.filter((log) => !needed.has(log) && log.toMs < oldestMs);
  }
}

/**
 * Whether a restore would spend too long on these logs, or need too much space for them. Applying
 * a byte is several times faster than restoring one from a base.
 */
export function isReplayTooLong(chain: readonly LogSummary[], baseBytes: number): boolean {
  const sum = (field: "plainBytes" | "storedBytes"): number =>
    chain.reduce((bytes, log) => bytes + log[field], 0);
  return (
    sum("plainBytes") > Math.max(4096 * MIB, 4 * baseBytes) ||
    sum("storedBytes") > Math.max(512 * MIB, baseBytes / 4)
  );
}
