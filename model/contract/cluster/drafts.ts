/** Modules as an editor sees them: templates, the source of a version, and unsaved drafts. */
import * as z from "zod/mini";
import { ACTOR_STATUS } from "../access/actors.ts";
import { Count, NodeName, NodeNames, Sentence, Sha256Hex, Word } from "../common.ts";
import { Discovery } from "../protect/installations.ts";
import { ModuleEntry, ModuleUploadAnswer, PIECES_MAX } from "./configuration.ts";
import { VersionNumber } from "./versions.ts";

/** Larger files are listed without their text. */
export const EDITABLE_BYTES_MAX = 262_144;
/** Total text per response or draft. Escaped as JSON, it must fit Lambda's 6 MB limit. */
export const SOURCE_BYTES_MAX = 786_432;

const Path = z.string().check(z.minLength(1), z.maxLength(1300));

export const ModuleParameter = z.object({
  name: Word,
  type: Word,
  isList: z.boolean(),
  choices: z.readonly(z.array(z.string())),
  /** Null: a value is required. */
  default: z.nullable(z.string()),
  description: z.string(),
});
export type ModuleParameter = z.infer<typeof ModuleParameter>;

export const ModuleTemplate = z.object({
  name: Word,
  mode: z.enum(["mirror", "farm"]),
  description: Sentence,
  /** The parts that have never been run. */
  untested: z.nullable(Sentence),
});
export type ModuleTemplate = z.infer<typeof ModuleTemplate>;

export const ModuleTemplates = z.object({
  templates: z.array(z.extend(ModuleTemplate, { parameters: z.array(ModuleParameter) })),
});

export const SourceFile = z.object({
  path: Path,
  bytes: Count,
  sha256: Sha256Hex,
  /** Null: binary, or too large to edit. */
  text: z.nullable(z.string()),
});
export type SourceFile = z.infer<typeof SourceFile>;

export const ModuleSource = z.object({
  files: z.array(SourceFile),
  parameters: z.array(ModuleParameter),
  /** Only the parameters that do not use their default. A secret appears as `[secret FINGERPRINT]`. */
  values: z.record(z.string(), z.string()),
});
export type ModuleSource = z.infer<typeof ModuleSource>;

export const StoredVersions = z.object({
  versions: z.array(
    z.extend(z.omit(ModuleEntry, { nodes: true, rollout: true }), {
      status: z.enum(["pending", "active", "earlier"]),
      ...ACTOR_STATUS,
    }),
  ),
});
export type StoredVersions = z.infer<typeof StoredVersions>;

export const DraftBase = z.union([
  z.strictObject({ template: Word }),
  z.strictObject({ version: VersionNumber }),
  /** A .safe file, uploaded with `POST /v1/clusters/:c/pieces`. */
  z.strictObject({ pieces: z.array(Sha256Hex).check(z.minLength(1), z.maxLength(PIECES_MAX)) }),
]);
export type DraftBase = z.infer<typeof DraftBase>;

/** Only a secret may have several lines. */
const Value = z.string().check(z.maxLength(16_384));

/** A base and the changes to it. The control plane stores no drafts. */
export const ModuleDraft = z.object({
  base: DraftBase,
  /** New text by path; null deletes the file. */
  files: z.optional(z.record(Path, z.nullable(z.string().check(z.maxLength(EDITABLE_BYTES_MAX))))),
  /** Null selects the default. Other parameters keep their values. */
  values: z.optional(z.record(Word, z.nullable(Value))),
  nodes: z.optional(NodeNames),
  /** Take a template's unset values from the nodes' installation. Default: only for a new module. */
  discover: z.optional(z.boolean()),
  /** The node whose installation counts if the nodes differ. */
  dataFrom: z.optional(NodeName),
  /** The newest version that the caller knows; 0: the module must not exist. */
  seenVersion: z.optional(Count),
});
export type ModuleDraft = z.infer<typeof ModuleDraft>;

export const DraftProblem = z.object({
  severity: z.enum(["error", "warning"]),
  message: z.string(),
  /** Lines and columns count from 1, columns in code points. */
  location: z.optional(z.object({ file: Path, line: Count, column: Count })),
  /** The parameter whose value caused the problem. */
  parameter: z.optional(Word),
  /** Another field of the draft that caused it, such as `nodes`. */
  field: z.optional(Sentence),
});
export type DraftProblem = z.infer<typeof DraftProblem>;

export const SecretEdits = z.object({ values: z.array(Word), files: z.array(Path) });
export type SecretEdits = z.infer<typeof SecretEdits>;

export const DraftValidation = z.object({
  valid: z.boolean(),
  problems: z.array(DraftProblem),
  source: ModuleSource,
  /** Directories, virtual IPs and ports that the draft adds to or removes from the active version. */
  changes: z.array(Sentence),
  /** The additions among them. `kind` is `directory`, `vip` or `port`. */
  added: z.optional(z.array(z.object({ kind: z.string(), text: Sentence }))),
  /** The secret parameters whose values differ from the newest version's. */
  changedSecrets: z.optional(z.array(Word)),
  /** The draft's values and files that hold a secret, which a client should not store. */
  secretEdits: z.optional(SecretEdits),
  discovery: z.optional(Discovery),
});
export type DraftValidation = z.infer<typeof DraftValidation>;

export const InstalledDraft = z.extend(ModuleUploadAnswer, { discovery: z.optional(Discovery) });
export type InstalledDraft = z.infer<typeof InstalledDraft>;
