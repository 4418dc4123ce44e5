import { hostname } from "node:os";
import { AGENT_CAPABILITIES } from "#model/contract/agent/capabilities.ts";
import { cloudVmOf } from "#model/contract/agent/cloud-vm.ts";
import type { CommandRequest, CommandResult } from "#model/contract/agent/commands.ts";
import { EVENTS_PER_REPORT_MAX, type NodeReport } from "#model/contract/agent/report.ts";
import { newProblem } from "#model/problems/problem.ts";
import type { ModuleId, NodeId } from "#model/shared/ids.ts";
import type { AnnouncedEvents } from "../cluster/cloud-events/announced-events.ts";
import {
  AnnouncementWatch,
  type CloudEventTarget,
} from "../cluster/cloud-events/announcement-watch.ts";
import { AgentRunFile } from "../cluster/configuration/agent-run-file.ts";
import { ReachabilityWatch } from "../cluster/control-plane/reachability-watch.ts";
import type { Peering } from "../cluster/peer/peering.ts";
import { HostedFarm } from "../modules/farm/hosted-farm.ts";
import { gracefulStopLimitMs } from "../modules/lifecycle/await-graceful-stop.ts";
import { ConfigurationScripts } from "../modules/lifecycle/configuration-scripts.ts";
import type { HostedModule } from "../modules/lifecycle/hosted-module.ts";
import { HostedMirror } from "../modules/mirror/hosted-mirror.ts";
import { ProbeLog } from "../modules/probe/probe-log.ts";
import type { ProbeStatus } from "../modules/probe/probe-server.ts";
import { host } from "../platform/host.ts";
import type { ModuleEvent } from "../platform/reports/module-event.ts";
import { ProblemList, reportedProblems } from "../platform/reports/problem-list.ts";
import { sleep } from "../platform/sleep.ts";
import { QueryDispatcher } from "../tasks/query-dispatcher.ts";
import type { AgentContext, AgentParts } from "./agent-parts.ts";
import { CommandPoller } from "./command-poller.ts";
import { ConfigurationApplier } from "./configuration-applier.ts";
import { HostedModules } from "./hosted-modules.ts";
import { localCommand, localRefusal } from "./local-command.ts";
import { Reporter } from "./reporter.ts";

const SCRIPTS_POLL_MS = 1_000;

/**
 * Starts and stops the agent's loops, which apply configurations, run commands and send reports.
 * The agent decides nothing itself: the configuration says which modules run, and each mirror's
 * quorum protocol says which node is primary.
 */
export class Agent {
  readonly problems = new ProblemList(() => this.#reporter.soon());
  readonly probeLog = new ProbeLog({
    nowMs: () => performance.now(),
    nodeAddresses: () =>
      this.#hosted.configuration?.cluster.nodes.flatMap(({ addresses }) =>
        Object.values(addresses),
      ) ?? [],
    onArrival: (moduleId) => {
      if (this.modules.has(moduleId)) this.#reporter.soon();
    },
  });
  readonly scripts: ConfigurationScripts;
  readonly #parts: AgentParts;
  readonly #stopping = new AbortController();
  readonly #reachability = new ReachabilityWatch((event) => this.#emit(null, event));
  readonly #hosted: HostedModules;
  readonly #applier: ConfigurationApplier;
  readonly #commands: CommandPoller;
  readonly #reporter: Reporter;
  readonly #announcements: AnnouncementWatch | null;
  readonly #runFile: AgentRunFile;

  constructor(parts: AgentParts) {
    this.#parts = parts;
    const { client, events, log, tasks = [] } = parts;
    const { signal } = this.#stopping;
    const reachability = this.#reachability;
    const jitter = (durationMs: number): number => durationMs * (0.5 + parts.random());
    this.#runFile = new AgentRunFile(parts.modulePorts.stateDirectory);
    this.scripts = new ConfigurationScripts(parts.modulePorts, signal);
    const context: AgentContext = {
      parts,
      signal,
      jitter,
      problems: this.problems,
      scripts: this.scripts,
      reachability,
      emit: (moduleId, event) => this.#emit(moduleId, event),
      reportSoon: () => this.reportSoon(),
    };
    this.#hosted = new HostedModules(context, {
      reapply: () => this.#applier.reapply(),
      announceReload: (exceptModuleId) => this.announceReload(exceptModuleId),
    });
    this.#applier = new ConfigurationApplier(context, this.#hosted);
    this.#commands = new CommandPoller({
      client,
      log,
      sleep,
      jitter,
      reachability,
      signal,
      queries: new QueryDispatcher(
        tasks,
        async (response) => (await client.answerQuery(response)).ok,
      ),
      flushReport: () => this.#reporter.flush(),
      isConfigured: (id) => this.configuredModules.includes(id),
      refusalReason: (id) => this.problems.all.find(({ moduleId }) => moduleId === id)?.text,
      find: (id) =>
        this.modules.has(id) ? { command: (command) => this.#hosted.run(command) } : null,
    });
    this.#reporter = new Reporter({
      client,
      events,
      log,
      jitter,
      reachability,
      report: () => this.report(),
      onResponse: (response) => this.#hosted.onReportResponse(response),
    });
    this.#announcements =
      parts.announced === null ? null : this.#watchAnnouncements(parts.announced);
  }

  /** Opens the stored configuration's modules, then follows the control plane. */
  async start(): Promise<void> {
    const { version, bootId, tasks = [] } = this.#parts;
    this.#emit(null, { kind: "agentStarted", severity: "S", text: `agent ${version} started` });
    await this.#applier.start(this.#runFile.begin(bootId));
    void this.#commands.follow();
    void this.#announcements?.follow();
    for (const task of tasks) task.start?.();
    this.#reporter.soon();
  }

  get modules(): ReadonlyMap<ModuleId, HostedModule> {
    return this.#hosted.all;
  }

  /** The local API stays open for stop scripts, but nothing may start a module again. */
  get isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  /** Includes the modules that are being installed. */
  get configuredModules(): readonly ModuleId[] {
    return this.#hosted.configuration?.modules.map(({ id }) => id) ?? [];
  }

  log(moduleId: ModuleId, event: ModuleEvent): void {
    this.#emit(moduleId, event);
  }

  /** Call when the name of a node resolves to another address. */
  reapply(): void {
    void this.#applier.reapply();
  }

  reportSoon(): void {
    this.#reporter.soon();
  }

  get peerings(): readonly Peering[] {
    return this.#hosted.peerings.all;
  }

  borrowPeer(peerId: NodeId, forMs: number): void {
    this.#hosted.peerings.borrow(peerId, forMs, () => this.reapply());
  }

  /** The peers whose heartbeats reach this node. */
  get hears(): readonly NodeId[] {
    return this.#hosted.peerings.all.flatMap(({ heard }) => heard);
  }

  /** The response to a load balancer's health probe. */
  probe(moduleId: ModuleId): ProbeStatus {
    return this.modules.get(moduleId)?.probe() ?? "notReady";
  }

  /** See `ProbeOptions.weight`. */
  weight(moduleId: ModuleId): number | null {
    return this.modules.get(moduleId)?.weight ?? null;
  }

  /** Stops gracefully: every module switches over or stops, within its time limits. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#applier.stop();
    await this.#hosted.leaveAll();
    this.#runFile.end();
    await this.#reporter.finish();
    this.#parts.farmHeartbeats?.close();
    for (const peering of this.#hosted.peerings.all) await peering.close();
    this.#parts.client.close();
  }

  /** The longest that `stop` can take under the modules' own timeouts. */
  get stopLimitMs(): number {
    const modules = [...this.modules.values()];
    return Math.max(0, ...modules.map(({ installed }) => gracefulStopLimitMs(installed.config)));
  }

  /**
   * Resolves with true when this agent may exit for the next one, or with false if it stops instead.
   * An interrupted script would restart its application, so only the module's timeouts end it.
   */
  async prepareReload(): Promise<boolean> {
    await this.#awaitScripts();
    if (!this.isStopping) await this.announceReload();
    await this.#awaitScripts();
    return !this.isStopping;
  }

  async #awaitScripts(): Promise<void> {
    while (!this.isStopping) {
      const busy = [...this.modules].find(([, { observed }]) => observed.service.view.runsScripts);
      if (busy === undefined) break;
      const [moduleId, module] = busy;
      const text = `the agent will reload when the running script of ${moduleId} has ended`;
      if (this.problems.set(newProblem("reloadPending", text))) this.#parts.log(`I ${text}`);
      await module.scriptsEnded(SCRIPTS_POLL_MS);
    }
    this.problems.clear("reloadPending");
  }

  /** Notifies the peers, so that the gap in heartbeats during a reload causes no failover. */
  async announceReload(exceptModuleId?: ModuleId): Promise<void> {
    const mirrors = [...this.modules.values()]
      .filter((module) => module instanceof HostedMirror)
      .filter(({ installed }) => installed.moduleId !== exceptModuleId);
    this.problems.set(newProblem("agentReloading", "the agent is reloading"));
    await Promise.all([
      ...[...mirrors, this.#parts.farmHeartbeats].map((part) => part?.announceReload()),
      // A failed module must not wait for the control plane.
      exceptModuleId === undefined ? this.#reporter.flush() : null,
    ]);
  }

  /** Runs a command from an operator on this machine, without the control plane. */
  async command(
    moduleId: ModuleId,
    request: CommandRequest,
    actor: string,
  ): Promise<Omit<CommandResult, "id">> {
    if (this.isStopping) return { outcome: "refused", text: "the agent is stopping" };
    const refusal = localRefusal(this.modules.get(moduleId), request);
    return refusal ?? (await this.#hosted.run(localCommand(moduleId, request, actor)));
  }

  /** The node's current state, with the events that the control plane has not confirmed. */
  async report(): Promise<NodeReport> {
    const { version, bootId, instanceId, events, client, nowUnixMs, announced } = this.#parts;
    const { cloud = "", machineId = null, location } = announced ?? {};
    const modules = await this.#hosted.reports();
    const clock = client.clockOffset;
    const configurationVersion = this.#applier.newestVersion;
    const { tasks = [] } = this.#parts;
    let report: NodeReport = {
      agentVersion: version,
      capabilities: AGENT_CAPABILITIES.concat(tasks.flatMap((task) => task.capabilities ?? [])),
      bootId,
      instanceId,
      sentAtMs: nowUnixMs(),
      ...(host.name === "linux" ? {} : { system: host.name }),
      hostName: hostname(),
      ...(cloud === "" ? {} : { cloud }),
      ...(machineId === null ? {} : { machine: cloudVmOf(cloud, machineId, location) }),
      warnings: [...(this.#announcements?.warnings ?? [])],
      problems: reportedProblems([...this.problems.all, ...this.#reachability.problems]),
      ...(clock === null
        ? {}
        : { clock: { offsetMs: Math.round(clock.offsetMs), errorMs: Math.ceil(clock.errorMs) } }),
      ...(configurationVersion === undefined ? {} : { configurationVersion }),
      modules: modules.map((module) => this.probeLog.addTo(module)),
      links: this.#hosted.peerings.all.flatMap((peering) => peering.links()),
      events: [...events.take(EVENTS_PER_REPORT_MAX)],
    };
    for (const task of tasks) report = { ...report, ...task.nodeReport?.(report) };
    return report;
  }

  /** Leaves out light modules, whose clients have no other node to go to. */
  #cloudEventTargets(): ReadonlyMap<ModuleId, CloudEventTarget> {
    return new Map(
      [...this.modules].flatMap(([id, module]) => {
        const isFarm = module instanceof HostedFarm && module.installed.config.mode === "farm";
        return module instanceof HostedMirror || isFarm ? [[id, module] as const] : [];
      }),
    );
  }

  #watchAnnouncements(source: AnnouncedEvents): AnnouncementWatch {
    const { signal } = this.#stopping;
    return new AnnouncementWatch({
      source,
      signal,
      modules: () => this.#cloudEventTargets(),
      nowUnixMs: this.#parts.nowUnixMs,
      pause: (durationMs) => sleep(durationMs, signal),
      emit: (moduleId, event) => this.#emit(moduleId, event),
    });
  }

  #emit(moduleId: ModuleId | null, event: ModuleEvent): void {
    const { kind, severity, text, data } = event;
    this.#parts.log(`${severity} ${moduleId ?? "agent"} ${text}`);
    if (moduleId !== null) void this.#parts.moduleLog?.add(moduleId, event);
    this.#parts.events.add({
      kind,
      severity,
      text,
      ...(moduleId === null ? {} : { moduleId }),
      ...(data === undefined ? {} : { data: { ...data } }),
    });
    this.#reporter.soon();
  }
}
