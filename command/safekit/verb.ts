import type { Invocation } from "./invocation.ts";

/** Defines one `safekit` command for the parser, the help and the compatibility page. */
export type Verb = {
  /** One or two words. */
  readonly name: string;
  readonly usage?: string;
  /** Matches the words after the name, joined by spaces. @default no words */
  readonly words?: RegExp;
  /** Options besides `-m` and `-i`; one that takes a value ends in a colon. */
  readonly options?: readonly string[];
  /** `text` treats unknown options as plain arguments. `raw` treats all options so. */
  readonly parsing?: "text" | "raw";
  /** How it differs from SafeKit's. */
  readonly differs?: string;
  run(call: Invocation): number | Promise<number>;
  /** Runs it on another node, for `-H`. */
  remote?(call: Invocation, host: string): Promise<number>;
  /** Replaces the calls per node for `-H "*"`. */
  everywhere?(call: Invocation): Promise<number>;
};

export const ANY_WORDS = /^/;
export const SOME_WORDS = /./;
