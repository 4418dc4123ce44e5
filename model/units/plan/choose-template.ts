/** Chooses between a ready template and the generic one, and with it the paths to replicate. */
import type { Inspection } from "../../contract/protect/inspection.ts";
import type { OmittedPath, PlanRequest } from "../../contract/protect/protect.ts";
import { isInside } from "../../module/directory.ts";
import { classifyPath } from "../../protect/classify-path.ts";
import { type SelectedPath, type Selection, selectPaths } from "./select-paths.ts";

export const GENERIC_TEMPLATE = "mirror";
const EXTRA_PATHS = "extra_directories";

export type ReadyCandidate = { readonly template: string; readonly values: Record<string, string> };
export type ReadyTemplate = ReadyCandidate & {
  readonly parameters: readonly string[];
  /** The paths that the template replicates with these values. */
  readonly paths: readonly string[];
};
export type Choice = Selection & {
  readonly ready: ReadyCandidate | null;
  /** The template makes the server listen where clients connect. */
  readonly setsListenAddress: boolean;
};

/** A ready template controls one unit, so that unit must be the only one with processes. */
export function readyCandidate(
  { installations, units }: Inspection,
  request: PlanRequest,
): ReadyCandidate | null {
  const [only, other] = units.filter(({ unit, processes }) => processes > 0 && !unit.includes("*"));
  if (request.generic || only === undefined || other !== undefined) return null;
  if (units.some(({ relation }) => relation === "companion")) return null;
  for (const { template, found } of installations) {
    const match = found.find(({ values }) => `${values["service"]}.service` === only.unit);
    if (match !== undefined) return { template, values: match.values };
  }
  return null;
}

export const overlap = (a: string, b: string): boolean => isInside(a, b) || isInside(b, a);

/** The single files to mount. A package manager must be able to replace its own. */
export const mountedFiles = (
  { paths, ready }: Choice,
  { sightings, ownership }: Inspection,
): string[] =>
  paths
    .filter(({ path, type }) => ready === null && type === "file" && ownership[path] === undefined)
    .map(({ path }) => path)
    .filter((path) => sightings.some((seen) => seen.path === path && seen.isInPlace));

export function choosePaths(
  inspection: Inspection,
  request: PlanRequest,
  ready: ReadyTemplate | null,
): Choice {
  const { exclude = [] } = request;
  const found = selectPaths(inspection, exclude);
  const generic = { ...found, ready: null, setsListenAddress: false };
  if (ready === null) return generic;
  const isInTemplate = (path: string): boolean => ready.paths.some((own) => overlap(own, path));
  const added = inspection.sightings.filter(
    ({ source, path }) => source === "added" && !ready.paths.some((own) => isInside(path, own)),
  );
  if ([...exclude, ...added.map(({ path }) => path)].some(isInTemplate)) return generic;
  const others = found.paths.filter(({ path }) => !isInTemplate(path));
  const extras = others.filter(
    ({ role, sources }) =>
      sources.includes("added") ||
      (role === "state" && (sources.includes("written") || sources.includes("named"))),
  );
  const isLost = added.some(({ path }) => !extras.some((extra) => isInside(path, extra.path)));
  if (isLost || (extras.length > 0 && !ready.parameters.includes(EXTRA_PATHS))) return generic;
  const own = ready.paths.map((path): SelectedPath => {
    const around = found.paths.find((selected) => overlap(selected.path, path));
    return {
      path,
      type: inspection.sightings.find((seen) => seen.path === path)?.type ?? "directory",
      role: classifyPath(path).kind === "configuration" ? "configuration" : "state",
      sources: [],
      evidence: [
        `replicated by the ${ready.template} template`,
        ...(around?.evidence.slice(0, 1) ?? []),
      ],
    };
  });
  const skipped = others
    .filter((path) => !extras.includes(path))
    .map(({ path, evidence }): OmittedPath => {
      const reason = `the ${ready.template} template leaves it to each node`;
      return { path, kind: "node", reason, evidence };
    });
  const extra = extras.length > 0 ? { [EXTRA_PATHS]: extras.map(({ path }) => path).join() } : {};
  // The template's mode relies on the database's flushes, which another program may never make.
  const sync = added.length > 0 ? { sync: "write" } : {};
  const setsListenAddress = ready.parameters.includes("listen");
  const listen = setsListenAddress && request.vip === undefined ? { listen: "*" } : {};
  return {
    setsListenAddress,
    paths: [...own, ...extras],
    omitted: [...skipped, ...found.omitted],
    ready: { template: ready.template, values: { ...ready.values, ...extra, ...sync, ...listen } },
  };
}
