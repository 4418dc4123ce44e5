import type { CheckerHistory } from "#model/contract/diagnostics/checker-history.ts";
import type { LogEntry } from "#model/contract/diagnostics/logs.ts";
import type {
  HistoryPoint,
  ReplicationHistory,
} from "#model/contract/diagnostics/replication-history.ts";
import { NOW_MS } from "./scenarios.ts";

const MIB = 1024 * 1024;

export const logEntry = (secondsAgo: number, nodeId: string, text: string): LogEntry => ({
  id: `${nodeId}/${secondsAgo}`,
  atMs: NOW_MS - secondsAgo * 1_000,
  nodeId,
  moduleId: "shop",
  severity: "S",
  kind: "stateChanged",
  text,
});

export const scriptRun = (
  secondsAgo: number,
  nodeId: string,
  exitCode: number,
  lines: readonly string[],
): LogEntry => ({
  ...logEntry(secondsAgo, nodeId, "Script start_prim WAIT ALONE"),
  severity: exitCode === 0 ? "S" : "E",
  kind: "scriptRun",
  run: {
    script: "start_prim",
    endedAtMs: NOW_MS - secondsAgo * 1_000 + 1_400,
    exitCode,
    result: `start_prim exited ${exitCode}`,
    output: lines.map((text, offset) => ({ offset, text })),
    omittedBytes: 0,
    file: "userlog_start_prim.ulog",
  },
});

export const CHECKER_HISTORY: CheckerHistory = {
  rules: [
    {
      name: "t_shop",
      condition: "tcp.shop is down",
      action: "restart",
      effect: "restart the application on this node",
      delayMs: 0,
      resources: ["tcp.shop"],
    },
  ],
  changes: (
    [
      ["result", "tcp.shop", "down", "connection refused"],
      ["action", null, "restart", "rule t_shop: tcp.shop is down"],
      ["result", "tcp.shop", "up", "connected"],
    ] as const
  )
    .map(([kind, resource, value, text], seq) => ({
      seq,
      atMs: NOW_MS - 60_000 + seq * 2_000,
      nodeId: "node1",
      kind,
      resource,
      value,
      text,
    }))
    .reverse(),
};

/** node2 serves, fails at 40 % of the period, and resyncs from node1. */
export function replicationHistory(rangeMs: number): ReplicationHistory {
  const spanMs = rangeMs / 100;
  const point = (step: number): HistoryPoint => {
    const isResync = step >= 55 && step < 70;
    const isAlone = step >= 40 && step < 70;
    return {
      atMs: NOW_MS - rangeMs + (step + 1) * spanMs,
      spanMs,
      bytesPerSecond: (6 + 2 * Math.sin(step / 5)) * MIB,
      operationsPerSecond: 900,
      medianMs: isAlone ? null : 0.5,
      p99Ms: isAlone ? null : 2 ** (1 + Number(step % 9 === 0)),
      resyncBytesPerSecond: isResync ? (80 + step) * MIB : null,
      resyncRemainingBytes: isResync ? (70 - step) * 900 * MIB : null,
    };
  };
  const points = Array.from({ length: 100 }, (_, step) => point(step));
  return {
    fromMs: NOW_MS - rangeMs,
    toMs: NOW_MS,
    nodes: [
      { nodeId: "node1", points: points.slice(42) },
      { nodeId: "node2", points: points.slice(0, 40) },
    ],
    missing: [],
  };
}
