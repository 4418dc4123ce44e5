/** The monthly bill of an idle two-node mirror, from metered invocations of the deployed bundles. */

import type { Usage } from "../../../demo/cloud-emulator/testing/aws/lambda/service-meter.ts";
import { CLOUD_FUNCTIONS, FUNCTIONS } from "../../../functions/hosts/lambda/environment.ts";
import { SWEEP_WIDTH } from "../../../functions/operations/queue/messages.ts";
import { ASSUMED, MONTH_S, PRICES, STANDING_USD } from "../../../infra/testing/prices.ts";
import { REST_MS_MAX } from "../../../node-agent/cluster/control-plane/poll-backoff.ts";
import { table } from "../statistics.ts";
import { Fleet } from "./fleet.ts";
import type { LabTraffic } from "./lab-traffic.ts";

const NODES = ["node1", "node2"];
const MINUTES = MONTH_S / 60;
/** API Gateway closes a connection after two hours. */
const CONNECTS = (NODES.length * MINUTES) / 120;
/** Polls of each kind: one per `REST_MS_MAX`, and one after each connect. */
const POLLS = (NODES.length * MONTH_S * 1000) / REST_MS_MAX + CONNECTS;
const VCPU_MIB = 1769;
/** Enough to include hourly readiness checks at their true rate. */
const SWEPT_CLUSTERS = 120;

export interface CostLine {
  readonly label: string;
  /** Calls per month. */
  readonly count: number;
  /** Table units of each call. */
  readonly reads: number;
  readonly writes: number;
  readonly usd: number;
}
export interface Costs {
  readonly idleLines: readonly CostLine[];
  /** One hour of an open console that polls every second. */
  readonly openConsole: CostLine;
  readonly fixedUsd: number;
  readonly totalUsd: number;
}

const sum = (values: readonly number[]): number => values.reduce((all, value) => all + value, 0);

/** `rounds` counts the sequential calls to other services, for which the function waits. */
function durationUsd(name: string, cpuMs: number, rounds: number): number {
  const { memoryMiB } = CLOUD_FUNCTIONS[FUNCTIONS.find((value) => value === name) ?? "mover"];
  const durationMs = cpuMs * Math.max(1, VCPU_MIB / memoryMiB) + rounds * ASSUMED.roundMs;
  return (durationMs / 1000) * (memoryMiB / 1024) * PRICES.lambdaGbSecond;
}

function invocationUsd(usage: Usage): number {
  const cdn =
    PRICES.cdnRequest +
    (usage.function === "api" ? PRICES.cdnFunction : 0) +
    ((usage.bytesOut + ASSUMED.cdnHeaderBytes) / 1e9) * PRICES.cdnGbOut +
    (usage.bytesIn / 1e9) * PRICES.cdnGbToOrigin;
  return (
    (usage.route === "" ? 0 : cdn) +
    PRICES.lambdaRequest +
    durationUsd(usage.function, usage.cpuMs, usage.rounds) +
    usage.readUnits * PRICES.tableRead +
    usage.writeUnits * PRICES.tableWrite +
    usage.messages * 3 * PRICES.queueRequest
  );
}

const unitsOf = (usages: readonly Usage[], calls = 1): Pick<CostLine, "reads" | "writes"> => ({
  reads: sum(usages.map(({ readUnits }) => readUnits)) / calls,
  writes: sum(usages.map(({ writeUnits }) => writeUnits)) / calls,
});

function costLine(label: string, count: number, samples: readonly Usage[]): CostLine {
  if (samples.length === 0) throw new Error(`no ${label} were observed in the lab`);
  return {
    label,
    count,
    ...unitsOf(samples, samples.length),
    usd: (count * sum(samples.map(invocationUsd))) / samples.length,
  };
}

/** The rate comes from each node's intervals, so the edges of the idle period do not matter. */
function periodicCost(label: string, samples: readonly Usage[], all: readonly Usage[]): CostLine {
  const rates = NODES.map((node) => {
    const count = samples.filter((usage) => usage.node.endsWith(node)).length;
    if (count === 0) throw new Error(`${node} sent no ${label} while idle`);
    const own = all.filter((usage) => usage.node.endsWith(node));
    const times = own.slice(-count - 1).map(({ atMs }) => atMs);
    return ((times.length - 1) * MONTH_S * 1000) / (Math.max(...times) - Math.min(...times));
  });
  return costLine(label, sum(rates), samples);
}

/** One cluster's share of a sweep, the scheduled check of all clusters and their addresses. */
export async function sweepUsd(bundles: string): Promise<number> {
  const usages: Usage[] = [];
  const meter = {
    pace: { latencyMs: ASSUMED.roundMs },
    record: (usage: Usage) => usages.push(usage),
  };
  const fleet = await Fleet.start(SWEPT_CLUSTERS, { bundles, meter });
  try {
    // The first sweep starts the functions and marks the clusters idle.
    for (let sweep = 0; sweep < 2; sweep += 1) {
      usages.length = 0;
      await fleet.deployment.invoke("sweep", {});
      await fleet.drain();
    }
    const { cpuMs, rounds } = ASSUMED.cloudCheck;
    return (
      sum(usages.map(invocationUsd)) / SWEPT_CLUSTERS +
      durationUsd("mover", cpuMs, rounds / SWEEP_WIDTH)
    );
  } finally {
    await fleet.deployment.stop();
  }
}

export function monthlyCost(
  { all, idle, consolePolls }: LabTraffic,
  usdPerSweep: number,
  clusters: number,
): Costs {
  const callsTo = (route: string, from = idle) => from.filter((usage) => usage.route === route);
  const counted = ["", "report", "votes", "commands", "configuration"];
  const uncounted = idle.find(({ route }) => !counted.includes(route));
  if (uncounted !== undefined) throw new Error(`idle nodes also call ${uncounted.route}`);
  const lastSweep = ["sweep", "mover"].flatMap(
    (name) => idle.findLast((usage) => usage.function === name) ?? [],
  );
  // Costs of the deployment itself, whatever the number of clusters.
  const fixedUsd =
    STANDING_USD +
    MONTH_S * ASSUMED.emptyPollsPerSecond * PRICES.queueRequest +
    MINUTES * (PRICES.scheduledCall + sum(lastSweep.map(invocationUsd)));
  const push = costLine("push connections", CONNECTS, callsTo("connect", all));
  const lines = [
    periodicCost("reports", callsTo("report"), callsTo("report", all)),
    periodicCost("witness reads", callsTo("votes"), callsTo("votes", all)),
    costLine(
      "polls",
      2 * POLLS,
      ["commands", "configuration"].flatMap((route) => callsTo(route, all).slice(-2)),
    ),
    { ...push, usd: push.usd + NODES.length * MINUTES * PRICES.connectionMinute },
    {
      label: "sweeps and address checks",
      count: MINUTES,
      ...unitsOf(lastSweep),
      usd: MINUTES * usdPerSweep,
    },
    {
      label: "storage and backup",
      count: 1,
      ...unitsOf([]),
      usd: ASSUMED.storedGb * PRICES.tableGbMonth,
    },
    {
      label: `fixed ${fixedUsd.toFixed(2)} USD / ${clusters} clusters`,
      count: 1,
      ...unitsOf([]),
      usd: fixedUsd / clusters,
    },
  ];
  const openConsole = costLine("console polls", 3_600, consolePolls);
  return { idleLines: lines, openConsole, fixedUsd, totalUsd: sum(lines.map(({ usd }) => usd)) };
}

export const costText = ({ idleLines, openConsole, totalUsd }: Costs): string =>
  table([
    ["an idle two-node mirror", "per month", "USD"],
    ...idleLines.map(({ label, count, usd }) => [label, Math.round(count), usd.toFixed(3)]),
    ["total (goal: at most 1.00)", "", totalUsd.toFixed(2)],
    ["each hour of an open console", "", openConsole.usd.toFixed(3)],
  ]);
