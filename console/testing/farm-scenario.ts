/** A web farm on three nodes: one serves, one is being drained, one is stopped. See scenarios.ts. */
import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { ModuleOnNode, ModuleView } from "#model/contract/status/snapshot.ts";
import { moduleHealth } from "#model/states/module-health.ts";

type NodeSpec = Pick<ModuleReport, "state" | "readiness" | "why"> &
  Pick<Required<ModuleReport>, "farm">;

const NODES: readonly NodeSpec[] = [
  { state: "UP", readiness: "Ready", why: "serving", farm: { weight: 100, drain: null } },
  {
    state: "UP",
    readiness: "Ready",
    farm: { weight: 0, drain: { untilMs: null } },
    why: "drained: no new connections until started again",
  },
  {
    state: "STOP",
    readiness: "NotReady",
    farm: { weight: 0, drain: null },
    why: "stopped",
  },
];

const onNode = (spec: NodeSpec, index: number, nowMs: number): ModuleOnNode => ({
  nodeId: `node${index + 1}`,
  report: {
    moduleId: "web",
    mode: "farm",
    ...spec,
    sinceMs: nowMs - 3_600_000,
    vips: [],
    quorum: null,
    replication: null,
    configurationVersion: 1,
    resources:
      spec.state === "UP" ? [{ name: "tcp.web", value: "up", sinceMs: nowMs - 3_600_000 }] : [],
  },
  receivedAtMs: nowMs - 400,
  silent: false,
  possibleLoss: null,
});

export function farmModule(nowMs: number): ModuleView {
  const nodes = NODES.map((spec, index) => onNode(spec, index, nowMs));
  const { health, why } = moduleHealth({
    kind: "farm",
    inSync: null,
    primary: null,
    isWanted: true,
    isTakeoverUnderWay: false,
    nodes: nodes.map(({ nodeId, report }) => ({
      nodeId,
      state: report?.state ?? "STOP",
      status: report?.readiness ?? "NotReady",
      isFenced: false,
      isReachable: true,
      resyncPercent: null,
      reason: report?.why ?? "",
      isDraining: report?.farm?.drain != null,
    })),
  });
  return {
    part: "module",
    revision: 10,
    id: "web",
    health,
    why,
    sinceMs: nowMs - 42_000,
    configuration: {
      id: "web",
      mode: "farm",
      version: 1,
      sha256: "b".repeat(64),
      bytes: 2_048,
      nodes: nodes.map(({ nodeId }) => nodeId),
      uploadedAtMs: nowMs - 86_400_000,
      uploadedBy: "person:ann",
    },
    witness: null,
    address: {
      driver: "aws-target-group",
      address: "web",
      wantedNode: null,
      epoch: 0,
      state: "confirmed",
      text: "web routes to node1",
      sinceMs: nowMs - 42_000,
    },
    nodes,
    maintenance: null,
    lastFailover: null,
  };
}
