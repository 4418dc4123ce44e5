import { newProblem } from "#model/problems/problem.ts";
import type { ProblemList } from "../platform/reports/problem-list.ts";

const CODE = "regionUnreachable";

/** Shows that the witness has lost its redundancy, which no failed vote would reveal. */
export const reportUnreachableRegion =
  (problems: ProblemList, log: (text: string) => void) =>
  (url: string | null): void => {
    if (url === null) {
      problems.clear(CODE);
      return;
    }
    const text = `the control plane at ${url} is unreachable: votes depend on its other Region`;
    if (problems.set(newProblem(CODE, text))) log(`E ${text}`);
  };
