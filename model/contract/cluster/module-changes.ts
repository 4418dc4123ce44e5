/** A change of a module: new files, new values or both, and the version that it starts from. */
import * as z from "zod/mini";
import { ModuleName, NodeNames, Sentence, Sha256Hex, Word } from "../common.ts";
import { ClusterSettings, ModuleUploadAnswer, PIECES_MAX } from "./configuration.ts";
import { BaseVersion } from "./versions.ts";

/** In base64, and with the values, this much of an archive fits Lambda's 6 MB payload limit. */
export const INLINE_BYTES_MAX = 3 * 1_048_576;

const Paths = z.array(z.string().check(z.maxLength(4095))).check(z.maxLength(1000));

export const ModuleChange = z.object({
  /** The .safe file in base64, or its end after `pieces`. Absent: the newest version's files. */
  archive: z.optional(z.base64().check(z.maxLength((INLINE_BYTES_MAX / 3) * 4))),
  /** The leading parts of a larger file, uploaded with `POST /v1/clusters/:c/pieces`. */
  pieces: z.optional(z.array(Sha256Hex).check(z.maxLength(PIECES_MAX))),
  /** Other parameters keep their installed values. */
  values: z.optional(z.record(Word, z.string().check(z.maxLength(65_536)))),
  nodes: z.optional(NodeNames),
  /** The change is refused if it would undo a later one. */
  base: z.optional(BaseVersion),
  /** Confirms that these paths are no longer replicated. */
  dropPaths: z.optional(Paths),
  /** The caller keeps these files and values, so the paths that they add become its `ownPaths`. */
  isOwnSource: z.optional(z.boolean()),
  /** Adds no version if only the spelling of values differs, or if they repeat their defaults. */
  ifDifferent: z.optional(z.boolean()),
  dryRun: z.optional(z.boolean()),
  /** For a dry run: the settings that the cluster will have. It need not exist yet. */
  settings: z.optional(ClusterSettings),
});
export type ModuleChange = z.infer<typeof ModuleChange>;

const ValueDifference = z.object({
  name: z.string(),
  /** Null: the parameter has no value. Both are null for a secret. */
  from: z.nullable(z.string()),
  to: z.nullable(z.string()),
  isList: z.boolean(),
  /** Viewers cannot read the value. */
  isSecret: z.boolean(),
});
export type ValueDifference = z.infer<typeof ValueDifference>;

const Difference = z.object({ files: z.array(z.string()), values: z.array(ValueDifference) });
export type Difference = z.infer<typeof Difference>;

const ChangeReview = z.extend(Difference, {
  /** The newest version before the change; null for a new module. */
  replaces: z.nullable(z.object({ version: z.int(), sha256: Sha256Hex, uploadedBy: z.string() })),
  /** The replicated paths that need a confirmation in `dropPaths`. */
  droppedPaths: z.array(z.string()),
  /** Those of them that the first version or the caller's own source has listed. */
  ownPaths: z.optional(z.array(z.string())),
  /** Only in a dry run: why `base` is stale, and the later differences that would be undone. */
  conflict: z.optional(z.object({ text: Sentence, details: z.array(Sentence) })),
  /** What no other module of the cluster may use. */
  claims: z.object({
    id: ModuleName,
    directories: z.readonly(z.array(z.string())),
    addresses: z.readonly(z.array(z.string())),
  }),
});
export type ChangeReview = z.infer<typeof ChangeReview>;

export const ModuleChangeAnswer = z.extend(ModuleUploadAnswer, { review: ChangeReview });
export type ModuleChangeAnswer = z.infer<typeof ModuleChangeAnswer>;
