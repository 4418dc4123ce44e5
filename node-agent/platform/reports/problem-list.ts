import { type NodeProblem, PROBLEMS_MAX } from "#model/contract/status/problems.ts";
import type { Problem, ProblemCode } from "#model/problems/problem.ts";
import { areEqual } from "#model/shared/equal.ts";
import { truncate } from "#model/shared/truncate.ts";
import { sentence } from "./sentence.ts";

const keyOf = (code: string, scope = ""): string => `${scope}/${code}`;

/** The current problems of a module or a node, one per code. Whoever sets a problem clears it. */
export class ProblemList {
  readonly #problems = new Map<string, Problem>();
  readonly #onChanged: () => void;

  constructor(onChanged: () => void) {
    this.#onChanged = onChanged;
  }

  /** Returns true if the problem is new or has changed, so that the caller can log it once. */
  set(problem: Problem): boolean {
    const key = keyOf(problem.code, problem.moduleId ?? problem.peer);
    if (areEqual(this.#problems.get(key), problem)) return false;
    this.#problems.set(key, problem);
    this.#onChanged();
    return true;
  }

  /** `scope`: the module or peer that the problem names. */
  clear(code: ProblemCode, scope?: string): void {
    if (this.#problems.delete(keyOf(code, scope))) this.#onChanged();
  }

  get all(): readonly Problem[] {
    return [...this.#problems.values()];
  }
}

const REMEDY_LENGTH_MAX = 1000;

/** Truncates problems to the limits of a report, which the control plane would otherwise reject. */
export function reportedProblems(problems: readonly NodeProblem[]): NodeProblem[] {
  return problems.slice(0, PROBLEMS_MAX).map((problem) => ({
    ...problem,
    text: sentence(problem.text),
    ...(problem.remedy === undefined
      ? {}
      : { remedy: truncate(problem.remedy, REMEDY_LENGTH_MAX) }),
  }));
}
