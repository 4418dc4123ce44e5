const totalMs = ({ user, system }: NodeJS.CpuUsage): number => (user + system) / 1000;
export const threadCpuMs = (): number => totalMs(process.threadCpuUsage());
/** Includes the thread pool, but also whatever else the agent does meanwhile. */
export const processCpuMs = (): number => totalMs(process.cpuUsage());

/** A token bucket of CPU time. Work may overdraw it, and then waits until the debt is repaid. */
export class CpuBudget {
  readonly #share: number;
  readonly #burstMs: number;
  #balanceMs: number;
  #refilledAtMs: number | null = null;

  /** `share` is a fraction of one core. */
  constructor(share: number, burstMs: number) {
    this.#share = share;
    this.#burstMs = burstMs;
    this.#balanceMs = burstMs;
  }

  balanceMs(nowMs: number): number {
    const earnedMs = (nowMs - (this.#refilledAtMs ?? nowMs)) * this.#share;
    this.#refilledAtMs = nowMs;
    this.#balanceMs = Math.min(this.#burstMs, this.#balanceMs + earnedMs);
    return this.#balanceMs;
  }

  refill(): void {
    this.#balanceMs = this.#burstMs;
  }

  /** The debt is limited, because work that has waited for hours is charged with the agent's time. */
  spend(cpuMs: number): void {
    this.#balanceMs = Math.max(-this.#burstMs, this.#balanceMs - cpuMs);
  }
}
