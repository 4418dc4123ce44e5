import type { NodeCommand } from "#model/contract/agent/commands.ts";
import type { ModuleReport, NodeReportAnswer } from "#model/contract/agent/report.ts";
import type { ModuleEntry, NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { type PortScope, portScopeOf } from "#model/module/port-scope.ts";
import { newProblem } from "#model/problems/problem.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { ModuleId } from "#model/shared/ids.ts";
import type { InstalledModule } from "../cluster/configuration/module-store.ts";
import { ReplicationSlots } from "../cluster/configuration/replication-slots.ts";
import { HealthWatch } from "../modules/health/health-watch.ts";
import { JobNotice } from "../modules/health/job-notice.ts";
import type { HostedModule } from "../modules/lifecycle/hosted-module.ts";
import { keepsServing, unblockedCopyWarning } from "../modules/retirement/retire-copy.ts";
import type { Outcome } from "../platform/reports/outcome.ts";
import type { AgentContext } from "./agent-parts.ts";
import { notHosted } from "./command-poller.ts";
import { createModule, type ModuleHost } from "./create-module.ts";
import { Peerings } from "./peerings.ts";
import { VersionSwitcher } from "./version-switcher.ts";

type Callbacks = {
  /** Queues another `apply` of the newest configuration. */
  reapply(): Promise<void>;
  announceReload(exceptModuleId: ModuleId): Promise<void>;
};

/** Opens, replaces and removes this node's modules as the configuration requires. */
export class HostedModules {
  readonly peerings: Peerings;
  readonly #context: AgentContext;
  readonly #modules = new Map<ModuleId, HostedModule>();
  readonly #healthWatches = new Map<ModuleId, HealthWatch>();
  readonly #jobNotice = new JobNotice();
  readonly #slots = new ReplicationSlots();
  readonly #versions: VersionSwitcher;
  readonly #moduleHost: ModuleHost;
  #configuration: NodeConfiguration | null = null;

  constructor(context: AgentContext, { reapply, announceReload }: Callbacks) {
    const { parts, scripts, problems, signal, emit } = context;
    const configuration = (): NodeConfiguration | null => this.#configuration;
    this.#context = context;
    this.peerings = new Peerings(context);
    this.#moduleHost = {
      peerings: this.peerings,
      slots: this.#slots,
      configuration,
      announceReload,
      portScope: (...module) => this.#portScope(...module),
      reapply: () => void reapply(),
      onChanged: (moduleId) => {
        this.#healthWatches.get(moduleId)?.onModuleChanged();
        context.reportSoon();
      },
    };
    this.#versions = new VersionSwitcher({
      nodeId: parts.nodeId,
      store: parts.modules,
      client: parts.client,
      stopAddedUnits: parts.stopAddedUnits,
      checkAddedAddresses: parts.checkAddedAddresses,
      retireDropped: parts.retireDropped,
      hosted: this.#modules,
      scripts,
      problems,
      signal,
      configuration,
      reapply,
      emit,
      open: (...module) => this.#open(...module),
    });
  }

  get all(): ReadonlyMap<ModuleId, HostedModule> {
    return this.#modules;
  }

  get configuration(): NodeConfiguration | null {
    return this.#configuration;
  }

  /** Call `peerings.open` first. Resolves with false if a module must be tried again later. */
  async apply(configuration: NodeConfiguration, isColdStart: boolean): Promise<boolean> {
    const { parts, problems } = this.#context;
    if (this.#configuration === null) this.#keepSlots(configuration);
    this.#configuration = configuration;
    for (const task of parts.tasks ?? []) task.configure?.(configuration);
    parts.portCheck?.configure(configuration);
    parts.farmHeartbeats?.configure(configuration);
    const configured = new Set(configuration.modules.map(({ id }) => id));
    for (const [id, module] of this.#modules) {
      if (!configured.has(id)) await this.#remove(id, module);
    }
    if (parts.retireCopy !== undefined) this.#warnOfOldCopies(configuration);
    for (const { code, moduleId } of problems.all) {
      if (moduleId !== undefined && !configured.has(moduleId)) problems.clear(code, moduleId);
    }
    return await this.#versions.apply(configuration, isColdStart);
  }

  async run(command: NodeCommand): Promise<Outcome> {
    const failure = await this.#versions.prepare(command);
    return failure ?? this.#modules.get(command.moduleId)?.command(command) ?? notHosted(command);
  }

  reports(): Promise<ModuleReport[]> {
    return Promise.all([...this.#modules.values()].map((module) => this.#report(module)));
  }

  onReportResponse({ runningJob }: NodeReportAnswer): void {
    this.#jobNotice.receive(runningJob, performance.now());
    this.peerings.reloadIfPeerChanged(this.#modules, this.#configuration);
  }

  /** A module that fails to stop gracefully does not keep the others from doing so. */
  async leaveAll(): Promise<void> {
    const results = await Promise.allSettled(
      [...this.#modules.values()].map((module) => module.leave("agentEnds")),
    );
    for (const result of results) {
      if (result.status === "rejected")
        this.#context.parts.log(`C agent ${describeError(result.reason)}`);
    }
    for (const watch of this.#healthWatches.values()) watch.close();
  }

  async #report(module: HostedModule): Promise<ModuleReport> {
    let report = await module.report();
    for (const task of this.#context.parts.tasks ?? []) {
      report = { ...report, ...task.moduleReport?.(report, module) };
    }
    return {
      ...(this.#healthWatches.get(report.moduleId)?.addTo(report) ?? { ...report, probes: [] }),
      archiveSha256: module.installed.sha256,
      earlierTemplate: module.installed.earlierTemplate,
    };
  }

  async #remove(id: ModuleId, module: HostedModule): Promise<void> {
    await module.leave("uninstalled");
    this.#endHealthWatch(id);
    const text =
      (await this.#retire(id)) ?? (await this.#context.scripts.run(module.installed, "deconfig"));
    if (text !== null)
      this.#context.emit(id, { kind: "configurationRemoved", severity: "E", text });
    await this.#leaveUnit(id, module);
    for (const task of this.#context.parts.tasks ?? [])
      await task.uninstall?.(id).catch((error: unknown) => {
        const text = describeError(error);
        this.#context.emit(id, { kind: "configurationRemoved", severity: "E", text });
      });
    this.#modules.delete(id);
    this.#slots.release(id);
    this.#context.parts.modules.uninstall(id);
    this.#context.emit(null, {
      kind: "configurationRemoved",
      severity: "S",
      text: `${id} is uninstalled`,
    });
  }

  /** Resolves with an error if `deconfig` must not release the units. */
  async #retire(id: ModuleId): Promise<string | null> {
    const { retireCopy, modules, nodeId } = this.#context.parts;
    try {
      const notices = await retireCopy?.(modules, nodeId, id, this.#configuration ?? {});
      for (const text of notices ?? [])
        this.#context.emit(id, { kind: "configurationRemoved", severity: "S", text });
      return null;
    } catch (error) {
      const remedy = `to release its units, remove /etc/systemd/system/*.d/mirrorfarm-${id}.conf and run systemctl daemon-reload`;
      return `deconfig was skipped, because this copy cannot be retired: ${describeError(error)}; ${remedy}`;
    }
  }

  async #leaveUnit(id: ModuleId, { exitUnit }: HostedModule): Promise<void> {
    const { parts, emit } = this.#context;
    const kind = "configurationRemoved";
    try {
      if (parts.retireCopy === undefined || exitUnit === undefined) return;
      const isKept = !(await keepsServing(
        parts.modules,
        parts.nodeId,
        id,
        this.#configuration ?? {},
      ));
      const unit = isKept ? exitUnit.find() : await exitUnit.write();
      if (unit === null) return;
      const text = isKept
        ? `${unit} of the earlier uninstall is unchanged`
        : `${unit} is enabled, and starts ${id} without Mirrorfarm at each boot`;
      emit(id, { kind, severity: "S", text, data: { unit, isKept } });
    } catch (error) {
      const text = `cannot leave a unit that starts ${id}: ${describeError(error)}`;
      emit(id, { kind, severity: "E", text });
    }
  }

  #warnOfOldCopies(configuration: NodeConfiguration): void {
    const { parts, emit } = this.#context;
    for (const id of configuration.removed ?? []) {
      const text = unblockedCopyWarning(parts.modules, parts.nodeId, id, configuration);
      if (text !== null) emit(null, { kind: "configurationRemoved", severity: "C", text });
    }
  }

  #keepSlots(configuration: NodeConfiguration): void {
    const { modules, survivingSlot } = this.#context.parts;
    for (const { id } of configuration.modules)
      this.#slots.keep(id, survivingSlot?.(modules.folder(id)) ?? null);
  }

  async #open(
    configuration: NodeConfiguration,
    entry: ModuleEntry,
    installed: InstalledModule,
  ): Promise<boolean> {
    this.#endHealthWatch(entry.id);
    const opened = createModule(this.#context, this.#moduleHost, configuration, entry, installed);
    if (!opened.ok) {
      const { severity, text } = opened.error;
      this.#context.problems.set({ ...newProblem("loadFailed", text), moduleId: entry.id });
      this.#context.emit(entry.id, { kind: "configurationChanged", severity, text });
      return true;
    }
    this.#modules.set(entry.id, opened.value);
    const text = `running module version ${installed.version}`;
    this.#context.emit(entry.id, { kind: "configurationChanged", severity: "S", text });
    const hasStarted = await this.#start(entry.id, opened.value);
    if (hasStarted) this.#watchHealth(configuration, opened.value);
    return hasStarted;
  }

  async #start(id: ModuleId, module: HostedModule): Promise<boolean> {
    try {
      await module.start();
      this.#context.problems.clear("loadFailed", id);
      return true;
    } catch (error) {
      const text = `cannot be started: ${describeError(error)}`;
      this.#context.problems.set({ ...newProblem("loadFailed", text), moduleId: id });
      this.#context.emit(id, { kind: "configurationChanged", severity: "C", text });
      this.#modules.delete(id);
      await module.close();
      return false;
    }
  }

  #portScope({ moduleId, config }: InstalledModule, openedWith: NodeConfiguration): PortScope {
    const { cluster, modules } = this.#configuration ?? openedWith;
    const others = modules
      .filter(({ id }) => id !== moduleId)
      .map(({ id }) => this.#modules.get(id)?.installed.config);
    return portScopeOf({ id: moduleId, config }, cluster, this.#context.parts.nodeId, others);
  }

  #watchHealth(configuration: NodeConfiguration, hosted: HostedModule): void {
    const { moduleId, config } = hosted.installed;
    const watch = new HealthWatch({
      hosted,
      nodeId: this.#context.parts.nodeId,
      environment: this.#context.scripts.environment(hosted.installed),
      module: () => {
        const { cluster, modules } = this.#configuration ?? configuration;
        const nodes = modules.find(({ id }) => id === moduleId)?.nodes ?? [];
        return { moduleId, config, cluster, nodes };
      },
      countsClients: this.#context.parts.modulePorts.machine.sharesMachine !== true,
      portScope: () => this.#portScope(hosted.installed, configuration),
      runningJob: () =>
        this.#context.parts.tasks?.map((task) => task.runningJob?.()).find(Boolean) ??
        this.#jobNotice.kindAt(performance.now()),
      inputStamp: async () => {
        const stamps = (this.#context.parts.tasks ?? []).map((task) => task.inputStamp?.(hosted));
        return (await Promise.all(stamps)).find(Boolean) ?? null;
      },
      emit: (event) => this.#context.emit(moduleId, event),
      onChanged: () => this.#context.reportSoon(),
      log: this.#context.parts.log,
    });
    this.#healthWatches.set(moduleId, watch);
    this.#context.reportSoon();
  }

  #endHealthWatch(moduleId: ModuleId): void {
    this.#healthWatches.get(moduleId)?.close();
    this.#healthWatches.delete(moduleId);
  }
}
