/** Module versions: the active one, which nodes run, a pending one, and earlier ones. */
import * as z from "zod/mini";
import { NodeName, NodeNames, Sentence, Sha256Hex } from "../common.ts";

export const VersionNumber = z.int().check(z.positive());

/** Two numbers with the same archive hash are the same version. */
export const VersionId = z.object({ version: VersionNumber, sha256: Sha256Hex });
export type VersionId = z.infer<typeof VersionId>;

/** The version that a change starts from; 0 if the module was not installed. */
export const BaseVersion = z.object({
  version: z.int().check(z.nonnegative()),
  /** The archive's hash, or its beginning. A module that is installed again reuses the numbers. */
  sha256: z.optional(z.string().check(z.regex(/^[0-9a-f]{8,64}$/))),
});
export type BaseVersion = z.infer<typeof BaseVersion>;

export const ModuleVersions = z.object({
  active: VersionNumber,
  /** Installed, and applied by the next restart of the whole module. */
  pending: z.nullable(VersionNumber),
  /** Rollback targets, most recently active first. */
  earlier: z.array(VersionNumber),
});
export type ModuleVersions = z.infer<typeof ModuleVersions>;

export const NodeVersion = z.object({
  /** Null before the node's first report of the module. */
  running: z.nullable(z.int()),
  /** The version that a restart of the whole module would give this node. */
  pending: z.nullable(VersionNumber),
});
export type NodeVersion = z.infer<typeof NodeVersion>;

/** Query of `GET …/version-change`: previews a restart, or a rollback. */
export const VersionChangeQuery = z.object({
  rollback: z.optional(z.enum(["true", "false"])),
  to: z.optional(z.coerce.number().check(z.minimum(1), z.maximum(1e9))),
});

export const VersionChangePreview = z.object({
  from: VersionNumber,
  to: VersionNumber,
  /** Nodes on which the module is restarted, in order. */
  restarts: NodeNames,
  summary: z.array(Sentence),
  /** The version replicates a further path. */
  addsPath: z.optional(z.boolean()),
  /** The primary, if the version adds a replicated path, for which the start may need `dataFrom`. */
  dataFrom: z.optional(NodeName),
});
export type VersionChangePreview = z.infer<typeof VersionChangePreview>;
