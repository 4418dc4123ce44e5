/** Fake clusters of 0.6.0 for upgrades, by default with templates of 0.4.0. Each node has its own release and module versions. */
import { gzipSync } from "node:zlib";
import { NodeOrder } from "#model/contract/agent/node-queries.ts";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import type { PatchOrder, PatchRun } from "#model/contract/jobs/patching.ts";
import { earlierTemplateOf } from "#model/module-file/earlier-templates.ts";
import type { ModuleFiles } from "#model/module-file/module-files.ts";
import { applyValues } from "#model/module-file/module-parameters.ts";
import { templateMark } from "#model/module-file/templates.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { ok } from "#model/shared/result.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import manifest from "../../package.json" with { type: "json" };
import { putCluster, putModule } from "../operations/configuration/configure.ts";
import { pendingQueries, storeAnswer } from "../operations/diagnostics/query-mailbox.ts";
import { sweepCluster } from "../operations/sweep/sweep.ts";
import { storedFiles } from "../operations/versions/stored-files.ts";
import { pendingCommands, saveResult } from "../state/commands/operations.ts";
import { EVERYWHERE } from "../state/records.ts";
import { nodeTopic } from "../state/signals.ts";
import { witnessRows } from "../witness/arbiter/outbox.ts";
import { processReport } from "../witness/reports.ts";
import { releasedTemplates } from "./released-templates.ts";
import { FAILED_START, TestAgents } from "./test-agents.ts";
import { report } from "./test-report.ts";
import { witnessRecord } from "./witness-record.ts";

const OLD = "0.6.0";
const NODES = ["node1", "node2"];

type Version = Pick<ModuleEntry, "version" | "sha256">;

interface FakeNode {
  release: string;
  hasOldGuard: boolean;
  run: PatchRun | null;
  readonly versions: Map<string, Version>;
  readonly stopped: Set<string>;
}

export interface OldCluster {
  readonly nodes: ReadonlyMap<string, FakeNode>;
  /** By mirror. */
  readonly roles: Map<string, { primary: string; epoch: number }>;
  /** What the nodes have done, such as `restart node2` or `stop db node2`. */
  readonly log: string[];
  /** The entries of `log` that fail. `serve db node2` is the start of an updated application. */
  readonly failing: Set<string>;
  onRehearsal?(): void;
}

export interface OldModule {
  readonly template: string;
  readonly values: Readonly<Record<string, string>>;
  readonly commit?: string;
  /** Null for a stopped module. @default node1 */
  readonly primary?: string | null;
  edit?(files: ModuleFiles): ModuleFiles;
}

export const DATABASE: OldModule = {
  template: "postgresql",
  values: { vip: "10.0.0.50", port: "5433" },
};

export class OldFleet extends TestAgents {
  override version = manifest.version;
  override packages = [{ path: "packages/mirrorfarm_amd64.deb", sha256: "1".repeat(64) }];
  readonly clusters = new Map<string, OldCluster>();
  readonly #templates = new Map<string, ModuleReport["earlierTemplate"]>();

  #answering = Promise.resolve();

  /** The nodes answer an order at once, because a step may wait for that within one tick. */
  constructor() {
    super();
    this.cp.signals.onNotify = (topic) => {
      for (const [id, cluster] of this.clusters) {
        for (const [nodeId, node] of cluster.nodes) {
          if (topic !== nodeTopic(id, nodeId)) continue;
          this.#answering = this.#answering.then(() => this.#runOrders(id, cluster, nodeId, node));
        }
      }
    };
  }

  async add(
    id: string,
    modules: Readonly<Record<string, OldModule>> = { db: DATABASE },
  ): Promise<OldCluster> {
    const { cp, validateModule } = this.deps;
    await putCluster(cp, id, { nodes: NODES.map((node) => ({ id: node, addresses: {} })) }, "test");
    const nodes = new Map<string, FakeNode>();
    for (const nodeId of NODES) {
      const identity = { nodeId, publicKey: "", enrolledAtMs: 0, certificateEndsAtMs: 4e12 };
      await cp.nodes.write(id, nodeId, 0, identity);
      const state = { versions: new Map(), stopped: new Set<string>(), run: null };
      nodes.set(nodeId, { release: OLD, hasOldGuard: false, ...state });
    }
    const cluster: OldCluster = { nodes, roles: new Map(), log: [], failing: new Set() };
    for (const [moduleId, module] of Object.entries(modules)) {
      const { primary = "node1", commit = "6492709b", edit = (files) => files } = module;
      const templates = releasedTemplates(commit);
      const template = unwrap(templates.find(module.template));
      const archive = await writeModuleArchive(
        edit([...templates.files(template), templateMark(template)]),
      );
      const given = new Map(Object.entries(module.values));
      const bytes = unwrap(await applyValues(archive, { moduleId, given }));
      const upload = {
        moduleId,
        bytes,
        nodes: null,
        seenVersion: null,
        dryRun: false,
        actor: "test",
      };
      const entry = unwrap(await putModule(cp, validateModule, id, upload)).module;
      await cp.wanted.write(id, moduleId, 0, { isWanted: primary !== null, sinceMs: 0 });
      if (entry.mode === "mirror")
        cluster.roles.set(moduleId, { primary: primary ?? "node1", epoch: 1 });
      for (const node of nodes.values()) {
        node.versions.set(moduleId, entry);
        if (primary === null) node.stopped.add(moduleId);
      }
    }
    this.clusters.set(id, cluster);
    await this.act();
    return cluster;
  }

  override async act(): Promise<void> {
    await this.#answering;
    for (const [id, cluster] of this.clusters) {
      const entries = (await this.cp.clusters.read(EVERYWHERE, id))?.value.modules ?? [];
      for (const [nodeId, node] of cluster.nodes) {
        this.#configure(cluster, nodeId, node, entries);
        await this.#runCommands(id, cluster, nodeId, node);
      }
      for (const [moduleId, { epoch, primary }] of cluster.roles) {
        const record = witnessRecord(epoch, primary, { storeId: this.cp.storeId });
        await witnessRows(this.cp.records).change(id, moduleId, () => ok(record));
      }
      for (const [nodeId, node] of cluster.nodes)
        if (!cluster.failing.has(`report ${nodeId}`))
          await this.#report(id, cluster, nodeId, node, entries);
      await sweepCluster(this.cp, id);
    }
  }

  /** Like an agent, a node switches at once to a version whose `rollout` does not list it. */
  #configure(
    cluster: OldCluster,
    nodeId: string,
    node: FakeNode,
    entries: readonly ModuleEntry[],
  ): void {
    for (const entry of entries.filter(({ nodes }) => nodes.includes(nodeId))) {
      const { id, sha256, rollout = [] } = entry;
      const isCurrent = node.versions.get(id)?.sha256 === sha256;
      if (isCurrent || rollout.includes(nodeId) || cluster.failing.has(`install ${id} ${nodeId}`))
        continue;
      node.versions.set(id, entry);
      const isServing = cluster.roles.get(id)?.primary === nodeId && !node.stopped.has(id);
      cluster.log.push(`${isServing ? "INTERRUPT" : "install"} ${id} ${nodeId}`);
    }
    for (const id of node.versions.keys())
      if (!entries.some((entry) => entry.id === id)) node.versions.delete(id);
  }

  async #runOrders(
    clusterId: string,
    cluster: OldCluster,
    nodeId: string,
    node: FakeNode,
  ): Promise<void> {
    for (const { id, question } of await pendingQueries(this.cp, { clusterId, nodeId })) {
      const order = NodeOrder.parse(question);
      let answer: unknown = null;
      if (order.kind === "patch") this.#patch(cluster, nodeId, node, order);
      if (order.kind === "rehearse") {
        const text = `rehearse ${order.moduleId} ${nodeId}`;
        cluster.log.push(text);
        cluster.onRehearsal?.();
        answer = { runId: order.runId, state: cluster.failing.has(text) ? "failed" : "done", text };
      }
      const content = gzipSync(JSON.stringify(answer)).toString("base64");
      await storeAnswer(this.cp, { clusterId, nodeId }, { id, outcome: "answered", content });
    }
  }

  #patch({ log, failing }: OldCluster, nodeId: string, node: FakeNode, order: PatchOrder): void {
    const { runId, action, reboot } = order;
    if (node.run?.runId === runId) return;
    const isPackage = action === "package";
    const isRestart = action === "reboot" && reboot === "never";
    const text = `${isPackage ? "package" : isRestart ? "restart" : action} ${nodeId}`;
    log.push(text);
    node.run = { runId, state: failing.has(text) ? "failed" : "done", text };
    if (failing.has(text)) return;
    if (isPackage) Object.assign(node, { release: order.version, hasOldGuard: true });
    if (isRestart) node.hasOldGuard = false;
  }

  async #runCommands(
    clusterId: string,
    cluster: OldCluster,
    nodeId: string,
    node: FakeNode,
  ): Promise<void> {
    for (const { id, kind, moduleId, node: target } of await pendingCommands(
      this.cp,
      clusterId,
      nodeId,
    )) {
      cluster.log.push(`${kind} ${moduleId} ${target ?? nodeId}`);
      const role = cluster.roles.get(moduleId);
      if (kind === "switchover" && role)
        Object.assign(role, { primary: target, epoch: role.epoch + 1 });
      if (kind === "stop") node.stopped.add(moduleId);
      if (kind === "start") node.stopped.delete(moduleId);
      await saveResult(this.cp, clusterId, nodeId, { id, outcome: "done", text: "done" });
    }
  }

  async #report(
    id: string,
    cluster: OldCluster,
    nodeId: string,
    node: FakeNode,
    entries: readonly ModuleEntry[],
  ): Promise<void> {
    const modules: ModuleReport[] = [];
    for (const [moduleId, { version, sha256 }] of node.versions) {
      if (!this.#templates.has(sha256))
        this.#templates.set(
          sha256,
          earlierTemplateOf((await storedFiles(this.cp, sha256)) ?? [], moduleId),
        );
      const role = cluster.roles.get(moduleId);
      const running = role === undefined ? "UP" : role.primary === nodeId ? "PRIM" : "SECOND";
      const state = node.stopped.has(moduleId) ? "STOP" : running;
      const isBroken =
        state === running &&
        running !== "SECOND" &&
        version > 1 &&
        cluster.failing.has(`serve ${moduleId} ${nodeId}`);
      const [defaults] = report(state).modules;
      if (defaults === undefined) continue;
      modules.push({
        ...defaults,
        moduleId,
        configurationVersion: version,
        archiveSha256: sha256,
        ...(role === undefined
          ? { mode: "farm", quorum: null, replication: null }
          : { quorum: defaults.quorum && { ...defaults.quorum, ...role } }),
        ...(isBroken && FAILED_START),
        earlierTemplate: this.#templates.get(sha256),
      });
    }
    const problems = entries
      .filter(
        (entry) =>
          node.versions.get(entry.id)?.sha256 !== entry.sha256 &&
          cluster.failing.has(`install ${entry.id} ${nodeId}`),
      )
      .map(
        ({ id: moduleId }) =>
          ({
            code: "installFailed",
            impact: "none",
            moduleId,
            text: "confcheck exited 1",
          }) as const,
      );
    await processReport(this.cp, id, nodeId, {
      ...report("STOP"),
      agentVersion: node.release,
      sentAtMs: this.cp.clock.nowMs(),
      patch: node.run,
      modules,
      problems,
      capabilities: ["patch", "machineRuntime"],
      ...(node.hasOldGuard && { oldProcesses: ["guard", "data"] }),
    });
  }
}
