/** Finds every difference between two nodes. The manifest only decides which of them a sync applies. */
import { isInside } from "../../module/directory.ts";
import { parentOf, prefixesOf } from "../../protect/classify-path.ts";
import { installable } from "./choose-packages.ts";
import { type AgreedLogins, compareAccounts } from "./compare-accounts.ts";
import type { Difference } from "./difference.ts";
import { areaOf, isProductTree, PACKAGES } from "./inventory.ts";
import type { Entry, Manifest, ManifestAccount } from "./manifest.ts";

/** Both nodes' entries include each path that the other node lists, if it exists. */
export type ServingState = {
  readonly manifest: Manifest;
  readonly entries: ReadonlyMap<string, Entry>;
  /** The cron jobs that are not the application's, and that this node lacks, by their files. */
  readonly lackingJobs: readonly string[];
  readonly foreign: readonly string[];
};

export type LocalState = {
  readonly entries: ReadonlyMap<string, Entry>;
  readonly accounts: readonly ManifestAccount[];
  readonly imageIds: ReadonlyMap<string, string>;
  readonly olderPackages: ReadonlySet<string>;
  /** This node's version of these paths is one that the serving node has had. */
  readonly followed: ReadonlySet<string>;
  readonly agreedLogins: AgreedLogins;
  /** This node has been the primary, so a newer file may be a release. */
  readonly hasServed: boolean;
  /** Another mirror or a network mount provides these paths. */
  readonly foreign: readonly string[];
};

type Finding = Pick<Difference, "reason"> & { readonly state: string };

const SET_IDS = 0o6000;
const OTHERS_WRITE = 0o022;

const differs = (state: string): Finding => ({ reason: "differs", state });

export function compareNodes(serving: ServingState, local: LocalState): Difference[] {
  const { manifest, lackingJobs } = serving;
  const { ignored, replicated } = manifest.node.scope;
  const deleted = manifest.node.received.filter((path) => !serving.entries.has(path));
  // With the slash as the lowest character, a directory's entries follow it directly.
  const paths = [...new Set([...serving.entries.keys(), ...local.entries.keys()])]
    .map((path) => path.replaceAll("/", "\0"))
    .sort()
    .map((path) => path.replaceAll("\0", "/"));
  const { packages = [], files = [] } = Object.groupBy(paths, (path) =>
    isInside(path, PACKAGES) ? "packages" : "files",
  );
  const listed = new Set(manifest.entries.map(({ path }) => path));
  const isWithin = (outers: readonly string[], { path }: Difference): boolean =>
    outers.some((outer) => isInside(path, outer));
  return [
    ...compareAccounts(manifest, local.accounts, local.agreedLogins),
    ...comparePackages(packages, serving, local),
    ...compareFiles(files, serving, {
      ...local,
      followed: new Set([...local.followed, ...deleted]),
    }),
    ...manifest.accounts.flatMap(({ isLogin, user }): Difference[] => {
      const path = user?.home ?? "";
      const text = `the home directory ${path} is not replicated: add it with mirrorfarm module path add`;
      const isLocal =
        serving.entries.get(path)?.type === "directory" &&
        !replicated.some((inner) => isInside(inner, path));
      return isLogin && isLocal
        ? [{ kind: "home", path, reason: "differs", scope: "manual", text }]
        : [];
    }),
    ...manifest.images.flatMap(({ name, id }): Difference[] => {
      const reason = local.imageIds.has(name) ? "differs" : "missing";
      const text = `image ${name} ${reason === "missing" ? "is missing" : reason}`;
      return local.imageIds.get(name) === id
        ? []
        : [{ kind: "image", name, path: `/images/${name}`, reason, scope: "application", text }];
    }),
    ...lackingJobs.map((path): Difference => {
      const text = `a cron job of ${path} is missing`;
      return { kind: "job", path, reason: "missing", scope: "manual", text };
    }),
  ].filter(
    (one) =>
      !isWithin([...replicated, ...local.foreign], one) &&
      // An ignored directory of the application is created, and stays empty.
      (!isWithin(ignored, one) || (listed.has(one.path) && one.reason === "missing")),
  );
}

function comparePackages(
  paths: readonly string[],
  { manifest, entries }: ServingState,
  local: LocalState,
): Difference[] {
  const nameOf = (path: string): string => path.slice(PACKAGES.length + 1);
  const installed = new Set(paths.filter((path) => local.entries.has(path)).map(nameOf));
  const chosen = new Map(installable(manifest.packages, installed).map((one) => [one.name, one]));
  return [...new Set([...chosen.keys(), ...paths.map(nameOf)])].flatMap((name): Difference[] => {
    const [path, needed] = [`${PACKAGES}/${name}`, chosen.get(name)];
    const [version, own] = [entries.get(path)?.content, local.entries.get(path)?.content];
    if (version === own) return [];
    const wanted = { name, version: version ?? "", role: needed?.role ?? "extra" };
    const result = (reason: Difference["reason"], scope: Difference["scope"], state: string) => [
      {
        kind: "package",
        package: wanted,
        path,
        reason,
        scope,
        text: `package ${name} ${state}`,
      } as const,
    ];
    if (version === undefined) return result("extra", "manual", "is only on this node");
    if (own === undefined) {
      const scope = wanted.role === "extra" ? "software" : "application";
      return result("missing", needed ? scope : "node", "is missing");
    }
    const state = `is ${own} instead of ${version}`;
    // No sync undoes an upgrade.
    if (!local.olderPackages.has(name)) return result("newer", "manual", state);
    return result("older", wanted.role === "pinned" ? "application" : "node", state);
  });
}

function compareFiles(
  paths: readonly string[],
  { manifest, entries, foreign }: ServingState,
  local: LocalState,
): Difference[] {
  const [trees, deleted] = [new Set(manifest.trees), new Set(manifest.node.obsolete)];
  const listed = new Map(manifest.entries.map(({ path, type }) => [path, type]));
  const isGone = (path: string): boolean => !entries.has(path) && local.entries.has(path);
  const lost = new Set(manifest.programs?.filter(isGone).flatMap(prefixesOf).filter(isGone));
  return paths.flatMap((path, index): Difference[] => {
    const hasEntries = paths[index + 1]?.startsWith(`${path}/`) === true;
    const [entry, found] = [entries.get(path), local.entries.get(path)];
    const needed = entry && listed.has(path) ? { ...entry, packaged: undefined } : entry;
    const finding = compareEntry(needed, found, hasEntries, local);
    if (finding === null) return [];
    // The serving node may have a path that it does not list.
    const isUnread = (outer: string): boolean =>
      foreign.includes(outer) || entries.has(`${outer}/*`);
    const kept = (reason: Difference["reason"], state: string): Difference[] => [
      { kind: "entry", entry: undefined, path, reason, scope: "manual", text: `${path} ${state}` },
    ];
    if (entry === undefined && prefixesOf(path).some(isUnread))
      return kept("extra", "is not compared");
    // This node may have the last copy of a package's file, or of a unit's program with its directory.
    if (entry?.type === "absent" || (!entry && prefixesOf(path).some((outer) => lost.has(outer))))
      return kept("lost", "is missing on the serving node");
    if (entry === undefined && found?.packaged) return kept("extra", "is only on this node");
    const isListed = listed.has(path) && (listed.get(path) !== "parent" || found === undefined);
    const isUsed = isListed || prefixesOf(path).some((outer) => trees.has(outer));
    const isDeleted = finding.reason === "missing" && deleted.has(path);
    const { reason, state }: Finding = isDeleted
      ? { reason: "newer", state: "was deleted on this node" }
      : finding;
    const area = areaOf(path);
    const isSafe = reason === "missing" || (reason !== "newer" && local.followed.has(path));
    const isShared = area === "software" && !isProductTree(path);
    let scope: Difference["scope"] = isShared && isSafe ? "software" : "node";
    if (area === "data") scope = "path";
    if (isUsed) scope = "application";
    if (reason === "extra" || isDeleted) scope = "path";
    if (entry?.type === "other" || found?.type === "other") scope = "manual";
    const needsPath = reason === "newer" && local.hasServed;
    return [{ kind: "entry", entry, path, reason, scope, needsPath, text: `${path} ${state}` }];
  });
}

function compareEntry(
  wanted: Entry | undefined,
  found: Entry | undefined,
  hasEntries: boolean,
  local: LocalState,
): Finding | null {
  const unread = [wanted, found].find((one) => one?.type === "other" && one.path.endsWith("/*"));
  if (unread !== undefined) return differs(`is not compared (${unread.content})`);
  if (found === undefined || found.type === "absent") {
    // The difference of a package stands for its files.
    const isOfPackage = wanted?.packaged === "pristine" && found === undefined;
    const isMissing = wanted !== undefined && wanted.type !== "absent" && !isOfPackage;
    return isMissing ? { reason: "missing", state: "is missing" } : null;
  }
  if (wanted === undefined && (found.packaged === "pristine" || found.type === "empty"))
    return null;
  if (wanted === undefined || wanted.type === "absent")
    return local.followed.has(found.path)
      ? { reason: "obsolete", state: "is obsolete" }
      : { reason: "extra", state: "is only on this node" };
  const { type, content } = wanted;
  if (found.type === "link" && (type === "parent" || type === "directory")) {
    // The node may keep a directory on another disk. But an account that can replace the link on the
    // other node could have root write its files to the link's target.
    const { owner = "root", mode = 0 } = local.entries.get(parentOf(wanted.path)) ?? {};
    return !hasEntries || (owner === "root" && (mode & OTHERS_WRITE) === 0)
      ? null
      : differs("is not a directory");
  }
  if (type === "parent" || type === "empty") return null;
  if (found.type !== type) return differs(type === "other" ? "differs" : `is not a ${type}`);
  const arePristine = found.packaged === "pristine" && wanted.packaged === "pristine";
  if (found.content === content || arePristine)
    return type === "link" ? null : compareAttributes(wanted, found, local.accounts);
  if (type === "link") return differs(`leads to ${found.content} instead of ${content}`);
  // After a failover, the former primary may have a release that never reached the other node.
  const isNewer = (found.changedAtMs ?? 0) > (wanted.changedAtMs ?? Number.POSITIVE_INFINITY);
  return isNewer && found.packaged !== "pristine" && areaOf(found.path) !== "data"
    ? { reason: "newer", state: "is newer on this node" }
    : differs("differs");
}

function compareAttributes(
  wanted: Entry,
  found: Entry,
  accounts: readonly ManifestAccount[],
): Finding | null {
  const has = (kind: "uid" | "gid", name: string, own: string): boolean =>
    name === own || accounts.some((one) => one.kind === kind && one.name === name);
  const hasOwner = has("uid", wanted.owner, found.owner);
  const hasGroup = has("gid", wanted.group, found.group);
  if (hasOwner && found.owner !== wanted.owner)
    return differs(`belongs to ${found.owner} instead of ${wanted.owner}`);
  if (hasGroup && found.group !== wanted.group)
    return differs(`has the group ${found.group} instead of ${wanted.group}`);
  // Root stands in for a missing account, without the set-id bits.
  const changed = (found.mode ^ wanted.mode) & (hasOwner && hasGroup ? ~0 : ~SET_IDS);
  const isSame = changed === 0 && found.capability === wanted.capability;
  return isSame ? null : differs("has other permissions");
}
