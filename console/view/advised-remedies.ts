/** The commands in a piece of advice that the console can carry out. */
import type { RemedyAction } from "#model/problems/actions.ts";
import type { LocatedProblem } from "#model/states/problems.ts";

export type RemedyKind = Exclude<RemedyAction, "switchBack">;

export interface Remedy {
  readonly kind: RemedyKind;
  /** The problem that advises it. */
  readonly problem?: LocatedProblem | undefined;
}

const KINDS: readonly RemedyKind[] = ["rehearse", "dismiss", "sync", "add", "ignore", "upgrade"];

export const advisedRemedies = (actions: readonly string[] = []): RemedyKind[] =>
  KINDS.filter((kind) => actions.includes(kind));
