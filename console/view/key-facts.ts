/** The details of a module's roles, address and quorum, below its diagram. */
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { describeProbe, probeResults } from "#model/health/probe-results.ts";
import type { Tone } from "#model/states/node-state.ts";
import { stateViewOf } from "#model/states/state-view.ts";
import { servingText } from "./farm-view.ts";
import { durationText, listText, momentText } from "./format.ts";
import { servingNodeOf } from "./node-appearance.ts";

export interface KeyFact {
  readonly label: string;
  readonly text: string;
  /** If set, the fact is drawn as a status indicator. */
  readonly tone?: Tone;
  /** A second line, which links to `tab` if that is set. */
  readonly detail?: string;
  readonly tab?: string;
}

/** In display order. */
export function keyFacts(module: ModuleView): readonly KeyFact[] {
  const holder = servingNodeOf(module);
  const { witness, configuration } = module;
  const isMirror = configuration.mode === "mirror";
  return [
    { label: "Active on", text: isMirror ? (holder?.nodeId ?? "no node") : servingText(module) },
    { label: "Address", ...addressFact(module) },
    ...(isMirror ? [{ label: "Replication", ...replicationFact(module) }] : []),
    ...probeFact(module),
    ...maintenanceFact(module),
    {
      label: "Configuration",
      text: versionsText(module),
    },
    ...(isMirror
      ? [
          { label: "In-sync set", ...inSyncFact(module) },
          { label: "Epoch", text: `${witness?.epoch ?? 0}` },
          { label: "Lease", ...leaseFact(module) },
        ]
      : []),
  ];
}

const PROBE_TONES = {
  failed: "error",
  inconclusive: "warning",
  pending: "progress",
  off: "pending",
  answered: "success",
} as const;

/** The worst result among the serving nodes. */
function probeFact({ nodes }: ModuleView): readonly KeyFact[] {
  const results = probeResults(nodes);
  const [worst] = Object.keys(PROBE_TONES).flatMap((severity) =>
    results.filter(({ outcome }) => outcome === severity),
  );
  if (worst === undefined) return [];
  const { switchover, outcome } = worst;
  const action = switchover === undefined || outcome === "off" ? "" : `; ${switchover.text}`;
  return [
    { label: "Service probe", text: describeProbe(worst) + action, tone: PROBE_TONES[outcome] },
  ];
}

function maintenanceFact({ maintenance }: ModuleView): readonly KeyFact[] {
  if (maintenance === null) return [];
  const { untilMs, by, reason } = maintenance;
  const why = reason === "" || reason === "-" ? "" : `: ${reason}`;
  const text = `until ${momentText(untilMs)}, by ${by}${why}`;
  return [{ label: "Maintenance", text, tone: "info" }];
}

type Fact = Omit<KeyFact, "label">;

function inSyncFact({ witness, configuration }: ModuleView): Fact {
  const inSync = witness?.inSync ?? [];
  if (inSync.length === 0) return { text: "none" };
  const isFull = inSync.length >= configuration.nodes.length;
  return { text: listText(inSync), tone: isFull ? "success" : "warning" };
}

/** The lease's holder and the voters that granted it. */
function leaseFact(module: ModuleView): Fact {
  const holder = module.nodes.find(
    ({ report, silent }) => !silent && (report?.quorum?.grant ?? null) !== null,
  );
  const grant = holder?.report?.quorum?.grant ?? null;
  if (holder !== undefined && grant !== null) {
    const voters = grant.voters.length === 0 ? "" : ` (granted by ${listText(grant.voters)})`;
    return { text: `${holder.nodeId}${voters}`, tone: "success" };
  }
  const fenced = module.nodes.find((node) => {
    const { isReachable, isFenced, isHandingOver } = stateViewOf(node);
    return isReachable && isFenced && !isHandingOver;
  });
  if (fenced !== undefined) return { text: `none: ${fenced.nodeId} is fenced`, tone: "error" };
  return { text: "none" };
}

function addressFact({ address, nodes, configuration }: ModuleView): Fact {
  if (configuration.mode !== "mirror") return farmAddressFact(address);
  const reportedVip = nodes.flatMap(({ report }) => report?.vips ?? [])[0]?.address;
  const shown = address.address ?? reportedVip ?? "";
  const holder = nodes.find(
    ({ report, silent }) => !silent && report?.vips.some((vip) => vip.present),
  );
  const target = address.wantedNode ?? holder?.nodeId ?? "no node";
  switch (address.state) {
    case "confirmed":
      return { text: `${shown} on ${target}, confirmed`.trim(), tone: "success" };
    case "requested":
      if (target === "no node") return { text: `${shown}: no primary`.trim() };
      return { text: `${shown} to ${target}, move requested`.trim(), tone: "progress" };
    case "failed":
      return { text: `${shown}: ${address.text}`, tone: "error" };
    case "unknown":
      return {
        text: `${shown}: unknown${address.text === "" ? "" : ` (${address.text})`}`,
        tone: "pending",
      };
    case "none":
      return { text: shown === "" ? "none" : `${shown}, managed by the node` };
  }
}

/** A farm's address routes to all of its nodes. */
function farmAddressFact({ state, address, text }: ModuleView["address"]): Fact {
  const description = [address ?? "", text].filter((part) => part !== "").join(": ");
  switch (state) {
    case "confirmed":
      return { text: description, tone: "success" };
    case "requested":
      return { text: description, tone: "progress" };
    case "failed":
      return { text: description, tone: "error" };
    case "unknown":
      return { text: description || "unknown", tone: "pending" };
    case "none":
      return { text: "external load balancer with per-node health checks" };
  }
}

function replicationFact(module: ModuleView): Fact {
  const reporting = module.nodes.filter(({ silent }) => !silent);
  const isCopying = reporting.some(({ report }) => report?.replication?.resync != null);
  if (isCopying) return { text: "resyncing", tone: "progress" };
  const attached = reporting.filter(({ report }) => report?.replication?.attached === true);
  if (attached.length < 2) return { text: "disconnected", tone: "stopped" };
  const lagMs = Math.max(...attached.map(({ report }) => report?.replication?.lagMs ?? 0));
  return { text: `connected, lag ${durationText(lagMs)}`, tone: "success" };
}

/** The active version, the nodes that run another one, and the pending version. */
function versionsText({ nodes, configuration, versions }: ModuleView): string {
  const active = versions?.active ?? configuration.version;
  const behind = nodes.flatMap(({ nodeId, version, report }) => {
    const running = version?.running ?? report?.configurationVersion ?? active;
    return running === active ? [] : [`${nodeId} runs ${running}`];
  });
  const pending = versions?.pending == null ? "" : `; ${versions.pending} pending until a restart`;
  return `version ${active}${behind.length === 0 ? "" : ` (${listText(behind)})`}${pending}`;
}
