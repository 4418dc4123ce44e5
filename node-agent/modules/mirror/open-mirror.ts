/**
 * Assembles a mirror module from the parts in the subfolders. hosted-mirror.ts runs the result.
 *
 * - `quorum/` runs the protocol and carries out its effects. Start with mirror-module.ts.
 * - `data/` drives the replication engine and checks the replicated files.
 * - `commands/` runs the commands of operators and scripts.
 * - `status/` builds the report for the control plane.
 */

import { join } from "node:path";
import { addressMoverOf, type ClusterSettings } from "#model/contract/cluster/configuration.ts";
import type { Finding } from "#model/directories/identity.ts";
import type { MirrorConfig } from "#model/module/config.ts";
import { settingOf } from "#model/module/variables.ts";
import { checkTimers, TIMER_PROFILES, timersFromHeart } from "#model/quorum/timers.ts";
import type { NodeConfig } from "#model/quorum/types.ts";
import type { Epoch, NodeId, UnixMs } from "#model/shared/ids.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { InstalledModule } from "../../cluster/configuration/module-store.ts";
import type { Heartbeats } from "../../cluster/peer/heartbeats.ts";
import type { Peering } from "../../cluster/peer/peering.ts";
import { storeOf } from "../../platform/file-stores.ts";
import { LeaseCell } from "../../platform/lease-cell.ts";
import type { ModuleMemory } from "../../platform/module-memory.ts";
import type { ModuleEvent } from "../../platform/reports/module-event.ts";
import type { EngineEvent, ReplicationEngine } from "../../storage/engine-port.ts";
import { encodeExclusion } from "../../storage/exclusions.ts";
import { ReplicatedPaths } from "../../storage/files/replicated-paths.ts";
import { withImage } from "../../storage/image/with-image.ts";
import type { Survivor } from "../../storage/process/survivor-port.ts";
import { type ModulePorts, openParts } from "../lifecycle/module-ports.ts";
import { Service } from "../lifecycle/service.ts";
import type { FlusherUnit } from "../machine/flusher-unit.ts";
import type { Containment } from "../processes/containment.ts";
import { CopyComparisons } from "./data/copy-comparisons.ts";
import { DataPlane } from "./data/data-plane.ts";
import type { CopyState, SingleFiles } from "./data/single-files.ts";
import type { MirrorHostPorts } from "./host-ports.ts";
import { LifeCycleWord } from "./quorum/life-cycle-word.ts";
import { MirrorModule } from "./quorum/mirror-module.ts";
import type { Witness } from "./quorum/witness.ts";

export type MirrorPorts = ModulePorts & {
  readonly cluster: ClusterSettings;
  readonly machine: MirrorHostPorts;
  readonly heartbeats: Heartbeats;
  readonly witness: Witness;
  readonly replicationListen: { readonly host: string; readonly port: number };
  /** The control plane or the peer has reported this node's key as revoked. */
  isRevoked?(): boolean;
  /** Undefined while the tie-breaker is off. */
  tieBreakerAfterMs?(): number | undefined;
  sign(text: string): string;
  newId(): string;
  newEngine(): ReplicationEngine;
  newMemory(): ModuleMemory;
  /** Finds the data process and shared memory that an earlier agent left for this state folder. */
  findSurvivor(folder: string): Survivor | null;
  /** Ends this agent. The guard fences its modules and starts a new one. */
  restartAgent(reason: string): void;
};

export type HostedOptions = {
  readonly ports: MirrorPorts;
  readonly peering: Peering;
  readonly installed: InstalledModule;
  /** The archive that the peer may still run, because the nodes take `installed` in turn. */
  readonly replaces?: string | undefined;
  readonly config: MirrorConfig;
  readonly nodes: readonly NodeId[];
  /** The module's folder in the state directory. */
  readonly folder: string;
  emit(event: ModuleEvent): void;
  onChanged(): void;
  onVersionMismatch?(): void;
  nowUnixMs(): UnixMs;
};

/** A mirror module, with the parts that its host also needs. */
export type OpenMirror = {
  readonly module: MirrorModule;
  readonly peer: NodeId;
  readonly cell: LeaseCell;
  /** The replicated directories, which include the stores of single files. */
  readonly trees: readonly string[];
  readonly paths: ReplicatedPaths;
  /** Absent on a simulated machine. */
  readonly files: SingleFiles | undefined;
  readonly containment: Containment;
};

const INCARNATION_LENGTH = 16;

/** Assembles a mirror module from its configuration. The error is a message for the operator. */
export function openMirror(
  { ports, peering, installed, config, nodes, folder, emit }: HostedOptions,
  host: { onChanged(): void; onFileFound(): void; onEngineEvent(event: EngineEvent): void },
): Result<OpenMirror, string> {
  const quorum = quorumConfig(ports, installed, config, nodes);
  if (!quorum.ok) return quorum;
  const { moduleId } = installed;
  const survivor = ports.findSurvivor(folder);
  const cell = new LeaseCell(survivor?.memory ?? ports.newMemory());
  const lifeCycle = new LifeCycleWord(cell.buffer);
  const { machine } = ports;
  const isFile = machine.isSingleFile ?? (() => false);
  const declared = settingOf(config, "REPLICATED_FILES");
  const paths = new ReplicatedPaths(folder, treesOf(config), declared, isFile);
  paths.findFiles([]);
  const trees = paths.directories;
  const isMovedByNode = quorum.value.addressMovedBy === "nodes";
  const hasLease = (): boolean => cell.isLive(ports.clock.bootMs());
  const { containment, parts } = openParts(
    ports,
    installed,
    folder,
    trees,
    isMovedByNode,
    hasLease,
  );
  const rebuilt = settingOf(config, "REBUILT_DIRECTORIES").flatMap((path) => [
    path,
    storeOf(folder, path),
  ]);
  const image = settingOf(config, "MACHINE_IMAGE");
  const directories = { moduleId, stateDirectory: folder, trees: paths.trees, rebuilt };
  const module: MirrorModule = new MirrorModule({
    moduleId,
    config,
    cell,
    lifeCycle,
    quorum: quorum.value,
    clock: ports.clock,
    timers: ports.timers,
    heartbeats: ports.heartbeats,
    links: () => peering.links(),
    witness: ports.witness,
    bootId: ports.bootId,
    // New each time the module is opened, even by the same agent: request ids begin with it, and
    // a reused id would be answered with the earlier grant.
    incarnation: ports.newId().replaceAll("-", "").slice(0, INCARNATION_LENGTH),
    store: machine.openStore(join(folder, "quorum.json"), moduleId, ports.nodeId),
    isRevoked: () => ports.isRevoked?.() === true,
    tieBreakerAfterMs: () => ports.tieBreakerAfterMs?.(),
    isDiscarding: () => machine.isDiscarding?.(folder) === true,
    sign: ports.sign,
    newId: ports.newId,
    emit,
    onChanged: host.onChanged,
    inspectData: () => machine.inspectData(trees),
    checkDirectories: async () => {
      const check = (): Promise<readonly Finding[]> => machine.directories.check(directories);
      return await (gate?.prepare(check) ?? check());
    },
    adoptDirectories: () => machine.directories.adopt(directories),
    unreplicatedFiles: () => files?.unreplicated ?? [],
    clearDeadMounts: () => machine.clearDeadMounts?.(trees),
    newDataPlane: (onEvent) =>
      new DataPlane({
        newEngine: ports.newEngine,
        takeOver: async (open) => (await survivor?.takeOver(open)) ?? null,
        sync: () => machine.syncData(trees),
        beforeMount: () => gate?.beforeMount(),
        beforeAbort: () => flusher?.abandon(),
        writeBack: machine.writeBack,
        cell,
        onEngineEvent: host.onEngineEvent,
        onEvent: (event) => {
          if (event.kind === "opened") peering.listens(moduleId, event.port);
          if (event.kind === "resyncAsked" || event.kind === "attachedAsSecondary")
            gate?.forgetSources();
          if (event.kind === "serving" || event.kind === "servingEnded") gate?.reset();
          if (event.kind === "flushed") void reportFlush(module.durable.epoch, flusher, emit);
          flusher?.follow();
          onEvent(event);
        },
        open: {
          moduleId,
          nodeId: ports.nodeId,
          leaseCell: cell.buffer,
          trees: withImage(paths.trees, image),
          listen: ports.replicationListen,
          stateDirectory: folder,
          syncMode: config.rfs?.sync ?? "write",
          // Absent otherwise: a data process of 0.6.0 is adopted only if its options match.
          ...(config.rfs?.sync === "disk" && config.rfs.writeback === true
            ? { cachesWrites: true }
            : {}),
          ...(config.rfs?.compression === false ? { compresses: false } : {}),
          replTimeoutMs: quorum.value.timers.replTimeoutMs,
          hangAfterMs: quorum.value.timers.hangAfterMs,
          resyncBytesPerSecond: config.rfs?.resyncBandwidthMax ?? null,
        },
      }),
    newService: (hooks) =>
      new Service({
        ...hooks,
        beforeServing: async () =>
          (await hooks.beforeServing()) && ((await gate?.beforeServing()) ?? true),
        afterServing: async () => {
          gate?.reset();
          await hooks.afterServing?.();
          await files?.afterServing();
        },
        parts,
        save: (record) => lifeCycle.write(record),
      }),
  });
  const { files, gate } =
    machine.openSingleFiles?.({
      moduleId,
      folder,
      paths,
      mounted: settingOf(config, "MOUNTED_FILES"),
      problems: module.problems,
      copyState: () => copyStateOf(module),
      isHalfWritten: () => machine.isHalfWritten(folder),
      onFileFound: host.onFileFound,
      emit,
    }) ?? {};
  const { problems, data } = module;
  const flusher: FlusherUnit | undefined =
    image === null
      ? undefined
      : machine.openFlusher?.({ moduleId, folder, image, problems, data, emit });
  return ok({ module, peer: quorum.value.peers[0], cell, trees, paths, files, containment });
}

/** Without this event, the loss of a handover counts as unknown. */
async function reportFlush(
  epoch: Epoch,
  flusher: FlusherUnit | undefined,
  emit: HostedOptions["emit"],
): Promise<void> {
  if (flusher !== undefined && !(await flusher.hasEndedFlushed())) return;
  const text = "the application has stopped, and the secondary has flushed all of its writes";
  emit({ kind: "writesFlushed", severity: "I", text, data: { epoch } });
}

function copyStateOf({ data, target, isFenced }: MirrorModule): CopyState {
  if (data.isClosed) return "closed";
  if (isFenced) return "busy";
  if (data.isServing) return "primary";
  return data.isOpen && target.state === "SECOND" && target.isReady ? "standby" : "busy";
}

export function openComparisons(options: HostedOptions, mirror: OpenMirror): CopyComparisons {
  const { config, folder } = options;
  const { machine } = options.ports;
  return new CopyComparisons({
    module: mirror.module,
    moduleId: options.installed.moduleId,
    trees: mirror.trees,
    peer: mirror.peer,
    schedule: {
      everyMs: config.rfs?.verifyEveryMs ?? 0,
      fromHour: config.rfs?.verifyFromHour ?? 0,
    },
    bytesPerSecondMax: config.rfs?.resyncBandwidthMax ?? null,
    read: () => machine.readComparison(folder),
    write: (last) => machine.writeComparison(folder, last),
    nowUnixMs: options.nowUnixMs,
    upgradeCheck: machine.openUpgradeCheck?.(folder) ?? { isDue: false },
    hasSessionKeys: () => options.peering.hasSessionKeys,
    discardRepairRound: () => machine.discardRepairRound?.(folder),
    hourOf: machine.hourOf,
    emit: options.emit,
  });
}

function quorumConfig(
  ports: MirrorPorts,
  { moduleId }: InstalledModule,
  config: MirrorConfig,
  nodes: readonly NodeId[],
): Result<NodeConfig, string> {
  const others = nodes.filter((node) => node !== ports.nodeId);
  const [peer] = others;
  if (peer === undefined || others.length !== 1) {
    return err(
      `${moduleId}: a mirror needs exactly two nodes, but is configured for ${nodes.join(", ")}`,
    );
  }
  const base = TIMER_PROFILES[ports.cluster.timers];
  const timers = checkTimers(timersFromHeart(base, config.heart));
  if (!timers.ok) return err(`${moduleId}: ${timers.error.message}`);
  const { defaultPrim, failover } = config.service;
  return ok({
    moduleId,
    self: ports.nodeId,
    peers: [peer],
    timers: timers.value,
    hasFailover: failover,
    hasSplitbrainCheck: config.checks.some(({ kind }) => kind === "splitbrain"),
    defaultPrimary:
      defaultPrim.kind === "node"
        ? { kind: "node", nodeId: defaultPrim.node }
        : { kind: defaultPrim.kind === "alone" ? "alone" : "lastPrimary" },
    addressMovedBy: addressMoverOf(ports.cluster, moduleId),
  });
}

const treesOf = (config: MirrorConfig) =>
  (config.rfs?.replicated ?? []).map(({ dir, toCheck, notReplicated }) => ({
    path: dir,
    toCheck,
    notReplicated: notReplicated.map(encodeExclusion),
  }));
