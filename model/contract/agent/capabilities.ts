/**
 * What another process supports. Each process announces one list, and ignores unknown names in the
 * lists of others. Releases before 0.5.0 send no list, so this file derives theirs.
 */
import type { NodeReport } from "./report.ts";

type Report = Omit<NodeReport, "events">;

const MINOR_RELEASE = /^0\.([1-9]\d*)\./u;
const isAtLeast = (release: string, minor: number): boolean =>
  Number(MINOR_RELEASE.exec(release)?.[1] ?? minor) >= minor;

/** Earlier releases have the same protocol number, but lack messages that this release requires. */
export const isSupportedPeer = (release: string): boolean => isAtLeast(release, 4);

export const tooOldText = (node: string, release = "an old release"): string =>
  `${node} runs ${release}, which cannot work with this release: upgrade ${node} to 0.4.0 first, one release at a time`;

/** Each capability of an agent, and how a report without a list shows it. */
const AGENT = {
  /** Secret parameters in a module. */
  secrets: ({ agentVersion }) => isAtLeast(agentVersion, 3),
  /** Changes a running mirror's timer profile. */
  liveTimers: ({ modules }) =>
    modules.every(({ mode, timers }) => mode !== "mirror" || timers !== undefined),
  /** The settings VHOST_UNITS and SEND_FROM_VIP. */
  identity: ({ agentVersion }) => isAtLeast(agentVersion, 4),
  singleFiles: ({ agentVersion }) => isAtLeast(agentVersion, 4),
  repair: ({ modules }) => modules.some(({ replication }) => replication?.comparison?.canRepair),
  patch: ({ patch }) => patch !== undefined,
  /** The patch action `package`, and versions that nodes take in turn. */
  upgrade: () => false,
  backups: ({ backupRuns }) => backupRuns !== undefined,
  /** Continuous backups, partial restores, undo, and holds on the backups that an undo needs. */
  archive: ({ canArchive }) => canArchive === true,
  /** Dry runs of a restore on the node, and `--discard`. */
  restoreChecks: () => false,
  rehearsal: () => false,
  /** Offers an application's manifest, and brings its node to another's. */
  manifest: () => false,
  /** Continues an inspection for a query with the same `resumeKey`. */
  resume: () => false,
  /** Moves its system into a machine, or is the standby of one. */
  machine: () => false,
} satisfies Record<string, (report: Report) => boolean>;
export type AgentCapability = keyof typeof AGENT;

/** Every agent of this release has these. The others come with its tasks. */
export const AGENT_CAPABILITIES: readonly AgentCapability[] = [
  "secrets",
  "liveTimers",
  "identity",
  "singleFiles",
  "repair",
  "resume",
];

export const agentSupports = (report: Report, capability: AgentCapability): boolean =>
  report.capabilities?.includes(capability) ?? AGENT[capability](report);

/**
 * `ownUnmount`: never unmounts a data disk beneath its own mount.
 * `loneCopy`: marks directories that may hold writes that the peer lacks.
 */
export const DATA_CAPABILITIES = ["ownUnmount", "snapshots", "archive", "loneCopy"] as const;
export type DataCapability = (typeof DATA_CAPABILITIES)[number];

/** An agent of 0.4.0 reads the flags when it adopts the data process after a downgrade. */
export const DATA_ANNOUNCEMENT = {
  capabilities: DATA_CAPABILITIES,
  hasViews: true,
  hasArchive: true,
};

/** A data process survives any number of reloads, so it may be several releases old. */
export function dataCapabilities(opened: {
  readonly capabilities?: readonly string[];
  readonly uncovered?: string;
  readonly hasViews?: boolean;
  readonly hasArchive?: boolean;
}): readonly DataCapability[] {
  const { capabilities, uncovered, hasViews, hasArchive } = opened;
  const shown = {
    ownUnmount: uncovered !== undefined,
    snapshots: hasViews,
    archive: hasArchive,
    loneCopy: false,
  };
  return DATA_CAPABILITIES.filter((name) => capabilities?.includes(name) ?? shown[name]);
}

/** Between two data processes, a list is a bit mask. The index is the bit, so only append. */
const STREAM = ["compression"] as const;
export type StreamCapability = (typeof STREAM)[number];

export const streamMask = (capabilities: readonly StreamCapability[]): number =>
  capabilities.reduce((mask, name) => mask | (1 << STREAM.indexOf(name)), 0);

export const streamCapabilities = (mask: number): readonly StreamCapability[] =>
  STREAM.filter((_, bit) => (mask & (1 << bit)) !== 0);
