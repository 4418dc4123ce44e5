/** The cluster that the fault scenarios run on, and the checks that they share. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import type { EventRecord } from "#model/contract/status/events.ts";
import type { TimerProfile } from "#model/quorum/timers.ts";
import { LocalAgent, type LocalStatus } from "../../../command/local/local-agent.ts";
import {
  type LabCluster,
  type NodeName,
  other,
  startAgent,
  startCluster,
  startControlPlane,
  startServices,
  witnessProxy,
} from "../../lab/cluster.ts";
import { run, waitFor } from "../../lab/command.ts";
import { injectDiskFault } from "../../lab/faulty-disk/inject-fault.ts";
import { LAB_NODE, Lab, type LabOptions } from "../../lab/lab.ts";
import type { VirtualMachine } from "../../lab/virtual-machine.ts";
import { canStepClocks, stepClock } from "../../lab/wall-clock.ts";
import type { WitnessProxy } from "../../lab/witness-proxy-control.ts";
import { LAB_PROGRAM } from "../../setup/shared-builds.ts";
import { unwrap } from "../../site/cluster-api.ts";
import { type Ack, LedgerClients } from "../../site/ledger-clients.ts";
import { MODULE, type ObservedNode, observeNode, stableProcesses } from "./observe-node.ts";

const ROOT = join(import.meta.dirname, "../../..");
const DIGEST = join(ROOT, "node-agent", "storage", "resync", "testing", "tree-digest-cli.ts");
const LEDGER = join(ROOT, "test", "site", "ledger");
const CLIENT_PAUSE_MS = 10;
/** Generous, so that a busy host does not fail the test. Measured times are printed instead. */
export const LONG_WAIT_MS = 60_000;
export const SHORT_WAIT_MS = 15_000;

export type WorldOptions = Pick<LabOptions, "dataDiskMiB"> & {
  readonly sync?: "write" | "disk";
  readonly timers?: TimerProfile;
  /** Needed by scenarios that change the release; the agents then start more slowly. */
  readonly fromSources?: true;
};

export class World {
  readonly lab: Lab;
  readonly cluster: LabCluster;
  readonly clients: LedgerClients;
  readonly proxy: WitnessProxy;
  readonly timers: TimerProfile;
  readonly program: string;
  /** Measurements by scenario, printed at the end. */
  readonly measured: Record<string, Record<string, number>> = {};
  /** Selects the entries that an operator discarded with force-primary. */
  isDiscarded: (ack: Ack) => boolean = () => false;

  private constructor(lab: Lab, cluster: LabCluster, timers: TimerProfile, program: string) {
    this.program = program;
    this.lab = lab;
    this.timers = timers;
    this.cluster = cluster;
    this.clients = new LedgerClients(lab, cluster.vip);
    this.proxy = witnessProxy(lab);
  }

  static async create({
    timers = "default",
    sync = "write",
    fromSources,
    ...disks
  }: WorldOptions = {}): Promise<World> {
    const lab = await Lab.up(disks);
    try {
      const program = fromSources ? ROOT : LAB_PROGRAM;
      const options = { module: MODULE, folder: LEDGER, hasFaults: true, timers, program };
      const world = new World(
        lab,
        await startCluster(lab, { ...options, macros: { SYNC: sync } }),
        timers,
        program,
      );
      await world.waitUntilInSync();
      world.clients.start(CLIENT_PAUSE_MS, ["node1", "node2"]);
      return world;
    } catch (error) {
      await lab.down();
      throw error;
    }
  }

  async end(): Promise<void> {
    await this.cluster.close();
    await this.clients.close();
    await this.lab.down();
  }

  address(name: string): string {
    return this.lab.network.address(name);
  }

  /** Removes the faults that a failed scenario left behind, so that the next one can run. */
  async repair(): Promise<void> {
    await this.lab.network.heal();
    for (const machine of this.lab.machines) {
      if (machine.dataDisk !== null) await injectDiskFault(machine, "ok");
      if (machine.initPid !== null) machine.thaw();
    }
    if (this.machine("control").initPid === null) await this.bootControl();
    if (!(await this.cluster.api.snapshot()).ok) startControlPlane(this.lab, "default");
    this.proxy.fault({ kind: "none" });
    for (const node of ["node1", "node2"] as const) {
      if (this.machine(node).initPid === null) await this.bootNode(node);
      if (canStepClocks) stepClock(this.machine(node), 0);
    }
    await this.waitForFreshReports();
    await this.waitUntilInSync();
  }

  machine(name: string): VirtualMachine {
    return this.lab.machine(name);
  }

  observe(node: NodeName): Promise<ObservedNode> {
    return observeNode(this.lab, this.clients, node);
  }

  recordMetric(scenarioId: string, name: string, value: number): void {
    this.measured[scenarioId] = { ...this.measured[scenarioId], [name]: Math.round(value) };
  }

  /** Waits for a primary and an in-sync secondary, confirmed by the witness. Returns the primary. */
  async waitUntilInSync(limitMs = LONG_WAIT_MS): Promise<NodeName> {
    let lastSeen = "";
    return await waitFor(
      () => `one PRIM and one SECOND; last seen: ${lastSeen}`,
      async () => {
        const view = await this.cluster.view();
        const reports = view.nodes.map(({ nodeId, report, silent }) => {
          const summary =
            silent || report === null ? "silent" : `${report.state} ${report.readiness}`;
          return {
            nodeId,
            summary,
            why: report?.why,
            inSync: report?.quorum?.inSync.length,
          };
        });
        lastSeen = JSON.stringify([reports, view.witness]);
        // A primary that knows of both in-sync nodes can switch over even without the witness.
        const isReadyPrimary = ({ summary, inSync }: (typeof reports)[0]) =>
          summary === "PRIM Ready" && inSync === 2;
        const primary = reports.find(isReadyPrimary)?.nodeId;
        const isPaired = reports.some(({ summary }) => summary === "SECOND Ready");
        const isRecorded = view.witness?.primary === primary && view.witness?.inSync.length === 2;
        if (primary !== "node1" && primary !== "node2") return null;
        // The start script's background processes may not be running yet.
        const isStarted = stableProcesses(this.lab, primary).length === 2;
        return isPaired && isRecorded && isStarted ? primary : null;
      },
      limitMs,
    );
  }

  async command(node: NodeName, kind: "start" | "stop"): Promise<void> {
    await this.cluster.command({ kind, node });
  }

  async epoch(): Promise<number> {
    return (await this.cluster.view()).witness?.epoch ?? 0;
  }

  /** The current position in the event log, for `eventsSince`. */
  async mark(): Promise<number> {
    return (await this.cluster.snapshot()).lastSeq;
  }

  /** The events of these kinds (comma separated) since a mark. */
  async eventsSince(kinds: string, mark: number): Promise<readonly EventRecord[]> {
    const path = `/v1/clusters/lab/events?module=${MODULE}&kind=${kinds}&after=${mark}&limit=500`;
    const result = await this.cluster.api.call<{ events: EventRecord[] }>("GET", path);
    return unwrap("events", result).events;
  }

  /** The kind and statistics of each resync since a mark. */
  async resyncsSince(mark: number): Promise<readonly string[]> {
    const events = await this.eventsSince("resyncFinished", mark);
    return events.flatMap(({ text }) => /\((delta|full) resync: .*\)/.exec(text)?.[0] ?? []);
  }

  /** Expects at least one resync since the mark, and no full one. */
  async expectDeltaResync(mark: number): Promise<void> {
    const resyncs = await this.resyncsSince(mark);
    expect(resyncs).not.toEqual([]);
    expect(resyncs.filter((one) => !one.startsWith("(delta"))).toEqual([]);
  }

  /** Waits until the witness's in-sync set is only the primary. Returns the time of that change. */
  async waitUntilRecordedAlone(primary: NodeName): Promise<number> {
    await this.timeUntil(`an in-sync set of only ${primary}`, async () => {
      const { witness } = await this.cluster.view();
      return witness?.primary === primary && witness.inSync.join() === primary;
    });
    const changes = await this.eventsSince("inSyncChanged", 0);
    return changes.at(-1)?.atMs ?? Number.NaN;
  }

  /** A node's status from its local socket, which works during a network partition. */
  async local(node: NodeName): Promise<LocalStatus> {
    return await this.localAgent(node).status();
  }

  async localModule(node: NodeName) {
    return (await this.local(node)).report.modules.find(({ moduleId }) => moduleId === MODULE);
  }

  localAgent(node: NodeName): LocalAgent {
    return new LocalAgent(this.machine(node).path("/srv/mirrorfarm"), AbortSignal.timeout(60_000));
  }

  /**
   * Expects the same epoch and application processes after `during`. `during` returns false to skip
   * the comparison, if a busy host delayed it so long that a failover would be correct.
   */
  async expectNoFailover(primary: NodeName, during: () => Promise<unknown>): Promise<void> {
    const snapshot = async () => ({
      epoch: (await this.localModule(primary))?.quorum?.epoch,
      processes: stableProcesses(this.lab, primary),
    });
    const before = await snapshot();
    const isConclusive = await during();
    await this.clients.waitForAcks(5, SHORT_WAIT_MS);
    if (isConclusive !== false) expect(await snapshot()).toEqual(before);
  }

  /** Freezes these machines, and returns the actual duration. */
  async freezeFor(nodes: readonly NodeName[], durationMs: number): Promise<number> {
    const atMs = performance.now();
    for (const node of nodes) this.machine(node).freeze();
    try {
      await sleep(durationMs);
    } finally {
      for (const node of nodes) this.machine(node).thaw();
    }
    return performance.now() - atMs;
  }

  /** Cuts a node off from its peer and the control plane. Clients still reach it. */
  async isolate(node: NodeName): Promise<void> {
    await this.lab.network.cut(node, other(node));
    await this.lab.network.cut(node, "control");
  }

  async bootControl(): Promise<void> {
    await this.machine("control").boot();
    await startServices(this.lab, "control", true);
  }

  /** Waits for a new report from each node, because a restarted control plane shows stale ones. */
  async waitForFreshReports(): Promise<void> {
    const fromMs = Date.now();
    await this.timeUntil("fresh reports", async () => {
      const { nodes } = await this.cluster.view();
      return nodes.every(({ receivedAtMs }) => (receivedAtMs ?? 0) > fromMs);
    });
  }

  async bootNode(node: NodeName): Promise<void> {
    await this.machine(node).boot();
    startAgent(this.lab, node, { hasFaults: true, program: this.program });
  }

  /** Waits for a condition, and returns how long that took. */
  async timeUntil(
    what: string | (() => string),
    isTrue: () => Promise<boolean>,
    limitMs = SHORT_WAIT_MS,
  ): Promise<number> {
    const atMs = performance.now();
    await waitFor(what, isTrue, limitMs, 40);
    return performance.now() - atMs;
  }

  /**
   * Waits for the visible effects of a fence: the virtual IP is removed, the health probe fails,
   * the module's processes cannot run, and file operations block.
   */
  async waitUntilFenced(node: NodeName): Promise<Fence> {
    const processes = stableProcesses(this.lab, node);
    let lastSeen: ObservedNode | null = null;
    const isFenced = async () => {
      lastSeen = await this.observe(node);
      return (
        !lastSeen.hasVip && [404, 503].includes(lastSeen.probe) && lastSeen.running.length === 0
      );
    };
    await this.timeUntil(
      () => `${node} to be fenced; last seen: ${JSON.stringify(lastSeen)}`,
      isFenced,
    );
    const calls = CALLS.map(([name, command]) => new MountCall(this.machine(node), name, command));
    const ticker = () => readFileSync(this.machine(node).path("/run/ticker"), "utf8");
    const ticked = ticker();
    await sleep(300);
    expect(calls.filter((call) => call.hasEnded).map(({ name }) => name)).toEqual([]);
    expect(ticker()).toBe(ticked);
    // A fence freezes the processes and does not kill them.
    expect(stableProcesses(this.lab, node)).toEqual(processes);
    return { node, processes, calls };
  }

  /**
   * Waits until the same processes serve again, and expects the blocked file operations to succeed.
   * Returns the time until the thaw.
   */
  async waitUntilThawed({ node, processes, calls }: Fence): Promise<number> {
    const tookMs = await this.timeUntil(`${node} to be thawed`, async () => {
      const { hasVip, probe, running } = await this.observe(node);
      return hasVip && probe === 200 && running.length > 0;
    });
    for (const call of calls) expect(await call.ended).toBe(0);
    expect(stableProcesses(this.lab, node)).toEqual(processes);
    await this.clients.waitForAcks(5, SHORT_WAIT_MS);
    return tookMs;
  }

  /** Compares the tree digests of both copies while the application is paused. */
  async sameTrees(): Promise<boolean> {
    const primary = await this.waitUntilInSync();
    const paths = ["node1", "node2"].map((node) => this.machine(node).path("/srv/data"));
    await this.machine(primary).mustExec(["pkill", "-STOP", "-f", "ledger.mjs"]);
    try {
      const isSame = async () => (await run(LAB_NODE, [DIGEST, ...paths])).code === 0;
      await this.timeUntil("equal trees", isSame);
      return true;
    } finally {
      await this.machine(primary).mustExec(["pkill", "-CONT", "-f", "ledger.mjs"]);
    }
  }

  /** After every scenario: no acknowledged entry is lost, the pair is in sync, and one node serves. */
  async expectHealthy(): Promise<void> {
    const primary = await this.waitUntilInSync();
    await this.clients.waitForAcks(5, SHORT_WAIT_MS);
    expect(await this.clients.lost(this.isDiscarded)).toEqual([]);
    const [serving, standby] = [await this.observe(primary), await this.observe(other(primary))];
    expect(serving).toMatchObject({ hasVip: true, probe: 200 });
    expect(standby).toEqual({ hasVip: false, probe: 404, processIds: [], running: [] });
    const responses = await Promise.allSettled(
      [primary, other(primary)].map((node) =>
        this.clients.get(`http://${this.lab.network.address(node)}:8080/ping`),
      ),
    );
    expect(responses.map(({ status }) => status)).toEqual(["fulfilled", "rejected"]);
  }
}

/** The state of a fenced node, for comparison after the thaw. */
export type Fence = {
  readonly node: NodeName;
  readonly processes: readonly number[];
  readonly calls: readonly MountCall[];
};

const CALLS: readonly (readonly [name: string, command: string])[] = [
  ["open and read", "head -c 1 /srv/data/ledger"],
  ["create and write", "echo x >> /srv/data/beside"],
  ["list", "ls -l /srv/data"],
];

/** A file operation that runs in its own process on a machine. */
class MountCall {
  readonly name: string;
  readonly ended: Promise<number>;
  hasEnded = false;

  constructor(machine: VirtualMachine, name: string, command: string) {
    this.name = name;
    this.ended = machine.exec(["sh", "-c", command], { limitMs: 120_000 }).then(({ code }) => {
      this.hasEnded = true;
      return code;
    });
  }
}
