/** Derives the start and end times of a module's service from a node's report. Pure. */
import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { ServiceChange } from "#model/health/service-history.ts";
import { isServing } from "#model/states/lifecycle.ts";
import type { NewEvent } from "../../state/event-log.ts";
import type { ReportRecord } from "../../state/records.ts";

export interface ReceivedReport {
  readonly nodeId: string;
  readonly before: ReportRecord | null;
  readonly current: ReportRecord;
  readonly events: readonly NewEvent[];
}

const isReady = (module: ModuleReport | undefined): boolean =>
  module !== undefined && isServing(module.state) && module.readiness === "Ready";

/** `vanished` means that the node's agent ended without reporting the end of its service. */
export function serviceChanges(received: ReceivedReport, moduleId: string): ServiceChange[] {
  const { nodeId, before, current, events } = received;
  const [previous, module] = [before, current].map((record) =>
    record?.report.modules.find((entry) => entry.moduleId === moduleId),
  );
  const changes: ServiceChange[] = [];
  // After a control plane upgrade, an already running service logs no new `serviceUp` event.
  if (before !== null && before.isInHistory !== true && isReady(previous)) {
    const atMs = before.receivedAtMs;
    changes.push({ kind: "began", nodeId, atMs, id: `${atMs}` });
  }
  if (before !== null && before.report.instanceId !== current.report.instanceId) {
    const isSameBoot = before.report.bootId === current.report.bootId;
    changes.push({
      kind: "vanished",
      nodeId,
      atMs: before.receivedAtMs,
      cause: isSameBoot ? `the agent on ${nodeId} failed` : `${nodeId} crashed or lost power`,
      // A new agent may report before it has adopted the module.
      keepsServing: isSameBoot && (module === undefined || isServing(module.state)),
    });
  }
  changes.push(
    ...events
      .filter((event) => event.moduleId === moduleId)
      .flatMap((event) => changesOf(nodeId, event)),
  );
  return changes;
}

const SERVICE_EVENTS = ["serviceUp", "serviceDown", "probeFailed", "probeCleared"];

/** An outage need not change a node's state, so the status takes its time from these. */
export function serviceChangeTimes(
  before: ReportRecord | undefined,
  modules: readonly ModuleReport[],
  events: readonly NewEvent[],
): ReportRecord["serviceChangedAtMs"] {
  const times = modules.flatMap(({ moduleId }) => {
    const logged = events
      .filter((event) => event.moduleId === moduleId && SERVICE_EVENTS.includes(event.kind))
      .map(({ atMs }) => Math.round(atMs));
    const known = Object.entries(before?.serviceChangedAtMs ?? {}).find(([id]) => id === moduleId);
    const atMs = Math.max(known?.[1] ?? 0, ...logged);
    return atMs === 0 ? [] : [[moduleId, atMs] as const];
  });
  return times.length === 0 ? undefined : Object.fromEntries(times);
}

function changesOf(nodeId: string, event: NewEvent): ServiceChange[] {
  const { agoMs, target, peer, lastHeardAtMs, from, to } = event.data ?? {};
  const { text: cause, dedupeKey: id = "" } = event;
  const atMs = Math.max(0, Math.round(event.atMs - (typeof agoMs === "number" ? agoMs : 0)));
  switch (event.kind) {
    case "serviceUp":
      return [{ kind: "began", nodeId, atMs, id }];
    case "serviceDown":
      return [
        { kind: "ended", nodeId, atMs, cause, isGraceful: event.data?.["isFailure"] === false },
      ];
    case "probeFailed":
      return [{ kind: "began", nodeId: String(target), prober: nodeId, atMs, id, cause }];
    case "probeCleared":
      return [{ kind: "ended", nodeId: String(target), prober: nodeId, atMs }];
    case "clientsChanged":
      return event.data?.["hasClients"] === true
        ? [{ kind: "began", nodeId, prober: nodeId, atMs, id }]
        : [{ kind: "ended", nodeId, prober: nodeId, atMs }];
    case "peerLost":
      return [
        {
          kind: "lost",
          nodeId: String(peer),
          atMs: typeof lastHeardAtMs === "number" ? Math.round(lastHeardAtMs) : atMs,
        },
      ];
    case "peerBack":
      return [{ kind: "back", nodeId: String(peer), atMs }];
    case "stateChanged":
      return [
        ...(from === "STOP" ? [{ kind: "started", nodeId, atMs } as const] : []),
        ...(to === "ALONE" || to === "PRIM" ? [{ kind: "promoted", nodeId, atMs } as const] : []),
      ];
    default:
      return [];
  }
}
