/** What an application needs besides its data. It passes between two nodes, never through the control plane. */

import * as z from "zod/mini";
import { Count, Word } from "../../contract/common.ts";
import { AccountChange } from "../../contract/protect/protect-job.ts";
import { AbsolutePath } from "../../contract/protect/protect-terms.ts";
import { JobTerms, ManifestScope, type NeededPath, Needs } from "../../contract/protect/standby.ts";
import { isInside } from "../../module/directory.ts";

/**
 * Only a `file` and a `link` have a content. A `parent` and an `empty` file must exist, and a
 * `directory` must also have its owner. The content of an `other` describes what no sync can copy.
 */
export const Entry = z.object({
  path: AbsolutePath,
  type: z.enum(["parent", "directory", "empty", "file", "link", "absent", "other"]),
  mode: Count,
  /** Names, because an account that owns no replicated file may have another id on each node. */
  owner: z.string(),
  group: z.string(),
  /** A file's SHA-256, the `SIZE MTIME` of a large data file, or a link's target. */
  content: z.string(),
  /** A file's ctime, which only tells which of two versions came later. */
  changedAtMs: z.optional(z.number()),
  /** The value of `security.capability`, in Base64. */
  capability: z.optional(z.string()),
  /** A package owns the path, and the content is the package's or not. Since 0.6.0. */
  packaged: z.optional(z.enum(["pristine", "changed"])),
});
export type Entry = z.infer<typeof Entry>;

export const ManifestAccount = z.extend(
  z.pick(AccountChange, { kind: true, name: true, id: true, user: true }),
  {
    /** The hash in /etc/shadow. */
    password: z.optional(z.string().check(z.regex(/^[^:\n]*$/u))),
    /** A login user or its group, which follows without a command. */
    isLogin: z.boolean(),
    /** The account only runs a process and owns no data, so it may keep another id. */
    hasAnyId: z.optional(z.boolean()),
    /** Fields 3 to 8 of /etc/shadow. Since 0.6.0. */
    aging: z.optional(z.array(z.string().check(z.regex(/^-?\d*$/u)))),
    /** Its `password` is only a digest. Since 0.6.0. */
    isAdministrator: z.optional(z.boolean()),
  },
);
export type ManifestAccount = z.infer<typeof ManifestAccount>;

/** The result of an inspection, from which the manifest is read. */
export const Discovery = z.object({
  needs: Needs,
  images: z.array(z.object({ name: z.string(), id: z.string() })),
  /** Names or ids. */
  users: z.array(Word),
  groups: z.array(Word),
  /** The accounts that own replicated paths or their first entries. */
  owners: z.object({ uid: z.array(Count), gid: z.array(Count) }),
  servesLoginUsers: z.boolean(),
  /** The paths in the units' commands, even if they do not exist. Since 0.6.0. */
  programs: z.optional(z.array(z.string())),
  jobTerms: JobTerms,
  /** The node's enabled units. `isOwn`: it is a part of the application. */
  enabledUnits: z.array(z.object({ unit: z.string(), isRunning: z.boolean(), isOwn: z.boolean() })),
});
export type Discovery = z.infer<typeof Discovery>;

export const Manifest = z.extend(
  z.pick(Discovery, { images: true, programs: true, jobTerms: true, enabledUnits: true }),
  {
    packages: Needs.shape.packages,
    /** Parents come first. */
    entries: z.array(Entry),
    /** The roots of the entries that are copied. */
    trees: z.array(AbsolutePath),
    /** The sources and keys of the package manager, for a node that lacks them. */
    repositories: z.array(Entry),
    /** Groups come first. */
    accounts: z.array(ManifestAccount),
    /** The node also offers its inventory, so `entries` has only directories. */
    node: z.object({
      scope: ManifestScope,
      /** Those that the application does not need. */
      accounts: z.array(ManifestAccount),
      /** The files that were deleted on the previous primary, and that this node still has. */
      obsolete: z.array(AbsolutePath),
      /** The units and drop-ins that this node has received as a standby, and may have deleted since. */
      received: z.array(AbsolutePath),
    }),
  },
);
export type Manifest = z.infer<typeof Manifest>;

/** Leaves out what the mirror replicates. An ignored directory is created, and stays empty. */
export const neededPaths = (
  paths: readonly NeededPath[],
  { replicated, ignored }: Omit<ManifestScope, "units">,
): NeededPath[] =>
  paths.filter(
    ({ path, kind }) =>
      !replicated.some((outer) => isInside(path, outer)) &&
      !ignored.some((outer) => isInside(path, outer) && (kind !== "directory" || path !== outer)),
  );
