/** The commands in a piece of advice that the console can carry out. */
import type { LocatedProblem } from "#model/states/problems.ts";

const COMMANDS = {
  rehearse: /mirrorfarm rehearse /,
  dismiss: /dismiss the error with `?mirrorfarm module start /,
  sync: /mirrorfarm module sync /,
  add: /mirrorfarm module path add /,
  ignore: /mirrorfarm module path ignore /,
  upgrade: /mirrorfarm (?:--cluster \S+ )?upgrade\b/,
} as const;
export type RemedyKind = keyof typeof COMMANDS;

export interface Remedy {
  readonly kind: RemedyKind;
  /** The problem that advises it. */
  readonly problem?: LocatedProblem | undefined;
}

const REMEDY_KINDS = Object.keys(COMMANDS) as readonly RemedyKind[];

export const advisedRemedies = (advice = ""): RemedyKind[] =>
  REMEDY_KINDS.filter((kind) => COMMANDS[kind].test(advice));
