/**
 * What another process supports. Each process announces one list, and ignores unknown names in the
 * lists of others. Releases before 0.5.0 send no list, so this file derives that of a data process.
 */
import type { NodeReport } from "./report.ts";

const MINOR_RELEASE = /^0\.([1-9]\d*)\./u;
const isAtLeast = (release: string, minor: number): boolean =>
  Number(MINOR_RELEASE.exec(release)?.[1] ?? minor) >= minor;

/** Earlier releases have the same protocol number, but lack messages that this release requires. */
export const isSupportedPeer = (release: string): boolean => isAtLeast(release, 4);

export const tooOldText = (node: string, release = "an old release"): string =>
  `${node} runs ${release}, which cannot work with this release: upgrade ${node} to 0.4.0 first, one release at a time`;

/** The control plane still votes for an earlier agent, but gives it no module version and no job. */
export const isManagedRelease = (release: string): boolean => isAtLeast(release, 5);

/** An earlier agent reads by-module settings with `public` as if they listed no module. */
export const understandsPublicSettings = (release: string): boolean => isAtLeast(release, 7);

export const unmanagedText = (node: string, release: string): string =>
  `${node} runs Mirrorfarm ${release}, but this control plane needs 0.5.0 or later`;

export const unmanagedRemedy = (node: string): string =>
  `install 0.5.0 on ${node} by hand, one release at a time (see the guide Upgrade Mirrorfarm)`;

export type AgentCapability =
  /** Secret parameters in a module. */
  | "secrets"
  /** Changes a running mirror's timer profile. */
  | "liveTimers"
  /** The settings VHOST_UNITS and SEND_FROM_VIP. */
  | "identity"
  | "singleFiles"
  | "repair"
  | "patch"
  /** The patch action `package`, and versions that nodes take in turn. */
  | "upgrade"
  /** Patches a machine, also in a rehearsal. */
  | "machinePatch"
  | "backups"
  /** Continuous backups, partial restores, undo, and holds on the backups that an undo needs. */
  | "archive"
  /** Dry runs of a restore on the node, and `--discard`. */
  | "restoreChecks"
  | "rehearsal"
  /** Offers an application's manifest, and brings its node to another's. */
  | "manifest"
  /** Continues an inspection for a query with the same `resumeKey`. */
  | "resume"
  /** Moves its system into a machine, or is the standby of one. Since 0.7.0, the agent runs it. */
  | "machineRuntime"
  /** Shares its machine with the other node, and changes nothing outside its own folders. */
  | "playground";

/** Every agent of this release has these. The others come with its tasks. A control plane of 0.5.0 checks them. */
export const AGENT_CAPABILITIES: readonly AgentCapability[] = [
  "secrets",
  "liveTimers",
  "identity",
  "singleFiles",
  "repair",
  "resume",
];

export const agentSupports = (
  report: Pick<NodeReport, "capabilities">,
  capability: AgentCapability,
): boolean => report.capabilities?.includes(capability) ?? false;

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
