/**
 * A minimal agent for one node of a replicating pair, driven by its parent process. If it is
 * killed, its data process survives and the next agent adopts it.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { assert } from "../../../../model/shared/assert.ts";
import { LeaseCell } from "../../../../node-agent/platform/lease-cell.ts";
import { bootMs } from "../../../../node-agent/platform/linux/clock.ts";
import { signal } from "../../../../node-agent/platform/proc/process-table.ts";
import { unwrap } from "../../../../node-agent/storage/engine/testing/pair.ts";
import type {
  EngineEvent,
  OpenOptions,
  ReplicationEngine,
} from "../../../../node-agent/storage/engine-port.ts";
import { DataProcesses } from "../../../../node-agent/storage/process/survivor.ts";

export type NodeRequest =
  | { readonly kind: "open" }
  | { readonly kind: "connect"; readonly session: string; readonly port: number }
  | { readonly kind: "serve" | "follow" | "acknowledgeAlone"; readonly epoch: number }
  /** `once`: a failed resync is not retried. */
  | { readonly kind: "attach"; readonly epoch: number; readonly once: boolean }
  | { readonly kind: "resyncBegins" | "events" | "close" };

export type Opened = {
  readonly port: number;
  readonly processId: number;
  /** A previous agent's data process was adopted. */
  readonly isTakenOver: boolean;
};

const [, , name = "", folder = "", mode] = process.argv;
const WAIT_MS_MAX = 30_000;
const LEASE_MS = 5_000;
const RENEW_MS = 20;

const stateDirectory = join(folder, "state");
mkdirSync(stateDirectory, { recursive: true });
const processes = new DataProcesses((text) => console.error(`${name}: ${text}`));
const runningDataProcess = processes.find(stateDirectory);
const leaseCell = new LeaseCell(runningDataProcess?.memory ?? processes.newMemory());
const events: EngineEvent[] = [];
let engine: ReplicationEngine = processes.newEngine();
let wasAttached = false;

async function open(): Promise<Opened> {
  const options: OpenOptions = {
    moduleId: "test",
    nodeId: name,
    stateDirectory,
    leaseCell: leaseCell.buffer,
    trees: [{ path: join(folder, "tree0"), notReplicated: [] }],
    syncMode: mode === "write" ? "write" : "disk",
    cachesWrites: mode === "writeback",
    listen: { host: "127.0.0.1", port: 0 },
  };
  const adopted = (await runningDataProcess?.takeOver(options)) ?? null;
  if (adopted === null) leaseCell.clear();
  else engine = adopted.engine;
  wasAttached = adopted?.standing.isAttached === true;
  engine.onEvent((event) => {
    events.push(event);
    if (event.kind === "resyncAsked") engine.admitResync(event.attachmentId, false);
  });
  const port = adopted?.port ?? (await unwrap(engine.open(options))).port;
  return { port, processId: processes.processIds.at(-1) ?? -1, isTakenOver: adopted !== null };
}

/** Becomes primary, or resumes a previous agent's primary role. */
async function serve(epoch: number): Promise<void> {
  leaseCell.serve(epoch);
  const renew = (): void => {
    const nowMs = bootMs();
    leaseCell.setPeerLease({ epoch, untilBootMs: nowMs + LEASE_MS });
  };
  renew();
  setInterval(renew, RENEW_MS);
  await unwrap(wasAttached ? engine.requirePeer(epoch) : engine.serve({ epoch, ackBy: "none" }));
}

/** Waits for an event of one of these kinds, from index `from` on. */
async function waitForEvent(from: number, kinds: readonly EngineEvent["kind"][]): Promise<string> {
  for (const deadlineMs = bootMs() + WAIT_MS_MAX; bootMs() < deadlineMs;) {
    const found = events.slice(from).find(({ kind }) => kinds.includes(kind));
    if (found !== undefined) return found.kind;
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
  throw new Error(`none of ${kinds.join(", ")}: ${JSON.stringify(events.slice(-3))}`);
}

/** Resyncs the peer, then requires its acknowledgement for every operation. */
async function attach(epoch: number, once: boolean): Promise<void> {
  const from = events.length;
  await unwrap(engine.startResync({ epoch }));
  const outcome = await waitForEvent(from, ["attached", "resyncFailed"]);
  if (outcome === "attached") await unwrap(engine.requirePeer(epoch));
  else if (!once) await attach(epoch, once);
}

async function handleRequest(request: NodeRequest): Promise<unknown> {
  switch (request.kind) {
    case "open":
      return await open();
    case "connect": {
      const bytes = Buffer.from(request.session, "hex");
      engine.addSession({
        sessionId: bytes.subarray(0, 16),
        replicationKey: bytes.subarray(16),
        peerId: name === "node1" ? "node2" : "node1",
      });
      return engine.setPeer([{ host: "127.0.0.1", port: request.port }]);
    }
    case "serve":
      return await serve(request.epoch);
    case "follow":
      return await unwrap(engine.follow({ epoch: request.epoch }));
    case "attach":
      return await attach(request.epoch, request.once);
    case "acknowledgeAlone":
      return await unwrap(engine.acknowledgeAlone(request.epoch));
    case "resyncBegins":
      return await waitForEvent(0, ["resyncProgress", "attached"]);
    case "events":
      return events.splice(0);
    case "close":
      return await engine.close({ lazy: true });
  }
}

assert(process.send !== undefined, "started by killable-pair.ts");
process.on("message", ({ id, request }: { id: number; request: NodeRequest }) => {
  handleRequest(request).then(
    (answer) => process.send?.({ id, answer: answer ?? null }),
    (error: unknown) => process.send?.({ id, error: String(error) }),
  );
});
process.on("disconnect", () => {
  // The parent has exited, so no agent will adopt the data processes.
  for (const processId of processes.processIds) signal(processId, "SIGKILL");
  process.exit();
});
