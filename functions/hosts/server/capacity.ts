/** How many connections this server can hold, and how it paces a large fleet. */
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import type { CapacityWarning } from "../../state/control-plane.ts";

const MIB = 2 ** 20;
/** One thread serves the routine requests of all connections. */
const CONNECTIONS_MAX = 20_000;
const CONNECTIONS_MIN = 32;
const OPERATOR_CONNECTIONS_MAX = 2_000;
/** For the database, alert channels, address drivers and downloads. */
const RESERVED_FILES = 128;
const RESERVED_BYTES = 256 * MIB;
/** An estimate that includes the connection's share of the fleet's records and of garbage. */
const CONNECTION_BYTES = 96 * 1024;
/** Two long polls, and one connection for reports and votes. */
const CONNECTIONS_PER_NODE = 3;
const WARNING_SHARE = 0.8;

export interface HostLimits {
  readonly openFiles: number;
  readonly memoryBytes: number;
}

export interface Capacity {
  readonly agentConnections: number;
  readonly operatorConnections: number;
  /** How to raise the tightest limit. */
  readonly remedy: string;
}

export function readHostLimits(): HostLimits {
  const memoryBytes = Math.min(totalmem(), process.constrainedMemory() || totalmem());
  try {
    const limit = /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"))?.[1];
    return { memoryBytes, openFiles: Number(limit ?? Number.POSITIVE_INFINITY) };
  } catch {
    // Only Linux has this file. The value is macOS's OPEN_MAX.
    return { memoryBytes, openFiles: 10_240 };
  }
}

export function capacityOf({ openFiles, memoryBytes }: HostLimits): Capacity {
  const operatorConnections = Math.min(OPERATOR_CONNECTIONS_MAX, Math.ceil(openFiles / 10));
  const tightest = [
    { count: CONNECTIONS_MAX, remedy: "run a second control plane for further clusters" },
    {
      count: openFiles - operatorConnections - RESERVED_FILES,
      remedy: `raise the server's limit of ${openFiles} open files (LimitNOFILE or ulimit -n), and restart it`,
    },
    {
      count: Math.floor((memoryBytes - RESERVED_BYTES) / CONNECTION_BYTES),
      remedy: `give the server more than ${Math.round(memoryBytes / MIB)} MiB of memory, and restart it`,
    },
  ].reduce((a, b) => (b.count < a.count ? b : a));
  const agentConnections = Math.max(CONNECTIONS_MIN, tightest.count);
  return { agentConnections, operatorConnections, remedy: tightest.remedy };
}

/**
 * Further polls are answered at once. Each node's connection for reports and votes comes first,
 * because a node without one needs a handshake for every report.
 */
export const longPollsMax = ({ agentConnections }: Capacity, nodes: number): number =>
  Math.max(
    0,
    agentConnections - Math.max(nodes, Math.ceil(agentConnections / CONNECTIONS_PER_NODE)),
  );

/** Counts configured nodes too, so that the warning precedes their connections. */
export function capacityWarning(
  { agentConnections, remedy }: Capacity,
  nodes: number,
  openConnections: number,
): CapacityWarning | null {
  const needed = Math.max(nodes * CONNECTIONS_PER_NODE, openConnections);
  if (needed < agentConnections * WARNING_SHARE) return null;
  const text = `the control plane needs ${needed} of its ${agentConnections} agent connections; beyond the limit, status, commands and failovers can be delayed`;
  return { text, remedy };
}

export interface Pace {
  readonly idleReportMs: number;
  readonly idleReadMs: number | undefined;
  /** Saves a connection per node. The response to a report announces a new configuration. */
  readonly skipsConfigurationPolls: boolean;
  readonly sweepPauseMs: number;
  readonly indexPauseMs: number;
}

const clamp = (value: number, min: number, max: number): number =>
  Math.round(Math.min(max, Math.max(min, value)));

/** Slows routine work as the fleet grows. No failover waits for any of it. */
export const paceOf = (nodes: number): Pace => ({
  // Must stay below RUN_TIMEOUT_MS, after which another machine may claim a silent node.
  idleReportMs: clamp(nodes * 5, 5_000, 10_000),
  idleReadMs: nodes > 500 ? 60_000 : undefined,
  skipsConfigurationPolls: nodes >= 2_000,
  sweepPauseMs: clamp(nodes * 2.5, 1_000, 10_000),
  indexPauseMs: clamp(nodes * 5, 5_000, 30_000),
});
