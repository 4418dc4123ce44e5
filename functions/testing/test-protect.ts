/** For tests of protect jobs: two nodes that run `shop.service`, and no module. */

import { gzipSync } from "node:zlib";
import type { NodeCommand } from "#model/contract/agent/commands.ts";
import { NodeOrder } from "#model/contract/agent/node-queries.ts";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import type { ProtectProgress, ProtectRequest } from "#model/contract/protect/protect-job.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { assert } from "#model/shared/assert.ts";
import { ok } from "#model/shared/result.ts";
import { SHOP_PLAN } from "#model/testing/protection-plan.ts";
import { putCluster } from "../operations/configuration/configure.ts";
import { pendingQueries, storeAnswer } from "../operations/diagnostics/query-mailbox.ts";
import { startProtect } from "../operations/jobs/kinds/protect/start-protect.ts";
import { pendingCommands, saveResult } from "../state/commands/operations.ts";
import { type ClusterRecord, EVERYWHERE } from "../state/records.ts";
import { witnessRows } from "../witness/arbiter/outbox.ts";
import { processReport } from "../witness/reports.ts";
import { TestAgents } from "./test-agents.ts";
import { report } from "./test-report.ts";
import { witnessRecord } from "./witness-record.ts";

const NODES = ["node1", "node2"];

export class TestProtect extends TestAgents {
  /** Orders and commands such as `prepare node2`, without immediate repetitions. */
  readonly actions: string[] = [];
  /** The error of an order or command. */
  readonly errors = new Map<string, string>();
  /** Orders that a node has received, but does not finish. */
  readonly pending = new Set<string>();
  readonly silent = new Set<string>();
  readonly problems = new Map<string, NodeProblem[]>();
  /** The failover rule that keeps a started node waiting. */
  blocker: string | null = null;
  capabilities: string[] | undefined;
  /** Replaces fields of each started node's report. */
  started: Partial<ModuleReport> = {};
  canBootAgain = false;
  /** False: a started secondary never finishes its resync. */
  canResync = true;
  /** False: the witness has not yet recorded what the nodes decided without it. */
  isWitnessCurrent = true;
  readonly #started = new Set<string>();
  #quorum = { epoch: 0, primary: "", inSync: [] as string[] };

  static async open(nodes = NODES): Promise<TestProtect> {
    const site = new TestProtect();
    for (const id of NODES) if (!nodes.includes(id)) site.silent.add(id);
    await putCluster(
      site.cp,
      "prod",
      { nodes: nodes.map((id) => ({ id, addresses: {} })) },
      "test",
    );
    await site.act();
    return site;
  }

  /** Rejects with the message of a refusal. */
  async start(request: Partial<ProtectRequest> = {}): Promise<Job> {
    const call = { actor: "person:ann", key: this.cp.random.id("key") };
    const body = { plan: SHOP_PLAN, ...request };
    const started = await this.answering(startProtect(this.deps, await this.cluster(), body, call));
    if (!started.ok) throw new Error(started.error.message);
    return started.value;
  }

  async cluster(): Promise<ClusterRecord> {
    const cluster = await this.cp.clusters.read(EVERYWHERE, "prod");
    assert(cluster !== null, "the cluster exists");
    return cluster.value;
  }

  promote(primary: string, inSync = [primary]): void {
    this.#quorum = { epoch: this.#quorum.epoch + 1, primary, inSync };
  }

  override tick(): Promise<boolean> {
    return this.answering(super.tick());
  }

  protected override async answerOrders(): Promise<void> {
    for (const nodeId of NODES) await this.#answer(nodeId);
  }

  override async act(): Promise<void> {
    const reachable = NODES.filter((id) => !this.silent.has(id));
    const { modules, version } = await this.cluster();
    if (modules.length === 0) this.#started.clear();
    for (const nodeId of reachable) {
      for (const command of await pendingCommands(this.cp, "prod", nodeId)) {
        const error = this.#log(`${command.kind} ${nodeId}`);
        if (error === undefined) this.#run(nodeId, command);
        const outcome = error === undefined ? "done" : "failed";
        await saveResult(this.cp, "prod", nodeId, { id: command.id, outcome, text: error ?? "ok" });
      }
    }
    if (this.canResync && reachable.filter((id) => this.#started.has(id)).length === 2)
      this.#quorum.inSync = NODES;
    const { epoch, primary, inSync } = this.#quorum;
    const record = witnessRecord(epoch, primary, { storeId: this.cp.storeId, inSync });
    if (epoch > 0 && this.isWitnessCurrent)
      await witnessRows(this.cp.records).change("prod", "shop", () => ok(record));
    for (const nodeId of reachable) await this.#report(nodeId, modules.length > 0, version);
  }

  #log(action: string): string | undefined {
    if (this.actions.at(-1) !== action) this.actions.push(action);
    return this.errors.get(action);
  }

  #run(nodeId: string, { kind, node = "", dataFrom }: NodeCommand): void {
    if (kind === "start" || kind === "force-primary") this.#started.add(nodeId);
    // As on a real node, `dataFrom` is ignored once a quorum record exists.
    if (kind === "force-primary" || (dataFrom === nodeId && this.#quorum.epoch === 0))
      this.promote(nodeId);
    if (kind === "switchover") this.promote(node, NODES);
    if (kind !== "stop") return;
    this.#started.delete(nodeId);
    this.#quorum.inSync = [this.#quorum.primary];
  }

  async #answer(nodeId: string): Promise<void> {
    const node = { clusterId: "prod", nodeId };
    for (const { id, question } of await pendingQueries(this.cp, node)) {
      const order = NodeOrder.parse(question);
      const action = order.kind === "protect" ? order.action : order.kind;
      const error = this.#log(`${action} ${nodeId}`);
      const state = this.pending.has(`${action} ${nodeId}`) ? "running" : error ? "failed" : "done";
      const progress: ProtectProgress = {
        state,
        text: error ?? action,
        canBootAgain: this.canBootAgain,
      };
      const content = gzipSync(JSON.stringify({ ...progress, runId: id })).toString("base64");
      await storeAnswer(this.cp, node, { id, outcome: "answered", content });
    }
  }

  async #report(nodeId: string, isInstalled: boolean, version: number): Promise<void> {
    const { epoch, primary, inSync } = this.#quorum;
    const role = nodeId !== primary ? "SECOND" : inSync.length === 1 ? "ALONE" : "PRIM";
    const isStarted = this.#started.has(nodeId);
    const base = report(isStarted ? role : "STOP", {
      readiness: isStarted && inSync.includes(nodeId) ? "Ready" : "NotReady",
      vips: [{ address: "10.0.0.50", interface: null, present: nodeId === primary, epoch }],
    });
    const modules = base.modules.map((entry) => ({
      ...entry,
      quorum: entry.quorum && {
        ...entry.quorum,
        epoch,
        primary: primary || null,
        inSync,
        blocked: isStarted && this.blocker !== null,
      },
      problems: this.problems.get(nodeId),
      ...(isStarted && this.started),
      ...(isStarted &&
        this.blocker !== null && { state: "WAIT" as const, why: `blocked: ${this.blocker}` }),
    }));
    await processReport(this.cp, "prod", nodeId, {
      ...base,
      sentAtMs: this.cp.clock.nowMs(),
      capabilities: this.capabilities,
      configurationVersion: version,
      modules: isInstalled ? modules : [],
    });
  }
}
