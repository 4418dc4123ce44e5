/** The findings of `mirrorfarm doctor` about the application itself. Pure. */
import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import type { ModuleOnNode } from "#model/contract/status/snapshot.ts";
import { describeProbe, probeResults } from "#model/health/probe-results.ts";

const HANG_UNDETECTED =
  "no checker sends a request, so a hang is not detected (set the template's url, or add an <http> or <command> checker)";

const sendsRequests = ({ report }: ModuleOnNode): boolean =>
  report?.resources?.some(({ name }) => /^(?:http|command|custom)\./.test(name)) === true;

/** A failed probe is listed among the problems. */
export function probeFindings(nodes: readonly ModuleOnNode[]): readonly PreflightFinding[] {
  return probeResults(nodes).flatMap((probe): PreflightFinding[] => {
    const subject = `service ports of ${probe.target}`;
    const text = describeProbe(probe);
    if (probe.outcome === "answered") {
      const caveat = nodes.some(sendsRequests) ? "" : `; ${HANG_UNDETECTED}`;
      return [{ subject, outcome: "green", text: text + caveat }];
    }
    if (probe.outcome !== "inconclusive") return [];
    const remedy =
      "allow these ports between the nodes, and check the application's listen address";
    return [{ subject, outcome: "unknown", text, remedy }];
  });
}

/** Passes even if the probe switchover is off, because a failover does not depend on it. */
export function switchoverFindings(nodes: readonly ModuleOnNode[]): readonly PreflightFinding[] {
  const switchover = probeResults(nodes)[0]?.switchover;
  if (
    switchover === undefined ||
    !["off", "invalid", "armed", "disarmed"].includes(switchover.state)
  )
    return [];
  const { state, text, remedy } = switchover;
  const outcome = state === "invalid" ? "red" : "green";
  return [{ subject: "action on a failed probe", outcome, text, remedy }];
}

/** Releases that differ only in their last number share a data format. */
const seriesOf = (version: string): string => version.replace(/\.\d+$/, "");

export function versionFindings(nodes: readonly ModuleOnNode[]): readonly PreflightFinding[] {
  const installed = nodes.flatMap(({ nodeId, report, silent }) => {
    const version = report?.applicationVersion;
    return silent || version === undefined ? [] : [{ nodeId, version }];
  });
  if (installed.length < 2) return [];
  const subject = "application version";
  const text = installed.map(({ nodeId, version }) => `${version} on ${nodeId}`).join(", ");
  const series = new Set(installed.map(({ version }) => seriesOf(version)));
  if (series.size === 1) return [{ subject, outcome: "green", text }];
  const remedy = "install the same release on both nodes: one may not read the other's data";
  return [{ subject, outcome: "red", text, remedy }];
}
