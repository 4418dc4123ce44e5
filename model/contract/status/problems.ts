/** Conditions that a node has detected and that status and doctor show until they end. */
import * as z from "zod/mini";
import { ModuleName, NodeName, Sentence, UnixMs, Word } from "../common.ts";

export const PROBLEMS_MAX = 20;

export const NodeProblem = z.object({
  /** Stable identifier of the condition, such as `mountFailed`. */
  code: Word,
  /** Limits a node-level problem to one module, such as a module that the node cannot install. */
  moduleId: z.optional(ModuleName),
  /** The upload that the problem concerns. Version numbers restart if a module is created again. */
  uploadedAtMs: z.optional(UnixMs),
  /** Limits a node-level problem to the mirrors with this peer. */
  peer: z.optional(NodeName),
  /**
   * `service`: this node cannot run the application. `failover`: the application is not affected,
   * but a failover would be. Either one rules out Protected; `none` does so only with the trait
   * `rulesOutProtected`.
   */
  impact: z.enum(["service", "failover", "none"]),
  /** Fails doctor, and so fires its alert, although the impact is `none` and blocks no action. */
  failsDoctor: z.optional(z.boolean()),
  /** The path that `module path add` or `module path ignore` takes to end the problem. */
  path: z.optional(z.string().check(z.maxLength(4096))),
  /** The remedy is to replicate `path`. Since 0.7.0. */
  addsPath: z.optional(z.boolean()),
  /** The cause, with the path, port, process or exit code involved. */
  text: Sentence,
  /** The operator's next step. */
  remedy: z.optional(Sentence),
  /** The `RemedyAction`s that `remedy` advises. Since 0.7.0. */
  actions: z.optional(z.array(Word).check(z.maxLength(10))),
  /** The remedy asks the operator to choose a copy, which can lose data. Since 0.7.0. */
  choosesCopy: z.optional(z.boolean()),
});
export type NodeProblem = z.infer<typeof NodeProblem>;

export const NodeProblems = z.array(NodeProblem).check(z.maxLength(PROBLEMS_MAX));
