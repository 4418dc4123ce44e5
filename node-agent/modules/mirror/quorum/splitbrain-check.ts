import type { SplitbrainCheck } from "#model/module/config.ts";
import { newProblem } from "#model/problems/problem.ts";
import type { BootMs } from "#model/shared/ids.ts";
import type { ProblemList } from "../../../platform/reports/problem-list.ts";
import { type CheckResult, down, up } from "../../checkers/checker.ts";

const PROBLEM = "splitbrainUnreachable";
const URGENT_INTERVAL_MS = 500;
/** Routine checks find a wrong address before it blocks a failover. */
const ROUTINE_INTERVAL_MS = 10_000;

type Ports = {
  readonly problems: Pick<ProblemList, "set" | "clear">;
  ping(address: string): Promise<CheckResult>;
  setResource(name: string, result: CheckResult): void;
  onPingReply(sentAtMs: BootMs): void;
};

/** Pings the hosts of `<splitbrain>`. The quorum protocol decides what an answer permits. */
export class SplitbrainWatch {
  readonly #check: Pick<SplitbrainCheck, "ident" | "witnesses">;
  readonly #ports: Ports;
  #sentAtMs = Number.NEGATIVE_INFINITY;
  #isRunning = false;
  #failures = 0;

  constructor(check: Pick<SplitbrainCheck, "ident" | "witnesses">, ports: Ports) {
    this.#check = check;
    this.#ports = ports;
  }

  /** `isUrgent`: a takeover may be waiting for the answer. */
  async poll(nowMs: BootMs, isUrgent: boolean): Promise<void> {
    const intervalMs = isUrgent || this.#failures === 1 ? URGENT_INTERVAL_MS : ROUTINE_INTERVAL_MS;
    if (this.#isRunning || nowMs - this.#sentAtMs < intervalMs) return;
    this.#isRunning = true;
    this.#sentAtMs = nowMs;
    const { witnesses, ident } = this.#check;
    const { ping, onPingReply, problems, setResource } = this.#ports;
    const errors = await Promise.all(
      witnesses.map(async (address) => {
        const { status, detail } = await ping(address);
        if (status !== "up") return `${address}: ${detail}`;
        onPingReply(nowMs);
        return null;
      }),
    );
    this.#isRunning = false;
    this.#failures = errors.includes(null) ? 0 : this.#failures + 1;
    // One lost packet is not reported.
    if (this.#failures === 1) return;
    setResource(
      `splitbrain.${ident}`,
      this.#failures === 0 ? up("answered") : down("no host answers"),
    );
    if (this.#failures === 0) return problems.clear(PROBLEM);
    const text = `no <splitbrain> host answers, so this node would not take over (${errors.join(", ")})`;
    problems.set(newProblem(PROBLEM, text));
  }
}
