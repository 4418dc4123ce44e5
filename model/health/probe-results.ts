import type { ModuleReport, ProbeFacts, ProbeSwitchoverFacts } from "../contract/agent/report.ts";
import type { ModuleOnNode } from "../contract/status/snapshot.ts";
import { isServing } from "../states/lifecycle.ts";

export type ProbeResult = Omit<ProbeFacts, "outcome"> & {
  /** `pending`: a node that probes this target has no result yet. */
  readonly outcome: ProbeFacts["outcome"] | "pending";
  /** The probe fails beside working clients, so its outcome is `inconclusive`. */
  readonly isBlocked?: boolean;
  readonly switchover?: ProbeSwitchoverFacts | undefined;
};

/** One result for each node whose application is up by its own checkers. */
export function probeResults(nodes: readonly ModuleOnNode[]): readonly ProbeResult[] {
  const current = nodes.filter(({ silent }) => !silent);
  return current
    .filter(({ report }) => report?.readiness === "Ready" && isServing(report.state))
    .map((node): ProbeResult => {
      const { nodeId: target, report } = node;
      const result = resultFor(target, current);
      if (result.outcome === "failed" && report?.hasClients === true) {
        return {
          ...result,
          outcome: "inconclusive",
          isBlocked: true,
          switchover: report.probeSwitchover,
        };
      }
      // Each node is probed by the one before it, and by itself.
      const probers = [nodes.at(nodes.indexOf(node) - 1), node];
      const awaited = probers.find((prober) => prober && awaitsResult(prober, target));
      if (awaited === undefined || result.outcome === "failed" || isOff(report?.probes)) {
        return { ...result, switchover: report?.probeSwitchover };
      }
      return {
        target,
        outcome: "pending",
        text: `waiting for the first probe by ${awaited.nodeId}`,
      };
    });
}

const isOff = (probes: readonly ProbeFacts[] = []): boolean =>
  probes.some(({ outcome }) => outcome === "off");

/** False for a node that does not probe, whose result would never come. */
export function awaitsResult(
  { report, silent }: Pick<ModuleOnNode, "report" | "silent">,
  target: string,
): boolean {
  if (silent || report?.probes === undefined || report.state === "STOP") return false;
  return !isOff(report.probes) && !report.probes.some((probe) => probe.target === target);
}

function resultFor(target: string, nodes: readonly ModuleOnNode[]): ProbeFacts {
  const probes = nodes.flatMap(({ nodeId, report }) =>
    (report?.probes ?? [])
      .filter((probe) => probe.target === target)
      .map((probe) => ({ probe, isOutside: nodeId !== target })),
  );
  const best =
    probes.find(({ probe }) => probe.outcome === "failed") ??
    probes.find(({ probe, isOutside }) => isOutside && probe.outcome === "answered") ??
    probes.find(({ isOutside }) => isOutside) ??
    probes.find(({ probe }) => probe.outcome === "off");
  return best?.probe ?? { target, outcome: "off", text: "no other node is probing it" };
}

export const describeProbe = ({ outcome, text }: ProbeResult): string =>
  outcome === "off" || outcome === "inconclusive" ? `not verified from outside: ${text}` : text;

/** The reporting primary knows that the probe of its service fails. */
export const isSwitchoverDue = ({ probeSwitchover }: ModuleReport): boolean =>
  ["waiting", "blocked", "clientsArrive"].includes(probeSwitchover?.state ?? "");
