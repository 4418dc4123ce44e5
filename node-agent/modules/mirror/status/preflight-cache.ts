import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import type { UnixMs } from "#model/shared/ids.ts";

type Findings = readonly PreflightFinding[];

const AGE_MS_MAX = 60_000;
/** A failed check is repeated sooner, so that status follows the repair. */
const FAILED_AGE_MS_MAX = 4_000;

/** Repeats the local preflight checks less often than reports are sent. */
export class PreflightCache {
  readonly #nowUnixMs: () => UnixMs;
  readonly #check: () => Findings;
  #findings: Findings | null = null;
  #checkedAtMs = Number.NEGATIVE_INFINITY;

  constructor(nowUnixMs: () => UnixMs, check: () => Findings) {
    this.#nowUnixMs = nowUnixMs;
    this.#check = check;
  }

  /** Returns the previous findings, or null at the first call. Checks again if they are old. */
  get(): Findings | null {
    const [nowMs, findings] = [this.#nowUnixMs(), this.#findings];
    const hasFailed = findings?.some(({ outcome }) => outcome === "red");
    if (Math.abs(nowMs - this.#checkedAtMs) >= (hasFailed ? FAILED_AGE_MS_MAX : AGE_MS_MAX))
      [this.#findings, this.#checkedAtMs] = [this.#check(), nowMs];
    return findings;
  }
}
