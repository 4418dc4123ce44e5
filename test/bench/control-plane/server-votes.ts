/**
 * Measures promotions on a `mirrorfarm server` process that serves an idle fleet over TLS. Each node
 * has its own key and the agent's client, and polls, reports and reads the witness as an agent does.
 */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempDisposableSync, readdirSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod/mini";
import { openStateFolder } from "../../../functions/hosts/server/state-folder.ts";
import { openControlPlane } from "../../../functions/state/control-plane.ts";
import { Database } from "../../../functions/state/stores/sqlite/database.ts";
import { sqliteRecordStore } from "../../../functions/state/stores/sqlite/sqlite-store.ts";
import { memoryControlPlane } from "../../../functions/testing/memory-control-plane.ts";
import { report, usage } from "../../../functions/testing/test-report.ts";
import { witnessRows } from "../../../functions/witness/arbiter/outbox.ts";
import { ControlPlaneClient } from "../../../node-agent/cluster/control-plane/client.ts";
import { percentile, table } from "../statistics.ts";
import { forClusters, makeClusters } from "./clusters.ts";

const MAIN = join(import.meta.dirname, "../../../command/main.ts");
const STORE_ID = "store-1";
const NODES = ["node1", "node2"];
const POLL_MS = 20_000;
const RETRY_MS = 5_000;
/** Longer than an agent's timeout, because this one process makes the handshakes of all nodes. */
const VOTE_MS_MAX = 15_000;
const PROMOTION_MS_MAX = 60_000;
const Banner = z.object({ agentUrl: z.string(), caFile: z.string() });

export interface VoteLoad {
  readonly mirrors: number;
  readonly promotions: number;
  readonly idleMs: number;
  /** The server's limit; by default that of this process. */
  readonly openFiles?: number;
}

export interface VoteFigures extends VoteLoad {
  readonly descriptors: number;
  readonly idleCorePercent: number;
  /** Polls, reports and reads that failed while the fleet was idle. */
  readonly failedRequests: number;
  readonly granted: number;
  readonly p50Ms: number;
  readonly maxMs: number;
  readonly peakMiB: number;
}

/** Stores healthy mirrors, and returns each node's private key by `cluster/node`. */
async function seed(state: string, mirrors: number): Promise<ReadonlyMap<string, string>> {
  const database = new Database((await openStateFolder(state, Date.now())).databaseFile, STORE_ID);
  const cp = openControlPlane({ ...memoryControlPlane(), records: sqliteRecordStore(database) });
  const newKeys = () => generateKeyPairSync("ec", { namedCurve: "P-256" });
  const keys = new Map<string, string>();
  await makeClusters(cp, newKeys().publicKey, mirrors);
  await forClusters(mirrors, async (id) => {
    for (const { id: nodeId, version, value } of await cp.nodes.list(id)) {
      const pair = newKeys();
      keys.set(`${id}/${nodeId}`, String(pair.privateKey.export({ format: "pem", type: "pkcs8" })));
      const publicKey = pair.publicKey.export({ format: "der", type: "spki" }).toString("base64");
      await cp.nodes.write(id, nodeId, version, { ...value, publicKey });
    }
    await witnessRows(cp.records).write(id, "shop", 0, {
      moduleId: "shop",
      storeId: STORE_ID,
      version: 1,
      epoch: 1,
      historyId: "h",
      primary: "node1",
      inSync: NODES,
      grant: null,
      requests: [],
      isRecovering: false,
      reports: [],
    });
  });
  database.close();
  return keys;
}

const voteHead = (nodeId: string) => ({
  id: randomUUID(),
  nodeId,
  moduleId: "shop",
  storeId: STORE_ID,
  version: 1,
  pairDecision: null,
});

class Fleet {
  failedRequests = 0;
  readonly #keys: ReadonlyMap<string, string>;
  readonly #endpoint: { readonly controlPlaneUrl: string; readonly caPem: string };
  readonly #clients: { readonly client: ControlPlaneClient; readonly stop: AbortController }[] = [];

  constructor(keys: ReadonlyMap<string, string>, { agentUrl, caFile }: z.infer<typeof Banner>) {
    this.#keys = keys;
    this.#endpoint = { controlPlaneUrl: agentUrl, caPem: readFileSync(caFile, "utf8") };
  }

  #open(clusterId: string, nodeId: string): { client: ControlPlaneClient; signal: AbortSignal } {
    const keyPem = this.#keys.get(`${clusterId}/${nodeId}`) ?? "";
    const client = new ControlPlaneClient(
      {
        ...this.#endpoint,
        clusterId,
        nodeId,
        keyPem,
        certificatePem: "",
        notBeforeMs: 0,
        notAfterMs: 0,
      },
      { nowMs: Date.now, bootMs: () => performance.now(), random: Math.random },
    );
    const run = { instanceId: "instance-1", bootId: "boot-1", startedBootMs: 0, machineId: null };
    client.identifyAs(
      () => ({ ...run, generation: 0, hears: [] }),
      () => {},
    );
    const stop = new AbortController();
    this.#clients.push({ client, stop });
    return { client, signal: stop.signal };
  }

  /** Resolves after the node's first report. */
  async startNode(clusterId: string, nodeId: string): Promise<void> {
    const { client, signal } = this.#open(clusterId, nodeId);
    /** `send` returns the pause before the next request, or null after a failure. */
    const repeat = async (send: () => Promise<number | null>): Promise<void> => {
      if (signal.aborted) return;
      const pauseMs = await send();
      if (pauseMs === null) this.failedRequests += 1;
      setTimeout(() => repeat(send), pauseMs ?? RETRY_MS).unref();
    };
    void repeat(async () => ((await client.configuration(1, POLL_MS, signal)).ok ? 0 : null));
    void repeat(async () => ((await client.commands([], POLL_MS, signal)).ok ? 0 : null));
    await repeat(async () => {
      const state = nodeId === "node1" ? "PRIM" : "SECOND";
      const answer = await client.report({ ...report(state), usage: usage(60) });
      return answer.ok ? answer.value.nextReportMs : null;
    });
    void repeat(async () => {
      const read = await client.ask({ ...voteHead(nodeId), kind: "read" }, VOTE_MS_MAX);
      if (read.kind !== "answered" || read.answer.kind !== "record") return null;
      return read.answer.idleReadMs ?? POLL_MS;
    });
  }

  /** Uses a new connection, which is the worst case. Returns null unless the vote is granted. */
  async promotionMs(clusterId: string, startedMs: number): Promise<number | null> {
    const { client } = this.#open(clusterId, "node2");
    const terms = { fromEpoch: 1, toEpoch: 2, release: null, isLastResort: false };
    const vote = { ...voteHead("node2"), kind: "promote", ...terms } as const;
    while (performance.now() - startedMs < PROMOTION_MS_MAX) {
      const outcome = await client.ask(vote, VOTE_MS_MAX);
      if (outcome.kind === "answered")
        return outcome.answer.kind === "granted" ? performance.now() - startedMs : null;
      await sleep(250);
    }
    return null;
  }

  [Symbol.dispose](): void {
    for (const { client, stop } of this.#clients) {
      stop.abort();
      client.close();
    }
  }
}

function startServer(state: string, openFiles?: number): ChildProcessByStdio<null, Readable, null> {
  const limit = openFiles === undefined ? "" : `ulimit -n ${openFiles} && `;
  const flags = ["--state", state, "--listen", "127.0.0.1:0", "--agent-listen", "127.0.0.1:0"];
  const command = [process.execPath, MAIN, "server", "--json", ...flags];
  return spawn("sh", ["-c", `${limit}exec "$@"`, "sh", ...command], {
    stdio: ["ignore", "pipe", "inherit"],
  });
}

async function measure(fleet: Fleet, proc: string, load: VoteLoad): Promise<VoteFigures> {
  const cpuMs = (): number => {
    const [user, system] = readFileSync(`${proc}/stat`, "utf8").split(" ").slice(13);
    return 10 * (Number(user) + Number(system));
  };
  await forClusters(load.mirrors, async (id) => {
    for (const nodeId of NODES) await fleet.startNode(id, nodeId);
  });
  const beforeMs = cpuMs();
  fleet.failedRequests = 0;
  await sleep(load.idleMs);
  const idle = {
    idleCorePercent: (100 * (cpuMs() - beforeMs)) / load.idleMs,
    descriptors: readdirSync(`${proc}/fd`).length,
    failedRequests: fleet.failedRequests,
  };
  const startedMs = performance.now();
  const outcomes = await Promise.all(
    Array.from({ length: load.promotions }, (_, n) => fleet.promotionMs(`cluster-${n}`, startedMs)),
  );
  const timesMs = outcomes.filter((timeMs) => timeMs !== null);
  return {
    ...load,
    ...idle,
    granted: timesMs.length,
    p50Ms: percentile(timesMs, 50),
    maxMs: Math.max(...timesMs),
    peakMiB: Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`${proc}/status`, "utf8"))?.[1]) / 1024,
  };
}

export async function serverVotes(load: VoteLoad): Promise<VoteFigures> {
  using folder = mkdtempDisposableSync(join(tmpdir(), "bench-votes-"));
  const keys = await seed(folder.path, load.mirrors);
  const server = startServer(folder.path, load.openFiles);
  const exited = once(server, "exit");
  try {
    for await (const line of createInterface(server.stdout)) {
      using fleet = new Fleet(keys, Banner.parse(JSON.parse(line)));
      return await measure(fleet, `/proc/${server.pid}`, load);
    }
    throw new Error("the server did not start");
  } finally {
    server.kill("SIGKILL");
    await exited;
  }
}

export const votesText = (figures: readonly VoteFigures[]): string =>
  table([
    [
      "mirrors",
      "open files",
      "idle CPU %",
      "failed requests",
      "granted",
      "p50 ms",
      "max ms",
      "peak MiB",
    ],
    ...figures.map((row) => [
      row.mirrors,
      row.openFiles === undefined ? row.descriptors : `${row.descriptors} of ${row.openFiles}`,
      Math.round(row.idleCorePercent),
      row.failedRequests,
      `${row.granted} of ${row.promotions}`,
      ...[row.p50Ms, row.maxMs, row.peakMiB].map(Math.round),
    ]),
  ]);
