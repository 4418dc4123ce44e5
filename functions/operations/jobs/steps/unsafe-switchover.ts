import type { JobStep } from "#model/contract/jobs/jobs.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { failsDoctor, hasCode, hasTrait } from "#model/problems/problem.ts";
import { problemsOf } from "#model/states/problems.ts";

/**
 * Why a switchover of these steps would lose state or the service; null if none would. A job checks
 * only its plan, because the nodes differ while it changes them in turn. An earlier rehearsal does not
 * count if the steps repeat it, or if the operator has waived it.
 */
export function unsafeSwitchover(
  views: readonly ModuleView[],
  steps: readonly JobStep[],
  isRehearsalWaived = false,
): string | null {
  for (const { id, nodes } of views) {
    if (!steps.some(({ kind, module = id }) => kind === "switch" && module === id)) continue;
    const isRehearsalVoid =
      isRehearsalWaived ||
      steps.some(({ kind, module, isInside }) => kind === "rehearse" && module === id && !isInside);
    const problem = problemsOf(nodes)
      .filter((one) => !(isRehearsalVoid && hasCode("rehearsalFailed")(one)))
      .find((one) => hasTrait("blocksJobSwitchover")(one) && failsDoctor(one));
    if (problem === undefined) continue;
    const cause = `${problem.nodeId}: ${problem.text.slice(0, 600).replace(/\.$/, "")}`;
    return `a switchover of ${id} is not safe. ${cause}. mirrorfarm doctor ${id} has the remedy.`;
  }
  return null;
}
