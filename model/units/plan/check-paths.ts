/** Finds the reasons why the selected paths cannot be replicated, or are not enough. */
import type {
  Inspection,
  Sighting,
  SightingSource,
  Survey,
} from "../../contract/protect/inspection.ts";
import type { PlanRequest } from "../../contract/protect/protect.ts";
import { isInside, parseReplicatedDirectory } from "../../module/directory.ts";
import {
  CONTAINER_LAYER,
  CONTAINER_VOLUME,
  classifyPath,
  isSystemDirectory,
  NODE_HOST_KEY,
} from "../../protect/classify-path.ts";
import { type Finding, finding, listText, type NodePair } from "../../protect/findings.ts";
import { bytesText } from "../../shared/quantity-text.ts";
import { type Choice, mountedFiles } from "./choose-template.ts";
import { SHARED } from "./select-paths.ts";

/** The limit of a list parameter. */
const PATHS_MAX = 64;
/** Docker's own mounts lie deeper, and end when it stops. */
const DISK_IN_STORE = /^(?:\/volumes)?\/[^/]+$/u;

/** Evidence of where an application keeps its data. */
const DATA_SOURCES: readonly SightingSource[] = [
  "written",
  "volume",
  "unit-directory",
  "login-home",
  "added",
];

const isDataIn =
  (paths: Choice["paths"]) =>
  ({ path, source }: Sighting): boolean =>
    DATA_SOURCES.includes(source) && paths.some((selected) => isInside(path, selected.path));

export function checkSelection(
  choice: Choice,
  inspection: Inspection,
  { add = [], exclude = [] }: PlanRequest,
  { primary }: NodePair,
): Finding[] {
  const [{ paths }, { sightings }] = [choice, inspection];
  const mounted = mountedFiles(choice, inspection);
  const findings: Finding[] = [];
  if (paths.length === 0) {
    const text = "no data or configuration of the application was found";
    findings.push(finding("nothing-to-replicate", text));
  }
  if (paths.length > 0 && choice.ready === null && !sightings.some(isDataIn(paths))) {
    const text =
      "the application wrote no data during the inspection, so the plan may lack a database or an upload directory";
    findings.push(finding("no-writes-seen", text));
  }
  if (paths.length > PATHS_MAX) {
    const text = `the application has ${paths.length} paths, and a module replicates at most ${PATHS_MAX}`;
    findings.push(finding("too-many-paths", text));
  }
  for (const { path, type, sources } of paths) {
    const problem = problemOf(path, sources.includes("added"));
    if (problem !== null) {
      findings.push(finding("path-refused", `${path} ${problem}`));
    }
    if (mounted.includes(path)) {
      const text = `the application writes ${path} in place, so the file is mounted while the application runs, and cannot be renamed or deleted`;
      findings.push(finding("mounted-file", text));
    } else if (type === "file" && sources.includes("written")) {
      const text = `the application writes ${path}, which is copied just after each change, so a power cut can lose the last one`;
      findings.push(finding("written-single-file", text));
    }
    if (/^[0-9a-f]{64}$/u.test(CONTAINER_VOLUME.exec(path)?.[1] ?? "")) {
      const text = `${path} is an anonymous volume, so a container on another node would get a new, empty one`;
      findings.push(finding("anonymous-volume", text));
    }
  }
  for (const path of add) {
    if (sightings.some(({ source, by }) => source === "added" && by === path)) continue;
    const text = `${path} is not a directory or regular file on ${primary}`;
    findings.push(finding("path-missing", text));
  }
  for (const path of exclude) {
    const outer = paths.find((selected) => isInside(path, selected.path));
    if (outer === undefined) continue;
    const text = `${path} cannot be excluded, because ${outer.path} is replicated as a whole`;
    findings.push(finding("exclusion-inside", text, { path: outer.path }));
  }
  const isCovered = (path: string): boolean =>
    [...paths.map((selected) => selected.path), ...exclude].some((outer) => isInside(path, outer));
  const shared = choice.omitted.flatMap(({ path, reason }) =>
    reason === SHARED && !isCovered(path) ? path : [],
  );
  const named = shared.filter((path) =>
    sightings.some((seen) => seen.path === path && ["named", "linked"].includes(seen.source)),
  );
  if (named.length > 0) {
    const text = `the configuration names ${listText(named)}, which another package owns, so it is not replicated`;
    findings.push(finding("named-not-replicated", text));
  }
  return [...findings, ...checkLeftOut(sightings.filter(({ path }) => !isCovered(path)))];
}

function problemOf(path: string, isAdded: boolean): string | null {
  const parsed = parseReplicatedDirectory(path);
  if (!parsed.ok) return parsed.error;
  if (isSystemDirectory(path)) return "is a system directory and cannot be replicated";
  if (path.includes(",") || path !== path.trim()) {
    return "has a comma or ends with a space, which a list of paths cannot express";
  }
  const { kind, reason } = classifyPath(path);
  return isAdded && kind === "node" ? `cannot be replicated: ${reason}` : null;
}

type LeftOut =
  "node-host-key" | "written-not-replicated" | "written-in-container" | "administrator-home";

function checkLeftOut(sightings: Inspection["sightings"]): Finding[] {
  const findings: Finding[] = [];
  const report = (
    key: LeftOut,
    matches: (seen: Inspection["sightings"][number]) => boolean,
    text: (paths: string) => string,
  ): void => {
    const paths = [...new Set(sightings.filter(matches).map(({ path }) => path))];
    if (paths.length > 0) findings.push(finding(key, text(listText(paths))));
  };
  report(
    "node-host-key",
    ({ path, source }) => NODE_HOST_KEY.test(path) && (source === "named" || source === "argument"),
    (paths) =>
      `the application uses the node's own host key ${paths}, so clients see another key after a failover`,
  );
  report(
    "written-not-replicated",
    ({ path, source, fileSystem }) =>
      source === "written" &&
      ["program", "node"].includes(classifyPath(path, fileSystem).kind) &&
      !/\/(?:containers|docker|containerd)\//u.test(path),
    (paths) => `the application writes ${paths}, which cannot be replicated`,
  );
  report(
    "written-in-container",
    ({ path, source }) =>
      source === "written" &&
      CONTAINER_LAYER.test(path) &&
      classifyPath(path.replace(/^.*?\/merged(?=\/)/u, "")).reason === undefined,
    (paths) => `a container writes outside its volumes, to ${paths}`,
  );
  report(
    "administrator-home",
    ({ source, path }) => source === "login-home" && !isSystemDirectory(path),
    (paths) =>
      `the application can serve the owners of ${paths}, but an administrator's home is not replicated, so that logins work on both nodes`,
  );
  return findings;
}

export function checkDisks(
  surveys: { readonly primary: Survey; readonly standby: Survey },
  nodes: NodePair,
  stores: readonly string[] = [],
): Finding[] {
  const findings: Finding[] = [];
  for (const role of ["primary", "standby"] as const) {
    for (const { path, writers, mounts: inside, unsuitability } of surveys[role].paths) {
      const node = nodes[role];
      if (unsuitability !== undefined) {
        const text = `${path} on ${node} ${unsuitability}, so it cannot be replicated as a single file`;
        findings.push(finding("path-refused: single file", text));
      }
      if (writers.length > 0) {
        const text = `${listText(writers)} also writes to ${path} on ${node}, and only the module's units may`;
        findings.push(finding("path-in-use", text, { units: listText(writers), path }));
      }
      const mounts = inside.filter(
        (mount) => !stores.includes(path) || DISK_IN_STORE.test(mount.slice(path.length)),
      );
      if (mounts.length > 0) {
        const key = stores.includes(path) ? "mount-inside: container store" : "mount-inside";
        const text = `${listText(mounts)} is mounted inside ${path} on ${node}`;
        findings.push(finding(key, text, { path }));
      }
    }
  }
  const needed = new Map<string, { bytes: number; freeBytes: number }>();
  for (const own of surveys.primary.paths) {
    const other = surveys.standby.paths.find(({ path }) => path === own.path);
    if (other === undefined) continue;
    if (other.type !== "missing" && other.type !== own.type) {
      const text = `${own.path} is a ${own.type} on ${nodes.primary}, but not on ${nodes.standby}`;
      findings.push(finding("path-differs", text, { standby: nodes.standby }));
    }
    // Existing files free no space, because the resync sets aside those that differ.
    const bytes = own.bytes + (needed.get(other.disk)?.bytes ?? 0);
    needed.set(other.disk, { bytes, freeBytes: other.freeBytes });
    if (own.isMeasured) continue;
    const text = `${own.path} is too large to measure in time, so its size and its owners may be incomplete`;
    findings.push(
      finding("size-unknown", text, { free: bytesText(other.freeBytes), standby: nodes.standby }),
    );
  }
  for (const [disk, { bytes, freeBytes }] of needed) {
    if (bytes <= freeBytes) continue;
    const text = `${disk} on ${nodes.standby} has ${bytesText(freeBytes)} free, but the data needs ${bytesText(bytes)}`;
    findings.push(finding("disk-full", text));
  }
  return findings;
}
