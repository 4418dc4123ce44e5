/**
 * A checker reports up, down or unknown for one resource, such as a port, a process or an address.
 * It never acts and does not know the module's state: `model/checking` decides the consequences.
 *
 * `checker-set.ts` starts the checkers that the module's state needs. Most are polled by
 * `polled-watch.ts`. `proc-checker.ts` watches processes and services, and `custom-checker.ts` runs
 * the module's own programs.
 */

/** `unknown`, as after a cancelled check, is no evidence about the service and changes nothing. */
export type CheckResult = {
  readonly status: "up" | "down" | "unknown";
  readonly detail: string;
  /** With `down`: the application is alive, but loading or overloaded. */
  readonly isBusy?: true;
  /** With `down`: the machine has shut itself down. */
  readonly isPoweredOff?: true;
  /** With `down`: the time since the first of the consecutive failed checks began. */
  readonly failingForMs?: number;
  /** With `up`: the auxiliary units and containers that do not run, each as a sentence. */
  readonly warnings?: readonly string[];
};

/** `check` tests one resource once. It ends soon after `signal` aborts, and never throws. */
export type PolledChecker = {
  readonly intervalMs: number;
  /** Consecutive failures before the resource is reported down. @default 1 */
  readonly failures?: number;
  check(signal: AbortSignal): Promise<CheckResult>;
};

export const up = (detail: string): CheckResult => ({ status: "up", detail });
export const down = (detail: string): CheckResult => ({ status: "down", detail });
export const busy = (detail: string): CheckResult => ({ status: "down", detail, isBusy: true });
export const unknown = (detail: string): CheckResult => ({ status: "unknown", detail });

export interface RunningWatch {
  stop(): void;
}

/** Called with each result of a resource, `class.id`. */
export type Report = (resource: string, result: CheckResult) => void;
