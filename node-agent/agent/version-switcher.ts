import type { NodeCommand } from "#model/contract/agent/commands.ts";
import {
  addressDriverOf,
  type ModuleEntry,
  type NodeConfiguration,
} from "#model/contract/cluster/configuration.ts";
import { whyNotOn } from "#model/module/systems.ts";
import { newProblem } from "#model/problems/problem.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { ModuleId, NodeId } from "#model/shared/ids.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { isServing } from "#model/states/lifecycle.ts";
import type { InstalledModule, ModuleStore } from "../cluster/configuration/module-store.ts";
import { switchTime } from "../cluster/configuration/switch-time.ts";
import { type ControlPlaneClient, describeFailure } from "../cluster/control-plane/client.ts";
import { joinRunningFarm } from "../modules/farm/farm-store.ts";
import type { ConfigurationScripts } from "../modules/lifecycle/configuration-scripts.ts";
import type { HostedModule } from "../modules/lifecycle/hosted-module.ts";
import type { stopAddedUnits } from "../modules/processes/added-units.ts";
import type { retireDropped } from "../modules/retirement/retire-copy.ts";
import type { checkAddedAddresses } from "../modules/vip/check-new-address.ts";
import { host } from "../platform/host.ts";
import type { ModuleEvent } from "../platform/reports/module-event.ts";
import { failed, type Outcome } from "../platform/reports/outcome.ts";
import type { ProblemList } from "../platform/reports/problem-list.ts";
import { sleep } from "../platform/sleep.ts";

export type SwitcherOptions = {
  readonly nodeId: NodeId;
  readonly store: ModuleStore;
  readonly scripts: ConfigurationScripts;
  readonly client: Pick<ControlPlaneClient, "archive" | "ask">;
  readonly hosted: Map<ModuleId, HostedModule>;
  readonly problems: ProblemList;
  readonly signal: AbortSignal;
  readonly stopAddedUnits?: typeof stopAddedUnits | undefined;
  readonly checkAddedAddresses?: typeof checkAddedAddresses | undefined;
  readonly retireDropped?: typeof retireDropped | undefined;
  configuration(): NodeConfiguration | null;
  /** Adds the module to `hosted`. False: retry later. */
  open(
    configuration: NodeConfiguration,
    entry: ModuleEntry,
    installed: InstalledModule,
  ): Promise<boolean>;
  /** Queues another `apply` of the newest configuration. */
  reapply(): Promise<unknown>;
  emit(moduleId: ModuleId, event: ModuleEvent): void;
};

const INSTALL_FAILED = "installFailed";
/** A command can arrive before the configuration that contains its version. */
const CONFIGURATION_POLLS_MAX = 300;
const CONFIGURATION_POLL_MS = 100;
/** A hung directory service must not block commands. The lookup continues, and earlier users keep their access. */
const USERS_WAIT_MS = 10_000;

/** Keeps each module of this node on the version that the cluster has agreed on. */
export class VersionSwitcher {
  readonly #options: SwitcherOptions;
  /** Downloaded and validated, but not yet installed. */
  readonly #staged = new Map<ModuleId, { sha256: string; archive: Uint8Array }>();
  /** The archive hash that a running `start` command must switch each module to. */
  readonly #orderedHashes = new Map<ModuleId, string>();
  /** Modules that keep their version for now, as during a command for this node alone. */
  readonly #pinnedModules = new Set<ModuleId>();
  readonly #awaitingStop = new WeakSet<HostedModule>();
  readonly #loggedPendingVersions = new WeakMap<HostedModule, number>();
  readonly #switching = new Map<ModuleId, Promise<boolean>>();
  /** Every command waits for this, so that a stop cannot overtake a start. */
  #userAccessUpdate = Promise.resolve();
  #hasApplied = false;

  constructor(options: SwitcherOptions) {
    this.#options = options;
  }

  /** `isColdStart`: no earlier agent has left anything running. False: retry later. */
  async apply(configuration: NodeConfiguration, isColdStart: boolean): Promise<boolean> {
    const { hosted, store, problems } = this.#options;
    const closed = configuration.modules.filter(({ id }) => !hosted.has(id));
    const installed = await Promise.all(closed.map(({ id }) => store.read(id)));
    // A running application's lease must wait neither for a download nor for another module.
    const results = await Promise.all(
      closed.map((entry, index) =>
        this.#resume(configuration, entry, installed[index] ?? null, isColdStart),
      ),
    );
    for (const entry of configuration.modules) {
      results.push(await this.#update(configuration, entry));
    }
    this.#hasApplied = true;
    for (const { moduleId } of problems.all) {
      const isConfigured = configuration.modules.some(({ id }) => id === moduleId);
      if (!isConfigured) problems.clear(INSTALL_FAILED, moduleId);
    }
    return results.every(Boolean);
  }

  /** Gets a module ready for a command. Returns an outcome if the command must not run. */
  async prepare({ moduleId, kind, node, applies }: NodeCommand): Promise<Outcome | null> {
    const { hosted, reapply, signal } = this.#options;
    const installed = hosted.get(moduleId)?.installed;
    if (installed !== undefined && (kind === "start" || kind === "restart"))
      this.#userAccessUpdate = this.#userAccessUpdate.then(() =>
        Promise.race([this.#options.scripts.admitUsers(installed), sleep(USERS_WAIT_MS, signal)]),
      );
    await this.#userAccessUpdate;
    await this.#switching.get(moduleId);
    const runsArchive = (sha256?: string) => hosted.get(moduleId)?.installed.sha256 === sha256;
    if (node !== undefined) this.#pinnedModules.add(moduleId);
    else if (kind === "stop" || kind === "start") this.#pinnedModules.delete(moduleId);
    if (applies === undefined) {
      if (kind === "start" && !runsArchive(this.#entry(moduleId)?.sha256)) await reapply();
      return null;
    }
    const { version, sha256 } = applies;
    for (let polls = 0; this.#entry(moduleId)?.sha256 !== sha256; polls += 1) {
      if (polls === CONFIGURATION_POLLS_MAX || signal.aborted) {
        return failed(`version ${version} was superseded or has not reached this node`);
      }
      await sleep(CONFIGURATION_POLL_MS, signal);
    }
    if (kind === "start") this.#orderedHashes.set(moduleId, sha256);
    await reapply();
    this.#orderedHashes.delete(moduleId);
    // Nothing is stopped for a version that this node cannot install.
    const isStaged = kind === "stop" && this.#staged.get(moduleId)?.sha256 === sha256;
    if (isStaged || runsArchive(sha256)) return null;
    const cause = this.#options.problems.all.find((problem) => problem.moduleId === moduleId);
    return failed(cause?.text ?? `version ${version} cannot be opened`);
  }

  #entry(moduleId: ModuleId): ModuleEntry | undefined {
    return this.#options.configuration()?.modules.find(({ id }) => id === moduleId);
  }

  #switchTime({ id, rollout, sha256 }: ModuleEntry): ReturnType<typeof switchTime> {
    const { nodeId, hosted } = this.#options;
    return switchTime({
      nodeId,
      rollout,
      isOrdered: this.#orderedHashes.get(id) === sha256,
      isBehindPeer: hosted.get(id)?.agreement?.isBehind(sha256) ?? false,
      isHeld: this.#pinnedModules.has(id),
    });
  }

  /** Opens the version on this node's disk, unless it is about to be replaced. */
  async #resume(
    configuration: NodeConfiguration,
    entry: ModuleEntry,
    installed: InstalledModule | null,
    isColdStart: boolean,
  ): Promise<boolean> {
    if (installed === null) return true;
    if (installed.sha256 !== entry.sha256) {
      // An old version that failed to open is replaced instead.
      if (this.#hasApplied) return true;
      this.#pinnedModules.add(entry.id);
      const isDue = isColdStart && this.#switchTime(entry) === "now";
      if (isDue && (await this.#stage(configuration, entry)).ok) return true;
    }
    return await this.#open(configuration, entry, installed);
  }

  async #open(
    configuration: NodeConfiguration,
    entry: ModuleEntry,
    installed: InstalledModule,
  ): Promise<boolean> {
    const error = await this.#options.scripts.configure(installed);
    if (error !== null) return this.#fail(entry, error);
    this.#options.problems.clear(INSTALL_FAILED, entry.id);
    // A module that has never been started must not start automatically, as it would after a boot.
    const isNew =
      installed.recordConfigured !== undefined &&
      installed.recordFirstStart !== undefined &&
      !configuration.started?.includes(entry.id);
    return await this.#options.open(configuration, entry, { ...installed, isNew });
  }

  async #update(configuration: NodeConfiguration, entry: ModuleEntry): Promise<boolean> {
    const { hosted, store, problems } = this.#options;
    const module = hosted.get(entry.id);
    const installed = module?.installed ?? (await store.read(entry.id));
    if (installed?.sha256 === entry.sha256) {
      this.#staged.delete(entry.id);
      if (module !== undefined) problems.clear(INSTALL_FAILED, entry.id);
      return true;
    }
    const staged = await this.#stage(configuration, entry);
    if (!staged.ok) return this.#fail(entry, staged.error);
    const time = this.#switchTime(entry);
    if (
      module !== undefined &&
      time !== "now" &&
      !(time === "whenStopped" && module.isFullyStopped)
    ) {
      this.#defer(entry, module);
      return true;
    }
    const switching = this.#switch(configuration, entry, staged.value);
    this.#switching.set(entry.id, switching);
    return await switching.finally(() => this.#switching.delete(entry.id));
  }

  async #stage(
    { cluster }: NodeConfiguration,
    entry: ModuleEntry,
  ): Promise<Result<Uint8Array, string>> {
    const { client, store, problems } = this.#options;
    const staged = this.#staged.get(entry.id);
    if (staged?.sha256 === entry.sha256) return ok(staged.archive);
    const archive = await client.archive(entry);
    if (!archive.ok) return err(describeFailure(archive.error));
    const loaded = await store.validate(entry, archive.value, cluster.timers);
    if (!loaded.ok) return loaded;
    const rejection =
      whyNotOn(host.name, loaded.value) ??
      (await this.#checkAddresses(cluster, entry.id, loaded.value.config)) ??
      (await this.#options.scripts.check(entry.id, loaded.value));
    if (rejection !== null) return err(rejection);
    this.#staged.set(entry.id, { sha256: entry.sha256, archive: archive.value });
    problems.clear(INSTALL_FAILED, entry.id);
    return archive;
  }

  async #checkAddresses(
    cluster: NodeConfiguration["cluster"],
    moduleId: ModuleId,
    next: InstalledModule["config"],
  ): Promise<string | null> {
    const { hosted, checkAddedAddresses } = this.#options;
    const module = hosted.get(moduleId);
    if (module === undefined || addressDriverOf(cluster, moduleId).driver !== "arp") return null;
    // The other node may serve the next version already, unless this one serves.
    const probes = isServing(module.observed.service.view.state);
    return (await checkAddedAddresses?.(module.installed.config, next, probes)) ?? null;
  }

  #defer({ id, version, rollout }: ModuleEntry, module: HostedModule): void {
    if (rollout === undefined && this.#loggedPendingVersions.get(module) !== version) {
      this.#loggedPendingVersions.set(module, version);
      const text = `version ${version} takes effect when the module is stopped on all nodes`;
      this.#options.emit(id, { kind: "configurationChanged", severity: "S", text });
    }
    if (module.isFullyStopped || this.#awaitingStop.has(module)) return;
    this.#awaitingStop.add(module);
    module.onStopped(() => {
      this.#awaitingStop.delete(module);
      void this.#options.reapply();
    });
  }

  async #switch(
    configuration: NodeConfiguration,
    entry: ModuleEntry,
    archive: Uint8Array,
  ): Promise<boolean> {
    const { hosted, store } = this.#options;
    // The old version's scripts stop it, and a started module starts again with the new one.
    await hosted.get(entry.id)?.leave("agentEnds");
    hosted.delete(entry.id);
    if (!configuration.started?.includes(entry.id)) store.markIfNew(entry.id);
    else if (entry.mode === "farm" && !store.isInstalled(entry.id))
      joinRunningFarm(store.folder(entry.id));
    const { timers } = configuration.cluster;
    const installed = await store.install(entry, archive, timers, (previous, next) =>
      this.#changeUnits(previous, next),
    );
    this.#staged.delete(entry.id);
    if (!installed.ok) return this.#fail(entry, installed.error);
    return await this.#open(configuration, entry, installed.value);
  }

  /** A failed retirement must not keep the new version from starting. */
  async #changeUnits(previous: InstalledModule, next: InstalledModule["config"]): Promise<void> {
    const { store, client, nodeId, emit, retireDropped, stopAddedUnits } = this.#options;
    const kind = "configurationChanged";
    try {
      for (const text of (await retireDropped?.(store, client, nodeId, previous, next)) ?? [])
        emit(previous.moduleId, { kind, severity: "S", text });
    } catch (error) {
      const text = `cannot block the units that this version drops: ${describeError(error)}; disable them on this node`;
      emit(previous.moduleId, { kind, severity: "E", text });
    }
    if (previous.recordFirstStart === undefined) await stopAddedUnits?.(previous.config, next);
  }

  #fail({ id: moduleId, version, uploadedAtMs }: ModuleEntry, cause: string): false {
    const { hosted, problems, emit } = this.#options;
    const text = `version ${version} cannot be installed: ${cause.split("\n")[0]}`;
    const key = hosted.has(moduleId) ? "installFailed: earlier version loaded" : INSTALL_FAILED;
    const isNew = problems.set({ ...newProblem(key, text, { moduleId }), moduleId, uploadedAtMs });
    if (isNew) emit(moduleId, { kind: "configurationChanged", severity: "C", text });
    return false;
  }
}
