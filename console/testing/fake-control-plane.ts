/**
 * A fake API for page tests. It follows the contract's schemas and holds one cluster in a given
 * scenario. Tests can emit events, change state, reject commands and make requests hang.
 */
import { Hono } from "hono";
import type { Me } from "#model/contract/access/users.ts";
import { CommandRequest, type Operation, type Role } from "#model/contract/agent/commands.ts";
import type { Preflight } from "#model/contract/diagnostics/preflight.ts";
import { ERROR_STATUS, type ErrorCode } from "#model/contract/errors.ts";
import type { EventRecord } from "#model/contract/status/events.ts";
import type { Change, ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { CHECKER_HISTORY, replicationHistory, usageHistory } from "./diagnostic-examples.ts";
import { FAILOVER } from "./failover-example.ts";
import { AVAILABILITY, CLUSTER, NOW_MS, type Scenario, STORE, snapshotOf } from "./scenarios.ts";

export interface ReceivedCommand {
  readonly moduleId: string;
  readonly key: string;
  readonly request: CommandRequest;
}
export interface Refusal {
  readonly code: ErrorCode;
  readonly message: string;
  readonly remedy: string;
}

/** One finding per outcome. */
const PREFLIGHT: Preflight = {
  moduleId: "shop",
  atMs: NOW_MS,
  outcome: "red",
  text: "A failover of shop is at risk: 1 check failed.",
  findings: [
    { subject: "replica on node2", outcome: "green", text: "in sync, and ready to take over" },
    {
      subject: "scripts on node2",
      outcome: "red",
      text: "not executable: start_prim",
      remedy: "run chmod +x on the scripts and reinstall the module",
    },
    { subject: "clock on node2", outcome: "unknown", text: "not measured" },
  ],
};
const HEAD = { storeId: STORE, serverTimeMs: NOW_MS };

export class FakeControlPlane {
  readonly app = new Hono();
  readonly commands: ReceivedCommand[] = [];
  /** The `after` parameter of each stream opened so far; null if it had none. */
  readonly streamsOpened: (string | null)[] = [];
  role: Role = "admin";
  isSignedIn = true;
  /** Requests never complete, so pages stay in their loading state. */
  isHanging = false;
  /** The response for this path begins, and never ends. */
  stalledPath = "";
  refusal: Refusal | null = null;
  preflight = PREFLIGHT;
  #snapshot: ClusterSnapshot;
  #events: EventRecord[];
  readonly #streams = new Map<(text: string) => void, () => void>();

  constructor(scenario: Scenario) {
    this.#snapshot = snapshotOf(scenario);
    this.#events = [...this.#snapshot.events];
    this.#addRoutes();
  }

  get snapshot(): ClusterSnapshot {
    return { ...this.#snapshot, lastSeq: this.#events.length, events: this.#events.slice(-100) };
  }

  /** Appends an event and sends it to all streams. */
  emit(text: string, overrides: Partial<EventRecord> = {}): EventRecord {
    const event: EventRecord = {
      seq: this.#events.length + 1,
      atMs: NOW_MS,
      offsetErrMs: 2,
      clusterId: CLUSTER,
      moduleId: "shop",
      nodeId: "node1",
      kind: "stateChanged",
      severity: "S",
      text,
      actor: "node:node1",
      ...overrides,
    };
    this.#events = [...this.#events, event];
    this.#send(frame("event", event, event.seq));
    return event;
  }

  /** Replaces a part of the state and sends the change to all streams. */
  change(change: Change): void {
    const replace = <T extends { readonly id: string }>(list: readonly T[], item: T): T[] => [
      ...list.filter((existing) => existing.id !== item.id),
      item,
    ];
    const previous = this.#snapshot;
    if (change.part === "module") {
      this.#snapshot = { ...previous, modules: replace(previous.modules, change) };
    }
    if (change.part === "operation") {
      const others = previous.operations.filter(
        (existing) => existing.operation.id !== change.operation.id,
      );
      this.#snapshot = { ...previous, operations: [change, ...others] };
    }
    this.#send(frame("change", change));
  }

  /** Streams the module changes that lead to another scenario. */
  switchScenario(scenario: Scenario): void {
    for (const module of snapshotOf(scenario).modules) this.change({ ...module, revision: 99 });
  }

  #send(text: string): void {
    for (const send of this.#streams.keys()) send(text);
  }

  /** Ends every stream, as a restart does. */
  dropStreams(): void {
    for (const end of this.#streams.values()) end();
    this.#streams.clear();
  }

  #addRoutes(): void {
    const { app } = this;
    app.use("/v1/*", async (c, next) => {
      if (this.isHanging) await new Promise(() => {});
      if (c.req.path === this.stalledPath)
        return c.body(new ReadableStream({ start: (body) => body.enqueue(Uint8Array.of(32)) }));
      if (!this.isSignedIn && c.req.path !== "/v1/sign-in")
        return errorResponse("notSignedIn", "not signed in", "");
      return await next();
    });
    app.get("/v1/me", (c) => {
      const { role } = this;
      const me: Me = {
        id: role,
        name: role,
        grants: { "*": role },
        version: "0.1.0",
        storeId: STORE,
        mustChangePassword: false,
        hasPassword: true,
      };
      return c.json(me);
    });
    app.get("/v1/sign-in", (c) => c.json({ isFirstRun: false, provider: null }));
    app.get("/v1/clusters", (c) => c.json({ clusters: [this.#summary()] }));
    app.get("/v1/fleet", (c) => {
      const row = { ...this.#summary(), moduleNames: this.#snapshot.modules.map(({ id }) => id) };
      const page = { clusters: [row], next: null, matches: 1, totals: { [row.health]: 1 } };
      return c.json({ ...page, asOfMs: NOW_MS, isStale: false });
    });
    app.get("/v1/jobs", (c) => c.json({ jobs: [] }));
    app.get(`/v1/clusters/${CLUSTER}`, (c) => c.json(this.snapshot));
    app.get(`/v1/clusters/${CLUSTER}/stream`, (c) => this.#stream(c.req.query("after") ?? null));
    app.get(`/v1/clusters/${CLUSTER}/changes`, (c) => c.json(this.#changes(c.req.query("after"))));
    app.get(`/v1/clusters/${CLUSTER}/events`, (c) => {
      const after = Number(c.req.query("after") ?? "0");
      const events = this.#events.filter((event) => event.seq > after);
      return c.json({ events, lastSeq: this.#events.length });
    });
    app.get(`/v1/clusters/${CLUSTER}/modules/:m/preflight`, (c) =>
      c.json({ ...this.preflight, moduleId: c.req.param("m") }),
    );
    app.get(`/v1/clusters/${CLUSTER}/modules/:m/availability`, (c) =>
      c.json({ ...AVAILABILITY, moduleId: c.req.param("m") }),
    );
    app.get(`/v1/clusters/${CLUSTER}/modules/:m/usage-history`, (c) =>
      c.json(usageHistory(Number(c.req.query("rangeMs")))),
    );
    app.get(`/v1/clusters/${CLUSTER}/modules/:m/replication-history`, (c) =>
      c.json(replicationHistory(Number(c.req.query("rangeMs")))),
    );
    app.get(`/v1/clusters/${CLUSTER}/modules/:m/checkers`, (c) => c.json(CHECKER_HISTORY));
    app.get(`/v1/clusters/${CLUSTER}/modules/:m/failovers`, (c) => {
      const module = this.#snapshot.modules.find(({ id }) => id === c.req.param("m"));
      return c.json({ failovers: module?.lastFailover == null ? [] : [module.lastFailover] });
    });
    app.get(`/v1/clusters/${CLUSTER}/modules/:m/failovers/:id`, (c) =>
      c.req.param("id") === FAILOVER.id
        ? c.json(FAILOVER)
        : errorResponse("notFound", "failover not found", ""),
    );
    app.post(`/v1/clusters/${CLUSTER}/modules/:m/commands`, async (c) => {
      const request = CommandRequest.parse(await c.req.json());
      const key = c.req.header("idempotency-key") ?? "";
      this.commands.push({ moduleId: c.req.param("m"), key, request });
      if (this.refusal !== null) {
        return errorResponse(this.refusal.code, this.refusal.message, this.refusal.remedy);
      }
      const operation = operationOf(c.req.param("m"), key, request);
      this.change({ part: "operation", revision: 50, operation });
      return c.json(operation, 202);
    });
    app.get("/v1/operations/:id", (c) => {
      const found = this.#snapshot.operations.find(
        (existing) => existing.operation.id === c.req.param("id"),
      );
      return found ? c.json(found.operation) : errorResponse("notFound", "operation not found", "");
    });
    app.all("/v1/*", () => errorResponse("notFound", "route not found", ""));
  }

  #summary() {
    const [module] = this.#snapshot.modules;
    const { nodes } = this.#snapshot;
    return {
      id: CLUSTER,
      health: module?.health ?? "Unknown",
      why: module === undefined ? "No module is installed." : `${module.id}: ${module.why}`,
      nodes: nodes.length,
      nodesSilent: nodes.filter((node) => node.silent).length,
      modules: module === undefined ? {} : { [module.health]: 1 },
    };
  }

  #changes(after: string | undefined) {
    const { revision } = this.#snapshot;
    const lastSeq = this.#events.length;
    const head = { ...HEAD, lastSeq, revision };
    if (after === undefined) return { ...head, snapshot: this.snapshot, events: [], changes: [] };
    const events = this.#events.filter((event) => event.seq > Number(after));
    return { ...head, snapshot: null, events, changes: this.#snapshot.modules };
  }

  #stream(after: string | null): Response {
    this.streamsOpened.push(after);
    const encoder = new TextEncoder();
    let send: (text: string) => void = () => {};
    const body = new ReadableStream<Uint8Array>({
      start: (controller) => {
        send = (text) => controller.enqueue(encoder.encode(text));
        send("retry: 2000\n\n");
        if (after === null) send(frame("snapshot", this.snapshot, this.#events.length));
        else {
          const missed = this.#events.filter((event) => event.seq > Number(after));
          for (const event of missed) send(frame("event", event, event.seq));
          for (const module of this.#snapshot.modules) send(frame("change", module));
        }
        this.#streams.set(send, () => controller.close());
      },
      cancel: () => {
        this.#streams.delete(send);
      },
    });
    return new Response(body, {
      headers: { "content-type": "text/event-stream", "cache-control": "no-store" },
    });
  }
}

function operationOf(moduleId: string, key: string, request: CommandRequest): Operation {
  return {
    id: `operation-${key}`,
    moduleId,
    kind: request.kind,
    state: "running",
    text: `${request.kind} ${moduleId}`,
    actor: "person:admin",
    ...(request.node === undefined ? {} : { node: request.node }),
    createdAtMs: NOW_MS,
    deadlineMs: NOW_MS + 120_000,
    finishedAtMs: null,
    steps: [],
  };
}

const frame = (event: string, value: unknown, id?: number): string =>
  `${id === undefined ? "" : `id: ${id}\n`}event: ${event}\ndata: ${JSON.stringify(value)}\n\n`;

function errorResponse(code: ErrorCode, message: string, remedy: string): Response {
  const body = { code, message, remedy, requestId: "req_fake" };
  return new Response(JSON.stringify(body), {
    status: ERROR_STATUS[code],
    headers: { "content-type": "application/json" },
  });
}
