/**
 * Deterministic snapshots of a two-node mirror in every condition that the console shows. Health
 * and its explanation come from model/states, so pages are tested with the real texts.
 */

import type {
  MaintenanceFacts,
  ModuleReport,
  ReplicationTraffic,
  ResyncProgress,
} from "#model/contract/agent/report.ts";
import type { BackupStatus } from "#model/contract/jobs/backups.ts";
import type { Availability } from "#model/contract/status/availability.ts";
import type { LastComparison } from "#model/contract/status/comparison.ts";
import type { EventRecord } from "#model/contract/status/events.ts";
import type {
  ClusterSnapshot,
  ModuleOnNode,
  ModuleView,
  NodeView,
} from "#model/contract/status/snapshot.ts";
import type { NodeUsage } from "#model/contract/status/usage.ts";
import { possibleLoss } from "#model/quorum/possible-loss.ts";
import { moduleHealth } from "#model/states/module-health.ts";
import { resyncOf } from "#model/states/resync-text.ts";
import { farmModule } from "./farm-scenario.ts";

export const SCENARIOS = [
  "empty",
  "first-start",
  "normal",
  "unprotected",
  "recovering",
  "failing-over",
  "down",
  "stopped",
  "maintenance",
  "farm",
  "hostile",
] as const;
export type Scenario = (typeof SCENARIOS)[number];

/** The current time in all scenarios: 23 November 2026, 12:00 UTC. */
export const NOW_MS = Date.UTC(2026, 10, 23, 12);
export const CLUSTER = "prod";
export const STORE = "store_fake";

/** Markup that pages must render as text. */
export const HOSTILE_TEXT = `<img src=x onerror="window.hacked=1"><script>window.hacked=1</script>`;

interface NodeSpec {
  readonly state: ModuleReport["state"] | null;
  readonly readiness?: ModuleReport["readiness"];
  readonly why?: string;
  readonly silent?: boolean;
  readonly fenced?: boolean;
  readonly attached?: boolean;
  readonly resync?: ResyncProgress;
}
interface Condition {
  readonly first: NodeSpec;
  readonly second: NodeSpec;
  readonly inSync: readonly string[];
  readonly epoch: number;
  readonly primary: string | null;
  readonly isWanted?: boolean;
  readonly isTakeoverUnderWay?: boolean;
  readonly hasFailedOver?: boolean;
  /** When the witness removed the second node from the in-sync set. */
  readonly leftAtMs?: number;
  readonly maintenance?: MaintenanceFacts;
}

const RESYNC: ResyncProgress = {
  kind: "full",
  phase: "copying",
  doneBytes: 63 * 1024 * 1024,
  totalBytes: 100 * 1024 * 1024,
  bytesPerSecond: 118 * 1024,
};

const NORMAL: Condition = {
  first: { state: "PRIM", attached: true },
  second: { state: "SECOND", attached: true },
  inSync: ["node1", "node2"],
  epoch: 41,
  primary: "node1",
  hasFailedOver: true,
};

const CONDITIONS: Readonly<Record<Exclude<Scenario, "empty">, Condition>> = {
  "first-start": {
    first: {
      state: "WAIT",
      readiness: "NotReady",
      why: "first start: select the node with the initial data",
    },
    second: {
      state: "WAIT",
      readiness: "NotReady",
      why: "first start: select the node with the initial data",
    },
    inSync: [],
    epoch: 0,
    primary: null,
  },
  normal: NORMAL,
  // A healthy mirror; `snapshotOf` adds a degraded farm.
  farm: NORMAL,
  unprotected: {
    first: { state: "ALONE", why: "the secondary is stopped" },
    second: { state: "STOP", readiness: "NotReady", why: "stopped by an operator" },
    inSync: ["node1"],
    epoch: 41,
    primary: "node1",
  },
  recovering: {
    first: { state: "ALONE", attached: true },
    second: { state: "SECOND", readiness: "Transient", attached: true, resync: RESYNC },
    inSync: ["node1"],
    epoch: 42,
    primary: "node1",
    hasFailedOver: true,
  },
  "failing-over": {
    first: { state: "PRIM", silent: true },
    second: { state: "ALONE", readiness: "Transient", why: "running start_prim" },
    inSync: ["node2"],
    epoch: 42,
    primary: "node2",
  },
  down: {
    first: { state: "PRIM", silent: true },
    second: {
      state: "WAIT",
      readiness: "NotReady",
      why: "may be missing acknowledged writes: the in-sync set is {node1}",
    },
    inSync: ["node1"],
    epoch: 41,
    primary: "node1",
    leftAtMs: NOW_MS - 180_000,
  },
  maintenance: {
    first: { state: "PRIM", attached: true },
    second: { state: "SECOND", attached: true },
    inSync: ["node1", "node2"],
    epoch: 41,
    primary: "node1",
    maintenance: { untilMs: NOW_MS + 4_800_000, by: "person:ann", reason: "new memory" },
  },
  stopped: {
    first: { state: "STOP", readiness: "NotReady" },
    second: { state: "STOP", readiness: "NotReady" },
    inSync: ["node1", "node2"],
    epoch: 41,
    primary: null,
    isWanted: false,
  },
  hostile: {
    first: { state: "ALONE", why: HOSTILE_TEXT },
    second: { state: "WAIT", readiness: "NotReady", why: HOSTILE_TEXT },
    inSync: ["node1"],
    epoch: 41,
    primary: "node1",
  },
};

const COMPARED: LastComparison = {
  id: "schedule",
  endedAtMs: NOW_MS - 3 * 86_400_000,
  outcome: "equal",
  isMended: false,
  text: "replicas are identical (41280 files, 3210.5 MB in 64.2 s)",
  result: {
    files: 41_280,
    bytes: 3_210_500_000,
    durationMs: 64_210,
    first: [],
    differences: 0,
    unsettled: 0,
  },
};
const TRAFFIC: ReplicationTraffic = {
  intervalMs: 2_000,
  operationsPerSecond: 1_240.5,
  bytesPerSecond: 5_081_088,
  acknowledgement: {
    count: 2_481,
    medianMs: 0.125,
    p99Ms: 1,
    buckets: [
      { upToMs: 0.125, count: 1_730 },
      { upToMs: 0.25, count: 648 },
      { upToMs: 1, count: 100 },
      { upToMs: 16, count: 3 },
    ],
  },
};

const GIB = 2 ** 30;
const space = (totalGiB: number, freeGiB: number) => ({
  totalBytes: totalGiB * GIB,
  freeBytes: Math.round(freeGiB * GIB),
  totalInodes: 65_536 * totalGiB,
  freeInodes: 62_000 * totalGiB,
});
const USAGE: NodeUsage = {
  cpuPercent: 42,
  memory: { totalBytes: 4 * GIB, availableBytes: 2.5 * GIB },
  disks: [
    { path: "/", modules: [], isStateDisk: true, space: space(16, 11.2), fullInSeconds: null },
    { path: "/srv/shop", modules: ["shop"], space: space(100, 62.4), fullInSeconds: null },
  ],
};

const IDLE_USAGE: NodeUsage = {
  ...USAGE,
  cpuPercent: 9,
  memory: { totalBytes: 4 * GIB, availableBytes: 3.25 * GIB },
};

const BACKUP: BackupStatus = {
  url: "s3:s3.amazonaws.com/backups/shop",
  everyMs: 3_600_000,
  keep: "24h,daily=30",
  isAppendOnly: false,
  state: "current",
  last: {
    id: "4f1c09ab",
    atMs: NOW_MS - 720_000,
    takenOn: "node2",
    bytes: 36 * GIB,
    addedBytes: 0,
  },
  error: null,
  verifiedAtMs: null,
};

export const AVAILABILITY: Availability = {
  moduleId: "shop",
  months: [{ month: "2026-11", upMs: 86_397_860, downMs: 2_140, outages: 1, percent: 99.997 }],
  outages: [],
};

function reportOf(spec: NodeSpec, condition: Condition, isFirst: boolean): ModuleReport | null {
  if (spec.state === null) return null;
  const isPrimary = spec.state === "PRIM" || spec.state === "ALONE";
  return {
    moduleId: "shop",
    mode: "mirror",
    state: spec.state,
    readiness: spec.readiness ?? "Ready",
    why: spec.why ?? "",
    sinceMs: NOW_MS - 3 * 3_600_000,
    quorum: {
      epoch: condition.epoch,
      primary: condition.primary,
      inSync: [...condition.inSync],
      outdated: false,
      grant: isPrimary ? { voters: [isFirst ? "node2" : "node1"], remainingMs: 1_400 } : null,
      fenced: spec.fenced ?? false,
    },
    replication: {
      attached: spec.attached ?? false,
      lagMs: spec.attached === true ? 3 : 0,
      backlogBytes: spec.attached === true && isPrimary ? 8_192 : 0,
      traffic: spec.attached === true && isPrimary ? TRAFFIC : null,
      attachedSinceMs: spec.attached === true ? NOW_MS - 3 * 3_600_000 : null,
      resync: spec.resync ?? null,
      comparison: {
        running: null,
        last: isPrimary ? COMPARED : null,
        dueAtMs: isPrimary && spec.attached === true ? NOW_MS + 4 * 86_400_000 : null,
      },
      trees: ["/srv/shop"],
    },
    vips: [
      {
        address: "10.0.0.50",
        interface: isPrimary ? "eth0" : null,
        present: isPrimary && spec.readiness !== "Transient",
        epoch: condition.epoch,
      },
    ],
    resources: [
      { name: "tcp.shop", value: isPrimary ? "up" : "unknown", sinceMs: NOW_MS - 60_000 },
    ],
    probes: [{ target: "node1", outcome: "answered", text: "10.0.0.50 port 8080 answers" }],
    configurationVersion: 1,
  };
}

const COPY_AS_RECORDED = {
  outdated: false,
  isUnclean: false,
  outdatedSinceMs: null,
  copy: "live",
  sync: "write",
};

function onNode(nodeId: string, spec: NodeSpec, condition: Condition): ModuleOnNode {
  const silent = spec.silent ?? false;
  return {
    nodeId,
    report: reportOf(spec, condition, nodeId === "node1"),
    receivedAtMs: NOW_MS - (silent ? 42_000 : 400),
    silent,
    disks: silent ? undefined : USAGE.disks,
    possibleLoss: possibleLoss({
      node: nodeId,
      record: {
        inSync: condition.inSync,
        historyId: "h",
        leftAtMs: nodeId === "node2" ? (condition.leftAtMs ?? null) : null,
      },
      own: { epoch: condition.epoch, historyId: "h", ...COPY_AS_RECORDED },
      alone: [{ nodeId: "node1", changes: 214, bytes: 3_145_728, asOfMs: NOW_MS - 42_000 }].filter(
        () => nodeId === "node2" && condition.leftAtMs !== undefined,
      ),
    }),
  };
}

function moduleOf(condition: Condition, uploadedBy: string): ModuleView {
  const nodes = [
    onNode("node1", condition.first, condition),
    onNode("node2", condition.second, condition),
  ];
  const { health, why } = moduleHealth({
    kind: "mirror",
    inSync: condition.inSync,
    primary: condition.primary,
    isWanted: condition.isWanted ?? true,
    isTakeoverUnderWay: condition.isTakeoverUnderWay ?? false,
    resync: resyncOf(nodes),
    nodes: nodes.map(({ nodeId, report, silent }) => ({
      nodeId,
      state: report?.state ?? "STOP",
      status: report?.readiness ?? "NotReady",
      isFenced: report?.quorum?.fenced ?? false,
      isReachable: report !== null && !silent,
      resyncPercent: report?.replication?.resync === null ? null : 63,
      reason: report?.why ?? "",
    })),
  });
  const { epoch, primary } = condition;
  return {
    part: "module",
    revision: 10,
    id: "shop",
    configuration: {
      id: "shop",
      mode: "mirror",
      version: 1,
      sha256: "a".repeat(64),
      bytes: 4_096,
      nodes: ["node1", "node2"],
      uploadedAtMs: NOW_MS - 86_400_000,
      uploadedBy,
    },
    health,
    why,
    sinceMs: NOW_MS - 42_000,
    witness: {
      epoch,
      primary,
      inSync: [...condition.inSync],
      grant: primary === null ? null : { holder: primary, epoch, expiresAtMs: NOW_MS + 6_000 },
    },
    address: {
      driver: "arp",
      address: "10.0.0.50",
      wantedNode: primary,
      epoch,
      state: health === "Protected" || health === "Recovering" ? "confirmed" : "requested",
      text: "",
      sinceMs: NOW_MS - 42_000,
    },
    nodes,
    maintenance: condition.maintenance ?? null,
    backup: condition === NORMAL ? BACKUP : undefined,
    lastFailover:
      condition.hasFailedOver === true
        ? {
            id: "shop-41",
            module: "shop",
            kind: "failover",
            fromNode: "node2",
            toNode: "node1",
            epochBefore: 40,
            epochAfter: 41,
            startedAtMs: NOW_MS - 600_000,
            serviceDownMs: 2_140,
          }
        : null,
  };
}

function nodeView(id: string, silent: boolean, isEnrolled: boolean): NodeView {
  const peer = id === "node1" ? "node2" : "node1";
  return {
    part: "node",
    revision: 2,
    id,
    addresses: { default: `10.0.0.1${id.at(-1)}` },
    enrolled: isEnrolled,
    certificateEndsAtMs: isEnrolled ? NOW_MS + 6 * 86_400_000 : null,
    agentVersion: isEnrolled ? "0.1.0" : null,
    bootId: isEnrolled ? "boot-1" : null,
    instanceId: isEnrolled ? "instance-1" : null,
    lastReportAtMs: isEnrolled ? NOW_MS - (silent ? 42_000 : 400) : null,
    silent: silent || !isEnrolled,
    clockOffsetMs: isEnrolled ? 2 : null,
    links: isEnrolled
      ? [{ peer, network: "default", up: !silent, roundTripMs: 0.4, lossRatio: 0, lastHeardMs: 80 }]
      : [],
    warnings: [],
    usage: silent || !isEnrolled ? undefined : id === "node1" ? USAGE : IDLE_USAGE,
  };
}

type EventSpec = readonly [
  beforeMs: number,
  kind: string,
  severity: EventRecord["severity"],
  text: string,
  data?: EventRecord["data"],
];
const EVENTS: readonly EventSpec[] = [
  [86_400_000, "configurationChanged", "U", "shop version 1 was uploaded"],
  [86_390_000, "nodeEnrolled", "I", "node1 joined the cluster"],
  [86_380_000, "nodeEnrolled", "I", "node2 joined the cluster"],
  [
    600_000,
    "peerLost",
    "C",
    "node2 is unreachable: no heartbeat for 2000 ms",
    { peer: "node2", silentMs: 2_000 },
  ],
  [599_900, "epochChanged", "S", "epoch 41: node1 is primary"],
  [597_860, "serviceUp", "I", "the service is up on node1"],
  [500_000, "resyncStarted", "I", "resyncing the secondary"],
  [
    480_000,
    "resyncFinished",
    "I",
    "resync finished: the secondary is in sync",
    { isFull: false, bytesSent: 0, bytesChecked: 0 },
  ],
  [42_000, "stateChanged", "S", "PRIM reached", { from: "ALONE", to: "PRIM", ready: "Ready" }],
  [
    41_000,
    "resourceChanged",
    "E",
    "Resource tcp.shop set to down: connection refused",
    { resource: "tcp.shop", to: "down", why: "connection refused" },
  ],
];

/** The events that all scenarios begin with. */
export function eventsOf(scenario: Scenario): readonly EventRecord[] {
  if (scenario === "empty") return [];
  const specs: readonly EventSpec[] =
    scenario === "hostile" ? [...EVENTS, [1_000, "serviceDown", "C", HOSTILE_TEXT]] : EVENTS;
  return specs.map(([beforeMs, kind, severity, text, data], index) => ({
    seq: index + 1,
    atMs: NOW_MS - beforeMs,
    offsetErrMs: 2,
    clusterId: CLUSTER,
    moduleId: "shop",
    nodeId: "node1",
    kind,
    severity,
    text,
    data,
    actor: severity === "U" ? "person:ann" : "node:node1",
  }));
}

export function snapshotOf(scenario: Scenario): ClusterSnapshot {
  const condition = scenario === "empty" ? null : CONDITIONS[scenario];
  const events = eventsOf(scenario);
  const isSilent = (spec: NodeSpec | undefined) => spec?.silent ?? false;
  const nodes = [
    nodeView("node1", isSilent(condition?.first), condition !== null),
    nodeView("node2", isSilent(condition?.second), condition !== null),
    ...(scenario === "farm" ? [nodeView("node3", false, true)] : []),
  ];
  return {
    clusterId: CLUSTER,
    storeId: STORE,
    serverTimeMs: NOW_MS,
    lastSeq: events.length,
    revision: 10,
    cluster: {
      part: "cluster",
      revision: 1,
      version: 3,
      settings: {
        id: CLUSTER,
        networks: ["default"],
        nodes: nodes.map(({ id, addresses }) => ({ id, addresses })),
        timers: "default",
        addressDriver: "arp",
      },
    },
    nodes,
    modules:
      condition === null
        ? []
        : [
            moduleOf(condition, scenario === "hostile" ? HOSTILE_TEXT.slice(0, 80) : "person:ann"),
            ...(scenario === "farm" ? [farmModule(NOW_MS)] : []),
          ],
    operations: [],
    events: [...events],
  };
}
