import type { ModuleEvent } from "../../platform/reports/module-event.ts";

/** A request from the `safekit` command (command/safekit) to the agent. */
export type VerbRequest = {
  readonly verb: Verb;
  readonly moduleId: string;
  /** `-i`: the caller's name. With it the action is automatic and counts towards maxloop. */
  readonly identity: string | null;
  /** The arguments after the verb, such as a message or `enable CLASS`. */
  readonly words: readonly string[];
  /** `-r` and `-v` of `get` and `set`. */
  readonly resource: string | null;
  readonly value: string | null;
  /** The module script that the caller descends from. */
  readonly script?: string | undefined;
};

export type VerbResult = {
  readonly exitCode: number;
  readonly output: string;
  readonly error: string;
};

export const VERBS = [
  "printi",
  "printe",
  "stop",
  "stopstart",
  "restart",
  "wait",
  "swap",
  "set",
  "get",
  "state",
  "incloop",
  "resetloop",
  "checkloop",
  "errd",
  "printw",
  "checker",
  "boot",
  "traffic",
  "start",
  "prim",
  "second",
  "config",
  "deconfig",
  "confcheck",
  "update",
  "output",
] as const;
type Verb = (typeof VERBS)[number];

/** The route on the agent's socket that accepts verbs by `POST`. */
export const verbPath = (moduleId: string): string =>
  `/v1/local/modules/${encodeURIComponent(moduleId)}/verbs`;

export const answer = (exitCode: number, output = ""): VerbResult => ({
  exitCode,
  output,
  error: "",
});
export const failure = (reason: string): VerbResult => ({
  exitCode: 1,
  output: "",
  error: `safekit: ${reason}\n`,
});

export const logEvent = (text: string, isImportant: boolean): ModuleEvent => ({
  kind: "scriptSaid",
  severity: isImportant ? "E" : "I",
  text,
});
