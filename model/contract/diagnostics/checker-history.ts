import * as z from "zod/mini";
import { Count, ExactText, NodeName, Sentence, UnixMs, Word } from "../common.ts";

export const RuleView = z.object({
  name: z.string(),
  /** Such as `tcp.db is down`. */
  condition: z.string(),
  /** As the module names it, such as `stopstart`. */
  action: z.string(),
  effect: z.string(),
  /** How long the condition must hold first. */
  delayMs: Count,
  /** The resources in the condition; `class.?` and `class.*` stand for a whole class. */
  resources: z.array(z.string()),
});
export type RuleView = z.infer<typeof RuleView>;

/** A new result of a checker, or an action that a rule took or that maintenance suppressed. */
export const CheckerChange = z.object({
  seq: Count,
  atMs: UnixMs,
  nodeId: z.nullable(NodeName),
  kind: z.enum(["result", "action", "skippedAction"]),
  /** Null for an action. */
  resource: z.nullable(ExactText),
  /** The result or the action. */
  value: Word,
  text: Sentence,
});
export type CheckerChange = z.infer<typeof CheckerChange>;

export const CheckerHistory = z.object({
  /** Of the active version. */
  rules: z.array(RuleView),
  /** Newest first. */
  changes: z.array(CheckerChange),
});
export type CheckerHistory = z.infer<typeof CheckerHistory>;
