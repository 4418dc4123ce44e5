/** Keeps the nftables table of wait-rules.ts equal to the latest rules, and renews its wait. */
import { withoutEnded } from "#model/checking/expected-ports.ts";
import { areEqual } from "#model/shared/equal.ts";
import { deleteInetTable } from "./netlink.ts";
import { NftTables } from "./nft-tables.ts";
import { WAIT_LEASE_MS, type WaitRules, waitRulesText, waitTableOf } from "./wait-rules.ts";

const RENEW_MS = WAIT_LEASE_MS / 3;
const RETRY_MS = 60_000;

export class WaitTable {
  readonly #name: string;
  readonly #tables: NftTables;
  readonly #nowMs: () => number;
  readonly #onProblem: (text: string) => void;
  #wanted: WaitRules | null = null;
  /** Null until the first write: a wait that the module's previous version began continues. */
  #written: WaitRules | null = null;
  #rewriteAtMs = Number.POSITIVE_INFINITY;
  #writing: Promise<void> | null = null;
  #error: string | null = null;

  /** `router` is the namespace of a machine's router, for rules that name it too. */
  constructor(
    moduleId: string,
    nowMs: () => number,
    onProblem: (text: string) => void,
    router?: string,
  ) {
    this.#name = waitTableOf(moduleId);
    this.#nowMs = nowMs;
    this.#onProblem = onProblem;
    const rewrite = (): void => {
      this.#rewriteAtMs = 0;
      if (this.#wanted !== null) void this.set(this.#wanted);
    };
    this.#tables = new NftTables(
      this.#name,
      [router === undefined ? "inet" : "netdev"],
      rewrite,
      router,
    );
  }

  /** Call it regularly. Resolves when the rules are loaded, or nft has failed. */
  set(rules: WaitRules): Promise<void> {
    this.#wanted = rules;
    if (this.#writing === null && this.#due !== null) this.#writing = this.#write();
    return this.#writing ?? Promise.resolve();
  }

  /** Stops maintaining the table. The kernel ends its waits. */
  end(): void {
    this.#wanted = null;
    this.#tables.stopWatching();
  }

  async remove(): Promise<void> {
    this.end();
    await this.#tables.remove();
  }

  get exists(): boolean {
    return this.#writing !== null || (this.#written !== null && !this.#isEmpty(this.#written));
  }

  #isEmpty(rules: WaitRules): boolean {
    return waitRulesText(this.#name, rules, 0) === "";
  }

  /** The rules that must be written now. */
  get #due(): WaitRules | null {
    const [wanted, written] = [this.#wanted, this.#written];
    if (wanted === null || this.#nowMs() >= this.#rewriteAtMs) return wanted;
    if (this.#isEmpty(wanted)) return written === null || this.#isEmpty(written) ? null : wanted;
    // The kernel has ended those waits by itself.
    const nowMs = this.#nowMs();
    const [next, loaded] = [wanted, written].map(
      (rules) => rules && { ...rules, expected: withoutEnded(rules.expected, nowMs) },
    );
    return areEqual(next, loaded) ? null : wanted;
  }

  async #write(): Promise<void> {
    for (let rules = this.#due; rules !== null; rules = this.#due) {
      this.#rewriteAtMs = Number.POSITIVE_INFINITY;
      const error = await this.#tables.replace(waitRulesText(this.#name, rules, this.#nowMs()));
      this.#written = rules;
      // A missing or hanging nft must not prolong a pause on the node that serves.
      if (error !== null && this.#wanted?.mode === "refuse" && rules.router === undefined) {
        this.#tables.stopWatching();
        deleteInetTable(this.#name);
      }
      if (rules.mode !== "refuse" || error !== null) {
        const delayMs = rules.mode === "refuse" ? RETRY_MS : RENEW_MS;
        this.#rewriteAtMs = Math.min(this.#rewriteAtMs, this.#nowMs() + delayMs);
      }
      if (error !== null && error !== this.#error)
        this.#onProblem(`new connections are refused during a move or restart: nft: ${error}`);
      this.#error = error;
    }
    this.#writing = null;
  }
}
