/**
 * Fake two-node clusters for job tests. The nodes complete commands instantly, and tests control
 * their reports. The control plane is real and runs on a fake clock.
 */

import { gzipSync } from "node:zlib";
import { NodeOrder } from "#model/contract/agent/node-queries.ts";
import type { ModuleReport, NodeReport } from "#model/contract/agent/report.ts";
import type { BackupOrder } from "#model/contract/jobs/backups.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import type {
  MachineChange,
  NodePackage,
  PatchRun,
  RebootPolicy,
} from "#model/contract/jobs/patching.ts";
import { applyValues } from "#model/module-file/module-parameters.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { decideVote } from "#model/quorum/decide-vote.ts";
import { ok } from "#model/shared/result.ts";
import { findNodeKey } from "../access/nodes/node-keys.ts";
import { isSignedBy } from "../access/nodes/node-signature.ts";
import { moduleValidator } from "../api/validate-module.ts";
import { putCluster, putModule } from "../operations/configuration/configure.ts";
import { pendingQueries, storeAnswer } from "../operations/diagnostics/query-mailbox.ts";
import { jobs } from "../operations/jobs/engine/job-store.ts";
import { runJobs } from "../operations/jobs/engine/run-jobs.ts";
import { JOB_KINDS } from "../operations/jobs/job-kinds.ts";
import { Preflights } from "../operations/preflight/preflights.ts";
import { LiveViews } from "../operations/status/live-views.ts";
import { sweepCluster } from "../operations/sweep/sweep.ts";
import { pendingCommands, saveResult } from "../state/commands/operations.ts";
import type { ControlPlane } from "../state/control-plane.ts";
import { EVERYWHERE } from "../state/records.ts";
import { witnessRows } from "../witness/arbiter/outbox.ts";
import { openArbiter } from "../witness/arbiter/step.ts";
import { processReport } from "../witness/reports.ts";
import { memoryControlPlane } from "./memory-control-plane.ts";
import { report } from "./test-report.ts";
import { witnessRecord } from "./witness-record.ts";

const NODES = ["node1", "node2"];
const TICK_MS = 5_000;
const TICKS_MAX = 600;

export const FAILED_START: Partial<ModuleReport> = {
  readiness: "NotReady",
  problems: [{ code: "startFailed", impact: "service", text: "start_prim exited 3" }],
};

/** A mirror with the parameters `vip` and `port`. */
export function shopArchive(script: string, values = "", vip = "%vip%"): Promise<Uint8Array> {
  const xml = `<safe>
    <parameter name="vip" type="address" description="virtual IP"/>
    <parameter name="port" type="port" default="80" description="port"/>
    <service mode="mirror" ports="%port%"><heart><heartbeat name="default"/></heart>
    <vip><interface_list><interface><real_interface>
      <virtual_addr addr="${vip}" where="one_side_alias"/>
    </real_interface></interface></interface_list></vip><user/></service></safe>`;
  const files = {
    "conf/userconfig.xml": xml,
    "conf/parameters.env": values,
    "bin/start_prim": `#!/bin/sh\n${script}\n`,
    "bin/stop_prim": "#!/bin/sh\n",
  };
  return writeModuleArchive(
    Object.entries(files).map(([path, text]) => ({ path, mode: 0o755, bytes: Buffer.from(text) })),
  );
}

/** The state of one fake cluster. */
export interface Site {
  primary: string;
  epoch: number;
  version: number;
  isUnreachable: boolean;
  /** This node sends no reports and runs no commands. */
  lostNode?: string;
  comparisonId: string | null;
  /** Every command that a node has carried out. */
  readonly commands: string[];
  /** The nodes that a patch has stopped. */
  readonly stopped: Set<string>;
  /** By node; null for agents that cannot patch. */
  patchRuns: Map<string, PatchRun> | null;
  /** The results of commands and of orders such as `upgrade node2`; `done` by default. */
  readonly orderResults: Record<string, PatchRun["state"]>;
  /** The backup orders that the nodes have received. */
  readonly backupOrders: BackupOrder[];
  /** The change in each order that has patched a machine. */
  readonly changes: MachineChange[];
  /** The policy in each order to restart a machine. */
  readonly restarts: RebootPolicy[];
  /** Overrides the fields of a node's report that belong to no module. */
  overrideNodeReport: (node: NodeReport, nodeId: string) => Partial<NodeReport>;
  /** Overrides fields of a node's report. */
  overrideReport: (module: ModuleReport, nodeId: string) => Partial<ModuleReport>;
}

/** Null for the orders that these nodes do not answer. */
function orderText(order: NodeOrder, nodeId: string): string | null {
  if (order.kind === "patch" || order.kind === "backup") return `${order.action} ${nodeId}`;
  if (order.kind === "patchMachine") return `${order.action} ${order.moduleId} ${nodeId}`;
  return order.kind === "rehearse" && order.change ? `rehearse ${order.moduleId} ${nodeId}` : null;
}

export class TestAgents {
  #nowMs = 1_800_000_000_000;
  readonly cp: ControlPlane;
  readonly sites = new Map<string, Site>();
  /** The control plane's release and its packages. */
  version = "0.0.0";
  packages: NodePackage[] = [];

  /** If `cp` is passed, it keeps its own clock. */
  constructor(cp?: ControlPlane) {
    this.cp = cp ?? memoryControlPlane({ nowMs: () => this.#nowMs });
  }

  /** Rebuilt on each access, as after a control plane restart. */
  get deps() {
    const { cp } = this;
    const findKey = findNodeKey(cp);
    const arbiter = openArbiter({ ...cp, isSignedBy, findKey, decide: decideVote, reconcile() {} });
    const live = new LiveViews(cp, arbiter);
    const preflights = new Preflights({ cp, live, driverOf: () => null });
    return {
      cp,
      arbiter,
      live,
      preflights,
      addressChecks: { request: (): void => undefined },
      validateModule: moduleValidator(false),
      version: this.version,
      packages: this.packages,
    };
  }

  async addSite(id: string, values: string): Promise<Site> {
    const { cp } = this;
    await putCluster(cp, id, { nodes: NODES.map((node) => ({ id: node, addresses: {} })) }, "test");
    const bytes = await applyValues(await shopArchive("true", values), { moduleId: "shop" });
    if (!bytes.ok) throw new Error(bytes.error);
    const upload = { moduleId: "shop", nodes: null, seenVersion: null, dryRun: false };
    const stored = await putModule(cp, moduleValidator(false), id, {
      ...upload,
      bytes: bytes.value,
      actor: "test",
    });
    if (!stored.ok) throw new Error(stored.error.message);
    for (const nodeId of NODES) {
      const certificateEndsAtMs = 2 * this.#nowMs;
      await cp.nodes.write(id, nodeId, 0, {
        nodeId,
        publicKey: "",
        enrolledAtMs: 0,
        certificateEndsAtMs,
      });
    }
    await cp.wanted.write(id, "shop", 0, { isWanted: true, sinceMs: 0 });
    const site: Site = {
      primary: "node1",
      epoch: 1,
      version: 1,
      isUnreachable: false,
      comparisonId: null,
      commands: [],
      stopped: new Set(),
      patchRuns: new Map(),
      orderResults: {},
      backupOrders: [],
      changes: [],
      restarts: [],
      overrideNodeReport: () => ({}),
      overrideReport: () => ({}),
    };
    this.sites.set(id, site);
    await this.#report(id, site);
    return site;
  }

  pass(ms: number): void {
    this.#nowMs += ms;
  }

  /** Runs the jobs from two processes at once, as on Lambda. False if no job was running. */
  async tick(): Promise<boolean> {
    this.pass(TICK_MS);
    const [wasRunning] = await Promise.all([runJobs(this.deps), runJobs(this.deps)]);
    await this.act();
    return wasRunning;
  }

  /** Every node carries out its commands, then reports. */
  async act(): Promise<void> {
    for (const [id, site] of this.sites) {
      if (!site.isUnreachable) await this.#runCommands(id, site);
      if (!site.isUnreachable) await this.#report(id, site);
      await sweepCluster(this.cp, id);
    }
  }

  async until(started: Job, isReached = (job: Job) => job.state !== "running"): Promise<Job> {
    const scope = JOB_KINDS[started.kind].scope(started.tasks[0]?.clusterId ?? "");
    for (let tick = 0; tick < TICKS_MAX; tick += 1) {
      const job = (await jobs(this.cp).read(scope, started.id))?.value;
      if (job !== undefined && isReached(job)) return job;
      await this.tick();
    }
    throw new Error(`${started.id} has not reached the expected state`);
  }

  /** Answers orders until `work` has ended, for the steps that wait for an answer. */
  async answering<T>(work: Promise<T>): Promise<T> {
    let hasEnded = false;
    const answer = async (): Promise<void> => {
      for (; !hasEnded; await new Promise(setImmediate)) await this.answerOrders();
    };
    const ended = work.finally(() => {
      hasEnded = true;
    });
    return (await Promise.all([ended, answer()]))[0];
  }

  protected async answerOrders(): Promise<void> {
    for (const [id, site] of this.sites)
      for (const nodeId of NODES) await this.#patch(id, site, nodeId);
  }

  async #runCommands(id: string, site: Site): Promise<void> {
    for (const nodeId of NODES.filter((one) => one !== site.lostNode)) {
      await this.#patch(id, site, nodeId);
      for (const command of await pendingCommands(this.cp, id, nodeId)) {
        site.commands.push(`${command.kind} ${nodeId}`);
        const outcome =
          site.orderResults[`${command.kind} ${nodeId}`] === "failed" ? "failed" : "done";
        const isForced = command.kind === "force-primary" && outcome === "done";
        if (command.kind === "switchover" || isForced) {
          site.stopped.delete(nodeId);
          site.primary = command.node ?? "";
          site.epoch += 1;
        }
        if (command.kind === "stop" && command.applies === undefined) site.stopped.add(nodeId);
        if (command.kind === "start") site.stopped.delete(nodeId);
        if (command.kind === "verify") site.comparisonId = command.operationId;
        if (command.kind === "start") site.version = command.applies?.version ?? site.version;
        await saveResult(this.cp, id, nodeId, { id: command.id, outcome, text: outcome });
      }
    }
  }

  async #patch(clusterId: string, site: Site, nodeId: string): Promise<void> {
    for (const { id, question } of await pendingQueries(this.cp, { clusterId, nodeId })) {
      const order = NodeOrder.safeParse(question).data;
      if (order === undefined) continue;
      const text = orderText(order, nodeId);
      if (text === null || !("runId" in order)) continue;
      if (order.kind === "backup" || order.kind === "patch" || site.commands.at(-1) !== text)
        site.commands.push(text);
      if (order.kind === "backup") site.backupOrders.push(order);
      if (order.kind === "patchMachine") site.changes.push(order.change);
      if (order.kind === "patchMachine" && order.action === "reboot")
        site.restarts.push(order.reboot);
      const run = { runId: order.runId, state: site.orderResults[text] ?? "done", text };
      if (order.kind !== "rehearse") site.patchRuns?.set(nodeId, run);
      const content = gzipSync(JSON.stringify(run)).toString("base64");
      await storeAnswer(this.cp, { clusterId, nodeId }, { id, outcome: "answered", content });
    }
  }

  async #report(id: string, site: Site): Promise<void> {
    const { cp } = this;
    const { primary, epoch, version } = site;
    const record = witnessRecord(epoch, primary, { storeId: cp.storeId });
    await witnessRows(cp.records).change(id, "shop", () => ok(record));
    const cluster = (await cp.clusters.read(EVERYWHERE, id))?.value;
    const versions = [...(cluster?.modules ?? []), ...(cluster?.versions?.[0]?.earlier ?? [])];
    for (const nodeId of NODES.filter((one) => one !== site.lostNode)) {
      const role = nodeId === primary ? "PRIM" : "SECOND";
      const base = report(site.stopped.has(nodeId) ? "STOP" : role);
      const patch = site.patchRuns === null ? undefined : (site.patchRuns.get(nodeId) ?? null);
      const backupRuns = patch === null ? [] : patch && [patch];
      const modules = base.modules.map((defaults): ModuleReport => {
        const module = {
          ...defaults,
          quorum: defaults.quorum && { ...defaults.quorum, epoch, primary },
          vips: [{ address: "10.0.0.50", interface: null, present: nodeId === primary, epoch }],
          configurationVersion: version,
          archiveSha256: versions.find((stored) => stored.version === version)?.sha256,
        };
        return { ...module, ...site.overrideReport(module, nodeId) };
      });
      const capabilities = patch === undefined ? [] : ["patch", "backups"];
      const sentAtMs = cp.clock.nowMs();
      const node = { ...base, sentAtMs, modules, patch, backupRuns, capabilities };
      await processReport(cp, id, nodeId, { ...node, ...site.overrideNodeReport(node, nodeId) });
    }
  }
}
