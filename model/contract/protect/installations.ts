/** The installations of a ready module's application that the nodes find. */
import * as z from "zod/mini";
import { Sentence, Word } from "../common.ts";

export const INSTALLATIONS_MAX = 32;

/** The templates whose application is laid out differently from one distribution to another. */
export const DiscoverableTemplate = z.enum(["postgresql", "mariadb", "redis", "apache"]);
export type DiscoverableTemplate = z.infer<typeof DiscoverableTemplate>;

/** The template whose only discovered value is the first primary's host name. */
export const GENERIC_MIRROR = "mirror";

const ParameterValues = z.record(Word, z.string().check(z.maxLength(1024)));

export const Installations = z
  .array(z.object({ isRunning: z.boolean(), values: ParameterValues }))
  .check(z.maxLength(INSTALLATIONS_MAX));
export type Installation = z.infer<typeof Installations>[number];

export const Discovery = z.object({
  /** Only the values that were not given and differ from the template's defaults. */
  values: ParameterValues,
  /** The findings of each node, and the choice among them. */
  notes: z.array(Sentence),
  /** Set if the operator has to choose among several installations. */
  conflict: z.nullable(Sentence),
});
export type Discovery = z.infer<typeof Discovery>;
