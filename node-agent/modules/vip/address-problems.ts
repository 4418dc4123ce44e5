import type { NodeProblem } from "#model/contract/status/problems.ts";
import { newProblem } from "#model/problems/problem.ts";

export class AddressProblems {
  readonly #errors = new Map<string, string | null>();
  readonly #duplicates = new Map<string, string | null>();
  readonly #gateError: () => string | null;

  constructor(gateError: () => string | null) {
    this.#gateError = gateError;
  }

  /** The result of adding an address to its interface; null for success. */
  setError(address: string, error: string | null): void {
    this.#errors.set(address, error);
  }

  /** Null: no other machine answers for the address any more. */
  setDuplicate(address: string, alarm: string | null): void {
    this.#duplicates.set(address, alarm);
  }

  clear(): void {
    this.#errors.clear();
    this.#duplicates.clear();
  }

  get all(): NodeProblem[] {
    const problems: NodeProblem[] = [];
    const errors = joined(this.#errors);
    if (errors !== "") {
      problems.push(newProblem("addressFailed", `cannot add the virtual IP: ${errors}`));
    }
    const duplicates = joined(this.#duplicates);
    if (duplicates !== "") {
      problems.push(newProblem("duplicateAddress", `duplicate IP address: ${duplicates}`));
    }
    const gateError = this.#gateError();
    if (gateError !== null) problems.push(newProblem("portRulesFailed", gateError));
    return problems;
  }
}

const joined = (texts: ReadonlyMap<string, string | null>): string =>
  [...texts.values()].filter((text) => text !== null).join("; ");
