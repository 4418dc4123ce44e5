/** For tests of moves: the mirror `shop` on node1 and node2, and the spare node3. */

import { setTimeout } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import { MovePrepareOrder, MoveQuestion } from "#model/contract/jobs/moves.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import type { WitnessRecord } from "#model/quorum/record.ts";
import { assert } from "#model/shared/assert.ts";
import { pendingQueries, storeAnswer } from "../operations/diagnostics/query-mailbox.ts";
import { startMove } from "../operations/jobs/kinds/move/start-move.ts";
import { declareNode } from "../state/change-cluster.ts";
import { pendingCommands, saveResult } from "../state/commands/operations.ts";
import { type ClusterRecord, EVERYWHERE } from "../state/records.ts";
import { witnessRows } from "../witness/arbiter/outbox.ts";
import { processReport } from "../witness/reports.ts";
import { TestAgents } from "./test-agents.ts";
import { report } from "./test-report.ts";

const NODES = ["node1", "node2", "node3"];

export class TestMove extends TestAgents {
  readonly commands: string[] = [];
  readonly silent = new Set<string>();
  readonly problems = new Map<string, NodeProblem[]>();
  readonly withLostWrites = new Set<string>();
  readonly obstacles: string[] = [];
  /** The ports that each node cannot reach. */
  readonly blockedPorts = new Map<string, string[]>();
  /** False: the remaining node keeps its old peer. */
  followsMove = true;

  static async open(): Promise<TestMove> {
    const site = new TestMove();
    await site.addSite("prod", "vip=10.0.0.50");
    for (const id of NODES) await declareNode(site.cp, "prod", id, { default: `${id}.invalid` });
    await site.act();
    return site;
  }

  /** Rejects with the message of a refusal. */
  async start(from = "node2", to = "node3"): Promise<Job> {
    const request = {
      ...(await this.#readModule()),
      from,
      to,
      signal: new AbortController().signal,
    };
    const jobRequest = { actor: "person:ann", key: this.cp.random.id("key"), dryRun: false };
    const started = await this.answerDuring(startMove(this.deps, request, jobRequest));
    if (!started.ok) throw new Error(started.error.message);
    return started.value;
  }

  /** Answers queries to the nodes until `work` has ended. */
  async answerDuring<T>(work: Promise<T>): Promise<T> {
    const ended = new AbortController();
    const [result] = await Promise.all([
      work.finally(() => ended.abort()),
      this.#answerUntil(ended.signal),
    ]);
    return result;
  }

  async entry(): Promise<ModuleEntry> {
    return (await this.#readModule()).module;
  }

  /** Returns the witness's record after the change. */
  async record(change: Partial<WitnessRecord> = {}): Promise<WitnessRecord> {
    const rows = witnessRows(this.cp.records);
    const stored = await rows.read("prod", "shop");
    assert(stored !== null, "shop has a record");
    const record = { ...stored.value, ...change };
    await rows.write("prod", "shop", stored.version, record);
    return record;
  }

  /** Disconnects the node from the control plane, but not from its peer. */
  async disconnect(nodeId: string): Promise<void> {
    this.silent.add(nodeId);
    this.pass(60_000);
    await this.act();
  }

  async lose(nodeId: string): Promise<void> {
    await this.record({ inSync: (await this.record()).inSync.filter((id) => id !== nodeId) });
    await this.disconnect(nodeId);
  }

  override async act(): Promise<void> {
    const reachable = NODES.filter((id) => !this.silent.has(id));
    for (const nodeId of reachable) {
      for (const { id, kind, node = "" } of await pendingCommands(this.cp, "prod", nodeId)) {
        const { inSync, epoch } = await this.record();
        this.commands.push(`${kind} ${nodeId}`);
        if (kind === "switchover") await this.record({ primary: node, epoch: epoch + 1 });
        if (kind === "stop")
          await this.record({ inSync: inSync.filter((entry) => entry !== nodeId) });
        if (kind === "start") await this.record({ inSync: [...inSync, nodeId] });
        await saveResult(this.cp, "prod", nodeId, { id, outcome: "done", text: "done" });
      }
    }
    for (const nodeId of reachable) await this.#report(nodeId);
  }

  async #readModule(): Promise<{ cluster: ClusterRecord; module: ModuleEntry }> {
    const cluster = (await this.cp.clusters.read(EVERYWHERE, "prod"))?.value;
    const module = cluster?.modules.find(({ id }) => id === "shop");
    assert(cluster !== undefined && module !== undefined, "shop is installed");
    return { cluster, module };
  }

  async #answerUntil(signal: AbortSignal): Promise<void> {
    const answers = (blockedPorts: string[] = []) => ({
      moveSource: { sizes: [], owners: [], isPartial: false, blockedPorts },
      moveTarget: { obstacles: this.obstacles, occupied: [], blockedPorts },
      movePrepare: true,
    });
    for (; !signal.aborted; await setTimeout(2)) {
      for (const nodeId of NODES) {
        const node = { clusterId: "prod", nodeId };
        const queries = await pendingQueries(this.cp, node);
        for (const { id, question } of queries) {
          const { kind } =
            MovePrepareOrder.safeParse(question).data ?? MoveQuestion.parse(question);
          const answer = JSON.stringify(answers(this.blockedPorts.get(nodeId))[kind]);
          const content = gzipSync(answer).toString("base64");
          await storeAnswer(this.cp, node, { id, outcome: "answered", content });
        }
      }
    }
  }

  async #report(nodeId: string): Promise<void> {
    const { cluster, module } = await this.#readModule();
    const { epoch, primary, inSync } = await this.record();
    const isAlone = nodeId === primary && inSync.length === 1;
    const role = isAlone ? "ALONE" : nodeId === primary ? "PRIM" : "SECOND";
    const base = report(inSync.includes(nodeId) ? role : "STOP");
    const target = isAlone && this.followsMove ? module.move?.to : undefined;
    const modules = base.modules.map((entry) => ({
      ...entry,
      quorum: entry.quorum && { ...entry.quorum, epoch, primary, inSync: [...inSync] },
      problems: this.problems.get(nodeId),
      ...(this.withLostWrites.has(nodeId) && {
        aside: { count: 1, newest: [], mayHoldLostWrites: true },
      }),
      peer: target ?? module.nodes.find((id) => id !== nodeId),
    }));
    await processReport(this.cp, "prod", nodeId, {
      ...base,
      sentAtMs: this.cp.clock.nowMs(),
      configurationVersion: cluster.version,
      modules: module.nodes.includes(nodeId) ? modules : [],
    });
  }
}
