/** Decides from an inspection's sightings which directories and files to replicate. */
import {
  type Inspection,
  type Sighting,
  SightingSource,
} from "../../contract/protect/inspection.ts";
import type { OmittedPath, PlannedPath } from "../../contract/protect/protect.ts";
import { isInside } from "../../module/directory.ts";
import {
  CONTAINER_VOLUME,
  classifyPath,
  isSystemDirectory,
  parentOf,
  prefixesOf,
} from "../../protect/classify-path.ts";

export type PathEvidence = Pick<Inspection, "sightings" | "ownership" | "loginUsers" | "docker">;
export type SelectedPath = Omit<PlannedPath, "bytes" | "replacesData"> & {
  readonly sources: readonly SightingSource[];
};
export type Selection = { readonly paths: SelectedPath[]; readonly omitted: OmittedPath[] };

type Root = Pick<Sighting, "path" | "type">;
type Omission = Omit<OmittedPath, "evidence">;

export const SHARED = "shared with other packages";
const EVIDENCE_MAX = 4;
const PHRASES: Record<SightingSource, (by: string) => string> = {
  added: () => "added on request",
  volume: (by) => `mounted in the container of ${by}`,
  written: (by) => `written by ${by}`,
  "unit-directory": (by) => `set by ${by}`,
  argument: (by) => `in the arguments or environment of ${by}`,
  "environment-file": (by) => `environment file of ${by}`,
  root: (by) => `root directory of ${by}`,
  "working-directory": (by) => `working directory of ${by}`,
  named: (by) => `named in ${by}`,
  linked: (by) => `target of the link ${by}`,
  read: (by) => `read by ${by}`,
  "login-home": (by) => `home directory of ${by}, whom the application can serve`,
  "mail-spool": (by) => `the system's mailboxes, and ${by} listens on a mail port`,
  home: (by) => `home directory of ${by}`,
  name: (by) => `named after ${by}`,
  package: (by) => `in package ${by}`,
  "unit-file": (by) => `defines ${by}`,
};

/** Evidence that a path holds this application's data, even if another package provides it. */
const CLAIMS: readonly SightingSource[] = [
  "written",
  "unit-directory",
  "argument",
  "environment-file",
  "mail-spool",
];
/** Provided by the system, for whichever application serves their content. */
const CONTENT_DIRECTORIES = ["/var/mail", "/var/spool/mail", "/var/www"];
/** Where each application has one directory, with everything that belongs to it. */
const ONE_PER_APPLICATION = /^\/(?:etc|var\/(?:lib|spool|opt|local|db|cache))\//u;
/** A disk or a top-level directory, which may hold the data of several applications. */
const DATA_AREA = /^(?:\/mnt|\/media)?\/[^/]+$/u;

export function selectPaths(evidence: PathEvidence, exclude: readonly string[] = []): Selection {
  const rank = ({ source }: Sighting): number => SightingSource.options.indexOf(source);
  const sightings = evidence.sightings.toSorted((a, b) => rank(a) - rank(b));
  const decisions = new Map(sightings.map((seen) => [seen, decide(seen, evidence, exclude)]));
  const rootsOf = (type: Sighting["type"]): Root[] =>
    [...decisions].flatMap(([seen, root]) => (seen.type === type && "type" in root ? [root] : []));
  // A file widens a root only if no directory that the application names contains it.
  const declared = rootsOf("directory");
  for (const seen of sightings.filter(({ type }) => type === "file")) {
    const covering = declared.find(({ path }) => isInside(seen.path, path));
    if (covering !== undefined) decisions.set(seen, covering);
  }
  const all = new Map([...declared, ...rootsOf("file")].map((root) => [root.path, root]));
  const roots = [...all.values()].filter(({ path }) =>
    prefixesOf(path).every((prefix) => prefix === path || !all.has(prefix)),
  );
  const paths = roots.map(({ path, type }): SelectedPath => {
    const inside = sightings.filter((seen) => isInside(seen.path, path));
    const sources = [...new Set(inside.map(({ source }) => source))];
    const isConfiguration =
      classifyPath(path).kind === "configuration" ||
      (type === "file" && !sources.includes("written"));
    const role = isConfiguration ? "configuration" : "state";
    return { path, type, role, sources, evidence: describe(inside) };
  });
  const omitted = new Map<string, { omission: Omission; seen: Sighting[] }>();
  for (const [seen, omission] of decisions) {
    if ("type" in omission || roots.some(({ path }) => isInside(seen.path, path))) continue;
    if (!isWorthListing(seen, omission)) continue;
    const entry = omitted.get(omission.path) ?? { omission, seen: [] };
    entry.seen.push(seen);
    omitted.set(omission.path, entry);
  }
  return {
    paths: paths.sort(byPath),
    omitted: [...omitted.values()]
      .map(({ omission, seen }) => ({ ...omission, evidence: describe(seen) }))
      .sort(byPath),
  };
}

const byPath = (a: { path: string }, b: { path: string }): number => (a.path < b.path ? -1 : 1);

/** Every program reads libraries and system files. Listing them would bury the decisions. */
function isWorthListing({ path, source }: Sighting, { kind }: Omission): boolean {
  if (/^\/(?:proc|sys|dev)(?:\/|$)/u.test(path)) return false;
  if (source === "unit-file") return kind === "node";
  if (kind === "program") return source === "written" || source === "volume";
  if (isSystemDirectory(path)) return source === "named" && path === "/home";
  return kind !== "node" || !["read", "package", "name"].includes(source);
}

/** One phrase for each source, strongest first. */
function describe(sightings: readonly Sighting[]): string[] {
  return [...Map.groupBy(sightings, ({ source }) => source)]
    .slice(0, EVIDENCE_MAX)
    .map(([source, seen]) => {
      const subjects = [...new Set(seen.map(({ by }) => by))];
      const more = subjects.length > 2 ? ` and ${subjects.length - 2} more` : "";
      return PHRASES[source](subjects.slice(0, 2).join(", ") + more);
    });
}

function decide(
  seen: Sighting,
  evidence: PathEvidence,
  exclude: readonly string[],
): Root | Omission {
  if (seen.source === "added") return { path: seen.path, type: seen.type };
  const isStore = evidence.docker?.stores.includes(seen.path) === true;
  const found = isStore ? { path: seen.path, type: seen.type } : rootOf(seen, evidence);
  const excluded = exclude.find((path) => isInside(found.path, path));
  if (excluded === undefined || !("type" in found)) return found;
  return { path: excluded, kind: "excluded", reason: "excluded on request" };
}

/**
 * The outermost path that belongs to the application alone and contains the sighting, or the reason
 * why there is none.
 */
export function rootOf(seen: Sighting, evidence: Omit<PathEvidence, "sightings">): Root | Omission {
  const { path, type, source } = seen;
  const { kind, reason } = classifyPath(path, seen.fileSystem);
  // Some servers keep lasting files in their working directory, although it is below /var/cache.
  const isMisplaced = kind === "cache" && source === "working-directory";
  if (reason !== undefined && !isMisplaced)
    return { path: kind === "node" ? path : omittedTree(seen), kind, reason };
  const volume = CONTAINER_VOLUME.exec(path)?.[0];
  if (volume !== undefined) return { path: volume, type: "directory" };
  const isShared = (prefix: string): boolean =>
    isSystemDirectory(prefix) ||
    evidence.loginUsers.some(({ home, isAdministrator }) => isAdministrator && home === prefix);
  const isForeign = (prefix: string): boolean => {
    const ownership = evidence.ownership[prefix];
    if (ownership === undefined || CONTENT_DIRECTORIES.includes(prefix)) return false;
    // Outside /etc and /var, a package's directories hold its programs.
    return ownership !== "own" || /^\/(?:opt|usr)\//u.test(prefix);
  };
  const isClaimed = CLAIMS.includes(source) || source === "volume";
  if (type === "directory" && isShared(path)) {
    const whose = isSystemDirectory(path) ? "a system directory" : "an administrator's home";
    return { path, kind: "node", reason: `${whose}: add the application's paths inside it` };
  }
  const isExact = type === "directory" && !ONE_PER_APPLICATION.test(path);
  const candidates = isExact || source === "volume" ? [path] : prefixesOf(path);
  const root = candidates.find(
    (prefix) =>
      !isShared(prefix) &&
      !isForeign(prefix) &&
      (!DATA_AREA.test(prefix) || prefix === path || prefix === parentOf(path)),
  );
  const parent = parentOf(path);
  const isLoneFile = type === "file" && (root === undefined || root === path);
  // A database needs its directory, where it creates journals and replaces files.
  if (isLoneFile && source === "written" && !isShared(parent) && kind === "state") {
    if (evidence.ownership[parent] !== "mixed") return { path: parent, type: "directory" };
  }
  if (root !== undefined) return { path: root, type: root === path ? type : "directory" };
  if (isClaimed && evidence.ownership[path] !== "mixed") return { path, type };
  if (evidence.ownership[path] === "own") {
    return { path, kind: "program", reason: "program files, which are installed on each node" };
  }
  return { path, kind: "node", reason: SHARED };
}

/** Shortens `/var/log/app/today.log` to `/var/log/app`, so that one line stands for the tree. */
function omittedTree({ path, fileSystem }: Sighting): string {
  const { reason } = classifyPath(path, fileSystem);
  const prefixes = prefixesOf(path);
  const index = prefixes.findIndex((prefix) => classifyPath(prefix).reason === reason);
  return (index < 0 ? undefined : prefixes[index + 1]) ?? path;
}
