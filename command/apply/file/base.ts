/**
 * The base of an export: a fingerprint of each setting at that time, and each module's version.
 * With it, `apply` tells an edit of the file from a later change on the control plane. Pure.
 */
import * as z from "zod/mini";
import type { BaseVersion, VersionId } from "#model/contract/cluster/versions.ts";
import { ClusterName, ModuleName } from "#model/contract/common.ts";
import { fields, named } from "./field-types.ts";
import {
  FINGERPRINTS_PATTERN,
  Fingerprints,
  formatFingerprints,
  type Setting,
} from "./fingerprints.ts";
import type { Path } from "./yaml-tree.ts";

const DAMAGED = "this is not what export wrote: export again, or delete base";
/** A module's version number and the beginning of its hash, such as `3-0123456789ab`. */
const Version = z.string(DAMAGED).check(z.regex(/^\d{1,9}-[0-9a-f]{12}$/, DAMAGED));

const ScopeBase = fields({
  settings: z.string(DAMAGED).check(z.regex(FINGERPRINTS_PATTERN, DAMAGED)),
  modules: z.optional(named(ModuleName, Version)),
});
export type ScopeBase = z.infer<typeof ScopeBase>;

export const FleetBase = fields({
  controlPlane: z.string(DAMAGED),
  fleet: z.optional(ScopeBase),
  clusters: named(ClusterName, ScopeBase),
});

/** The control plane compares these with the module's base version. */
const VERSIONED = /^modules\/[^/]+\/(values|template|file)$/;
/** Mappings that count as one setting. */
const WHOLE = /^(addressSettings|nodes\/[^/]+|channels\/[^/]+\/[^/]+)$/;
/** Recorded if the export could read the roles. */
const ROLES_MARKER: Setting = { key: ["roles"], value: ["roles"] };

const isMapping = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

const isSection = (value: unknown, path: Path): value is Record<string, unknown> =>
  isMapping(value) && !WHOLE.test(path.join("/"));

/** The keys of the settings in `value`, which stands at `path`. */
function keysOf(value: unknown, path: Path = []): Path[] {
  if (value === undefined || VERSIONED.test(path.join("/"))) return [];
  if (!isSection(value, path)) return [path];
  return Object.entries(value).flatMap(([name, entry]) => keysOf(entry, [...path, name]));
}

/** `false` stands for everything below it. */
const valueAt = (root: unknown, path: Path): unknown =>
  path.reduce<unknown>((value, name) => {
    if (!isMapping(value)) return value === false ? false : undefined;
    return Object.hasOwn(value, name) ? value[name] : undefined;
  }, root);

export function baseOf(
  described: unknown,
  hasRoles: boolean,
  modules: readonly (VersionId & { readonly id: string })[] = [],
): ScopeBase {
  const entries = keysOf(described).map((key) => ({ key, value: valueAt(described, key) }));
  const settings = formatFingerprints(hasRoles ? [...entries, ROLES_MARKER] : entries);
  const versions = modules.map(({ id, version, sha256 }) => [
    id,
    `${version}-${sha256.slice(0, 12)}`,
  ]);
  return versions.length === 0 ? { settings } : { settings, modules: Object.fromEntries(versions) };
}

export function moduleBase({ modules }: ScopeBase, moduleId: string): BaseVersion {
  const [version = 0, sha256] = String(valueAt(modules, [moduleId]) ?? 0).split("-");
  return { version: Number(version), sha256 };
}

/** The keys below `prefix` that have changed since the export, and that the file would overwrite. */
export function staleKeys(
  base: ScopeBase,
  declared: unknown,
  live: unknown,
  prefix: Path,
): string[] {
  const exported = new Fingerprints(base.settings);
  const isRole = prefix[0] === "users" || prefix[0] === "groups";
  if (isRole && !exported.has(ROLES_MARKER.key)) return [];
  const keys = [declared, live].flatMap((root) => keysOf(valueAt(root, prefix), prefix));
  const stale = keys.flatMap((key) => {
    const current = valueAt(live, key);
    // Below a `false`, each live key is checked by itself.
    if (isSection(current, key) || !overwrites(valueAt(declared, key), current)) return [];
    const change = exported.changeOf({ key, value: current });
    return change === null ? [] : `${key.join(".")} has been ${change} since the export`;
  });
  return [...new Set(stale)];
}

/** A file leaves an omitted setting alone, and writes `false` for an absent one. */
const overwrites = (wanted: unknown, current: unknown): boolean =>
  wanted !== undefined && JSON.stringify(wanted) !== JSON.stringify(current ?? false);
