/**
 * What another process supports. Each process announces one list, and ignores unknown names in the
 * lists of others.
 */
import type { NodeReport } from "./report.ts";

const MINOR_RELEASE = /^0\.([1-9]\d*)\./u;
const isAtLeast = (release: string, minor: number): boolean =>
  Number(MINOR_RELEASE.exec(release)?.[1] ?? minor) >= minor;

/**
 * The one gate for old agents. Earlier releases have the same protocol number, so the control plane
 * still gives them votes and leases, and moves their addresses. It refuses changes and jobs
 * (functions/operations/configuration/release-refusal.ts), and an agent refuses them as peers.
 */
export const isSupportedRelease = (release: string): boolean => isAtLeast(release, 6);

export const unsupportedText = (node: string, release: string): string =>
  `${node} runs Mirrorfarm ${release}, which is no longer supported`;

/** For a peer, which gets the cause and the remedy as one text. */
export const tooOldText = (node: string, release: string): string =>
  `${unsupportedText(node, release)}: upgrade ${node} to 0.6.0 first, one release at a time`;

/** An earlier agent reads by-module settings with `public` as if they listed no module. */
export const understandsPublicSettings = (release: string): boolean => isAtLeast(release, 7);

export type AgentCapability =
  /** Reports `choosesCopy`. */
  | "markedAdvice"
  /** Announced only for a control plane of 0.6.0, which checks them. */
  | ("repair" | "resume" | "restoreChecks")
  | "patch"
  /** Patches a machine, also in a rehearsal. */
  | "machinePatch"
  | "backups"
  | "rehearsal"
  /** Offers an application's manifest, and brings its node to another's. */
  | "manifest"
  /** Moves its system into a machine, or is the standby of one. Since 0.7.0, the agent runs it. */
  | "machineRuntime"
  /** Shares its machine with the other node, and changes nothing outside its own folders. */
  | "playground";

/** Every agent has these. The others come with its tasks. */
export const AGENT_CAPABILITIES: readonly AgentCapability[] = ["markedAdvice", "repair", "resume"];

export const agentSupports = (
  report: Pick<NodeReport, "capabilities">,
  capability: AgentCapability,
): boolean => report.capabilities?.includes(capability) ?? false;

/**
 * `ownUnmount`: never unmounts a data disk beneath its own mount.
 * `loneCopy`: marks directories that may hold writes that the peer lacks.
 */
export const DATA_CAPABILITIES = ["ownUnmount", "snapshots", "archive", "loneCopy"] as const;

export const DATA_ANNOUNCEMENT = { capabilities: DATA_CAPABILITIES };

/** Between two data processes, a list is a bit mask. The index is the bit, so only append. */
const STREAM = ["compression"] as const;
export type StreamCapability = (typeof STREAM)[number];

export const streamMask = (capabilities: readonly StreamCapability[]): number =>
  capabilities.reduce((mask, name) => mask | (1 << STREAM.indexOf(name)), 0);

export const streamCapabilities = (mask: number): readonly StreamCapability[] =>
  STREAM.filter((_, bit) => (mask & (1 << bit)) !== 0);
