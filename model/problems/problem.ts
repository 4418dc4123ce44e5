/** Builds a problem from the table, and classifies a reported one, whose code may be unknown. */
import type { NodeProblem } from "../contract/status/problems.ts";
import { ACTIONS } from "./actions.ts";
import { PROBLEMS, type Row, type Trait } from "./table.ts";

type Key = keyof typeof PROBLEMS;
export type ProblemCode = Exclude<Key, `${string}:${string}`>;
export type Problem = NodeProblem & { readonly code: ProblemCode };
/** The values of most commands. */
export type ModuleAndNode = { readonly moduleId: string; readonly nodeId: string };

type NamesIn<Text> = Text extends `${string}{${infer Name}}${infer Rest}`
  ? Name | NamesIn<Rest>
  : never;
/** The argument with the values that a row's remedy names, if it names any. */
export type Values<R extends Row, Name extends string = NamesIn<R["remedy"]>> = [Name] extends [
  never,
]
  ? []
  : [Record<Name, string | number>];

export const codeOf = (key: string): string => key.replace(/:.*/, "");
export const remedyOf = ({ remedy }: Row, values: Record<string, unknown>): string =>
  remedy.replace(/\{(\w+)\}/g, (_, name) => String(values[name]));

/** `text` is the cause. */
export function newProblem<K extends Key>(
  key: K,
  text: string,
  ...values: Values<(typeof PROBLEMS)[K]>
): Problem;
export function newProblem(key: Key, text: string, values: Record<string, unknown> = {}): Problem {
  const code = codeOf(key) as ProblemCode;
  const remedy = remedyOf(PROBLEMS[key], values);
  const actions = ACTIONS[key];
  return {
    code,
    impact: PROBLEMS[key].impact,
    // For a control plane that does not know the code.
    ...(hasTrait("failsDoctor")({ code }) ? { failsDoctor: true } : {}),
    text,
    ...(remedy === "" ? {} : { remedy }),
    ...(actions && { actions: [...actions] }),
    ...(PROBLEMS[key].choosesCopy && { choosesCopy: true }),
  };
}

type Test = (problem: Pick<NodeProblem, "code">) => boolean;

export const hasCode =
  (code: ProblemCode): Test =>
  (problem) =>
    problem.code === code;

export function hasTrait(trait: Trait): Test {
  const rows: Record<string, { readonly traits?: readonly Trait[] }> = PROBLEMS;
  return ({ code }) => rows[code]?.traits?.includes(trait) === true;
}

export const rulesOutProtected = (problem: Pick<NodeProblem, "code" | "impact">): boolean =>
  problem.impact !== "none" || hasTrait("rulesOutProtected")(problem);

export const failsDoctor = (problem: NodeProblem): boolean =>
  problem.impact !== "none" || problem.failsDoctor === true || hasTrait("failsDoctor")(problem);
