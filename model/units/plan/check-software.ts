/** Finds the faults of units and packages that no sync of the standby resolves. */
import type { InspectedPackage, Inspection, Survey } from "../../contract/protect/inspection.ts";
import { type Finding, finding, listText, type NodePair } from "../../protect/findings.ts";

/** The server does not need these packages of its family. */
const ACCESSORY = /(?:-(?:docs?|dev|devel|dbg|dbgsym|utils|tools)|clients?(?:-[\d.]+)?)$/u;
export const isAccessory = (name: string): boolean => ACCESSORY.test(name);

/** `1:4.17.12+dfsg-0+deb12u1` has the series `4.17`. Data formats rarely change within a series. */
const seriesOf = (version: string): string =>
  /^(?:\d+:)?(\d+(?:\.\d+)?)/u.exec(version)?.[1] ?? version;

/** The listed units that run themselves or through one of their parts. */
export const runningUnits = (units: Inspection["units"]): string[] =>
  units
    .filter(({ relation }) => relation === "listed")
    .map(({ unit }) => unit)
    .filter((name) => units.some((one) => one.isRunning && [one.unit, one.partOf].includes(name)));

export function checkUnits({ units }: Inspection, { primary }: NodePair): Finding[] {
  const findings = units.flatMap(({ refusal }) =>
    refusal === null
      ? []
      : [finding("unit-refused", refusal.why, { alternative: refusal.instead })],
  );
  const listed = units.filter(({ relation }) => relation === "listed");
  const running = runningUnits(units);
  const stopped = listed.map(({ unit }) => unit).filter((unit) => !running.includes(unit));
  if (stopped.length > 0) {
    const key = stopped.length === listed.length ? "not-running" : "not-running: some units";
    const text = `${listText(stopped)} is not running on ${primary}, so its files and ports cannot be inspected`;
    findings.push(finding(key, text, { units: stopped.join(" "), primary }));
  }
  return findings;
}

/** After a power cut, a node would start its old containers on the unmounted directories. */
export function checkBootContainers(
  surveys: { readonly primary: Survey; readonly standby: Survey },
  nodes: NodePair,
): Finding[] {
  return (["primary", "standby"] as const).flatMap((role) => {
    const { podmanRestart } = surveys[role];
    if (podmanRestart?.isEnabled !== true) return [];
    const moving = surveys.primary.podmanRestart?.containers ?? [];
    const names = [...new Set([...moving, ...podmanRestart.containers])];
    if (names.length === 0) return [];
    return finding(
      "container-starts-at-boot",
      `podman-restart.service would start ${listText(names)} when ${nodes[role]} boots as a standby`,
      { node: nodes[role] },
    );
  });
}

export function checkPackages(
  { packages }: Inspection,
  survey: Survey,
  nodes: NodePair,
): Finding[] {
  const { primary, standby } = nodes;
  const findings: Finding[] = [];
  const isNeeded = ({ name, role }: InspectedPackage): boolean =>
    role === "main" || (role === "sibling" && !isAccessory(name));
  // The sync installs them, unless the node has neither apt nor dnf.
  const missing = survey.lacking?.packages
    ? []
    : packages.filter(({ name }) => survey.packages[name] === undefined);
  const needed = missing.filter(isNeeded).map(({ name }) => name);
  const libraries = missing.filter(({ role }) => role === "library").map(({ name }) => name);
  if (needed.length > 0) {
    const text = `${standby} lacks ${listText(needed)}`;
    findings.push(finding("package-missing", text, { standby, names: needed.join(" ") }));
  } else if (libraries.length > 0) {
    const text = `${standby} lacks ${listText(libraries)}, which the application has loaded on ${primary}`;
    findings.push(finding("library-missing", text, { standby, names: libraries.join(" ") }));
  }
  for (const { name, version } of packages.filter(({ role }) => role === "main")) {
    const other = survey.packages[name];
    if (other === undefined || other === version || survey.lacking?.packages?.includes(name))
      continue;

    const isRisky = seriesOf(other) !== seriesOf(version);
    const text = `${name} is ${version} on ${primary} and ${other} on ${standby}`;
    findings.push(finding(isRisky ? "version-differs" : "version-differs: same series", text));
  }
  return findings;
}
