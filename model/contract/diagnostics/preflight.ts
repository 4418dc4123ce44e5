/** Results of the read-only failover checks by the nodes, address driver and control plane. */
import * as z from "zod/mini";
import { ModuleName, Sentence, UnixMs, Word } from "../common.ts";

/** `unknown`: the check was inconclusive. */
export const PreflightOutcome = z.enum(["green", "red", "unknown"]);
export type PreflightOutcome = z.infer<typeof PreflightOutcome>;

export const PreflightFinding = z.object({
  /** The check's name. It is stable, so that results can be compared. */
  subject: z.string().check(z.minLength(1), z.maxLength(200)),
  outcome: PreflightOutcome,
  /** The result and its cause. */
  text: Sentence,
  /** The operator's next step. */
  remedy: z.optional(Sentence),
  /** The `RemedyAction`s that `remedy` advises. Since 0.7.0. */
  actions: z.optional(z.array(Word).check(z.maxLength(10))),
  /** Of an address driver. `access`: it reads or may move the address. `groups`: the nodes' security groups match. */
  topic: z.optional(Word),
});
export type PreflightFinding = z.infer<typeof PreflightFinding>;

/** `GET …/modules/:m/preflight`. `outcome` is that of the worst finding; `text` is a summary. */
export const Preflight = z.object({
  moduleId: ModuleName,
  atMs: UnixMs,
  outcome: PreflightOutcome,
  text: Sentence,
  findings: z.array(PreflightFinding),
});
export type Preflight = z.infer<typeof Preflight>;
