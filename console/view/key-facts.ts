/** The second row of a module's overview: readiness, last failover, checks and version. */
import type { Preflight } from "#model/contract/diagnostics/preflight.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { describeProbe, probeResults } from "#model/health/probe-results.ts";
import type { Tone } from "#model/states/node-state.ts";
import { downText, failoverName } from "./failover-drawing.ts";
import { ageText, listText, momentText } from "./format.ts";

export interface KeyFact {
  readonly label: string;
  readonly text: string;
  /** If set, the fact is drawn as a status indicator. */
  readonly tone?: Tone;
  /** A second line, which links to `tab` if that is set. */
  readonly detail?: string;
  readonly tab?: string;
}
export type Fact = Omit<KeyFact, "label">;

interface Sources {
  readonly readiness: Preflight | "checking" | "unknown";
  readonly nowMs: number;
}

/** In display order. */
export function keyFacts(module: ModuleView, { readiness, nowMs }: Sources): readonly KeyFact[] {
  const isMirror = module.configuration.mode === "mirror";
  const tab = isMirror ? "failovers" : "nodes";
  return [
    { label: "Failover readiness", ...readinessFact(readiness), tab },
    ...(isMirror ? [{ label: "Last failover", ...failoverFact(module, nowMs), tab }] : []),
    { label: "Checkers", ...checkersFact(module), tab: "checkers" },
    { label: "Version", ...versionFact(module, nowMs), tab: "configuration" },
    ...maintenanceFact(module),
  ];
}

function readinessFact(readiness: Sources["readiness"]): Fact {
  if (typeof readiness === "string") return { text: readiness, tone: "pending" };
  const { outcome, findings } = readiness;
  const subjects = findings.filter((one) => one.outcome === outcome).map(({ subject }) => subject);
  const more = subjects.length > 1 ? ` and ${subjects.length - 1} more` : "";
  const detail = `${subjects[0] ?? "details"}${more}`;
  if (outcome === "red") return { text: "at risk", tone: "error", detail };
  if (outcome === "unknown") return { text: "not verified", tone: "warning", detail };
  // Passed checks do not prove a failover, so the text claims no more.
  return { text: "checks pass", tone: "success", detail: "show the checks" };
}

function failoverFact({ lastFailover }: ModuleView, nowMs: number): Fact {
  if (lastFailover === null || lastFailover.kind === "start")
    return { text: "none", detail: "test a failover" };
  const [change = ""] = failoverName(lastFailover)
    .toLowerCase()
    .split(/ (?:from|on) /);
  const kind = lastFailover.restore?.text ?? change;
  const downtime = downText(lastFailover.serviceDownMs);
  return {
    text: ageText(lastFailover.startedAtMs, nowMs),
    detail: lastFailover.kind === "failover" ? downtime : `${kind}, ${downtime}`,
  };
}

/** Only reporting nodes count. A checker is not up while a node awaits its first result. */
function checkersFact(module: ModuleView): Fact {
  const results = module.nodes.flatMap(({ nodeId, report, silent }) =>
    (silent ? [] : (report?.resources ?? [])).map((resource) => ({ ...resource, nodeId })),
  );
  const probe = probeFact(module);
  const detail = probe === null ? "rules and history" : `service probe: ${probe.word}`;
  const [down, ...moreDown] = results.filter(({ value }) => value === "down");
  if (down !== undefined) {
    const more = moreDown.length === 0 ? "" : `, and ${moreDown.length} more`;
    return { text: `${down.name} is down on ${down.nodeId}${more}`, tone: "error", detail };
  }
  const all = new Set(results.map(({ name }) => name));
  const up = new Set(results.filter(({ value }) => value === "up").map(({ name }) => name));
  for (const { name, value } of results) if (value === "init") up.delete(name);
  if (all.size === 0) return { text: "no results", detail };
  const tone = up.size === all.size ? "success" : "pending";
  return { text: `${up.size} of ${all.size} up`, tone, detail };
}

/** Worst first. */
const PROBE_STYLES = {
  failed: { tone: "error", word: "failed" },
  inconclusive: { tone: "warning", word: "inconclusive" },
  pending: { tone: "progress", word: "pending" },
  off: { tone: "pending", word: "not verified" },
  answered: { tone: "success", word: "passed" },
} as const;

interface ProbeFact {
  readonly text: string;
  readonly tone: Tone;
  readonly word: string;
}

/** The worst result among the serving nodes; null if no node serves. */
export function probeFact({ nodes }: ModuleView): ProbeFact | null {
  const results = probeResults(nodes);
  const [worst] = Object.keys(PROBE_STYLES).flatMap((severity) =>
    results.filter(({ outcome }) => outcome === severity),
  );
  if (worst === undefined) return null;
  const { switchover, outcome } = worst;
  const action = switchover === undefined || outcome === "off" ? "" : `; ${switchover.text}`;
  return { text: describeProbe(worst) + action, ...PROBE_STYLES[outcome] };
}

/** The active version, the nodes that run another one, and the pending version. */
function versionFact({ nodes, configuration, versions }: ModuleView, nowMs: number): Fact {
  const active = versions?.active ?? configuration.version;
  const behind = nodes.flatMap(({ nodeId, version, report }) => {
    const running = version?.running ?? report?.configurationVersion ?? active;
    return running === active ? [] : [`${nodeId} runs ${running}`];
  });
  const pending = versions?.pending == null ? "" : `${versions.pending} is pending until a restart`;
  const detail = [listText(behind), pending].filter((note) => note !== "").join("; ");
  if (detail !== "") return { text: `${active}`, tone: "info", detail };
  return { text: `${active}`, detail: `uploaded ${ageText(configuration.uploadedAtMs, nowMs)}` };
}

function maintenanceFact({ maintenance }: ModuleView): readonly KeyFact[] {
  if (maintenance === null) return [];
  const { untilMs, by, reason } = maintenance;
  const why = reason === "" || reason === "-" ? "" : `: ${reason}`;
  const detail = `by ${by.replace(/^person:/, "")}${why}`;
  return [{ label: "Maintenance", text: `until ${momentText(untilMs)}`, detail }];
}
