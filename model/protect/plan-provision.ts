/** Decides what `protect` adds to the other node, and which findings that resolves. */
import type { Inspection, Survey } from "../contract/protect/inspection.ts";
import type { Provision } from "../contract/protect/standby.ts";
import { neededPaths } from "../standby/manifest.ts";
import type { Finding } from "./findings.ts";

const COPIED = [
  "unit-missing",
  "unit-differs",
  "program-missing",
  "image-missing",
  "passwords-not-replicated",
];
const INSTALLED = ["package-missing", "library-missing"];

/** Undefined if a node runs a release without manifests. */
export function planProvision(
  { needs, sightings }: Inspection,
  surveys: { readonly primary: Survey; readonly standby: Survey },
  scope: Parameters<typeof neededPaths>[1],
): Provision | undefined {
  const { lacking, missingImages, units } = surveys.standby;
  if (needs === undefined || lacking === undefined) return undefined;
  const differing = surveys.primary.units
    .filter(({ unit, digest }) =>
      units.some((other) => other.unit === unit && other.digest !== digest),
    )
    .map(({ unit }) => unit);
  const definesOne = (path: string): boolean =>
    sightings.some(
      (seen) => seen.source === "unit-file" && seen.path === path && differing.includes(seen.by),
    );
  return {
    packages: needs.packages
      .filter(({ name }) => lacking.packages?.includes(name))
      .map(({ name, version, role }) => ({ name, version, role })),
    paths: neededPaths(needs.paths, scope)
      .map((needed) => ({ ...needed, isReplaced: !lacking.paths.includes(needed.path) }))
      .filter(({ path, isReplaced }) => !isReplaced || definesOne(path)),
    images: missingImages,
    jobCount: needs.jobCount,
  };
}

export const isProvisioned = ({ code }: Finding, { lacking }: Survey): boolean =>
  COPIED.includes(code) || (INSTALLED.includes(code) && lacking?.packages !== null);
