/** Lists what a cluster still lacks of a release, for doctor, the fleet and the upgrade job. */
import type { NodeReport } from "../contract/agent/report.ts";
import type { EarlierTemplate, PendingUpgrade } from "../contract/jobs/upgrades.ts";

export type UpgradeReport = Pick<NodeReport, "agentVersion" | "oldProcesses" | "modules">;

const PROCESS_NAMES = new Map([
  ["guard", "the guard"],
  ["data", "a data process"],
]);

/** A prerelease, such as `0.5.0-rc1`, is older than its release. */
export function isOlderRelease(version: string, than: string): boolean {
  const keyOf = (text: string): string => {
    const [, numbers = "", suffix = ""] = /^([\d.]*)(-[^+]*)?/u.exec(text) ?? [];
    return `${numbers}${suffix || "~"}`.replace(/\d+/gu, (digits) => digits.padStart(9, "0"));
  };
  return keyOf(version) < keyOf(than);
}

/**
 * Why no package may be installed on the node; null if one may. An agent of 0.6.0 does not report the
 * release of its old processes, and later agents cannot work with those of 0.5.0.
 */
export function oldProcessObstacle(
  nodeId: string,
  report: UpgradeReport & Pick<NodeReport, "patch">,
): string | null {
  const { agentVersion, oldProcesses = [], patch } = report;
  if (oldProcesses.length === 0 || !agentVersion.startsWith("0.6.")) return null;
  // A failed installation may have replaced their files. The package checks the guard itself.
  if (patch?.state === "failed") return null;
  return `${nodeId} still runs processes from before its installation of ${agentVersion}: switch its modules over to the other node, and run systemctl restart mirrorfarm on ${nodeId}.`;
}

function pendingOnNode(release: string, subject: string, report: UpgradeReport): PendingUpgrade[] {
  const { agentVersion, oldProcesses = [] } = report;
  if (isOlderRelease(agentVersion, release)) {
    const text = `${subject} runs Mirrorfarm ${agentVersion} instead of ${release}`;
    return [{ kind: "package", subject, text }];
  }
  if (oldProcesses.length === 0) return [];
  const names = oldProcesses.map((name) => PROCESS_NAMES.get(name) ?? name).join(" and ");
  const verb = oldProcesses.length === 1 ? "runs" : "run";
  const text = `${names} on ${subject} still ${verb} the code from before the last upgrade`;
  return [{ kind: "processes", subject, text }];
}

function pendingInModule(subject: string, { name, release }: EarlierTemplate): PendingUpgrade {
  return name === null
    ? { kind: "edited", subject, text: `${subject} has edited scripts from release ${release}` }
    : { kind: "template", subject, text: `${subject} has the ${name} template of ${release}` };
}

/**
 * `reports` are by node. `stored` has the templates of the modules' active versions, if the caller
 * has read their archives: agents report a module's template only since 0.5.0.
 */
export function pendingUpgrades(
  release: string,
  reports: ReadonlyMap<string, UpgradeReport>,
  stored: ReadonlyMap<string, EarlierTemplate> = new Map(),
): PendingUpgrade[] {
  const reported = [...reports.values()]
    .flatMap(({ modules }) => modules)
    .flatMap(({ moduleId, earlierTemplate }) =>
      earlierTemplate === undefined ? [] : [[moduleId, earlierTemplate] as const],
    );
  return [
    ...[...reports].flatMap(([nodeId, report]) => pendingOnNode(release, nodeId, report)),
    ...[...new Map([...reported, ...stored])].map((entry) => pendingInModule(...entry)),
  ];
}
