/**
 * Wires up a module's data loop. All I/O comes in through ports, so that the product
 * (data-thread.ts) and the simulation run the same loop.
 */

import type { ChangeRecord } from "#model/replication/change-record.ts";
import type { MutationListener } from "#model/replication/dirty-set.ts";
import { ScatteredWrites } from "#model/replication/scattered-writes.ts";
import { VacatedNames } from "#model/replication/vacated-names.ts";
import type { BootMs, ModuleId, NodeId } from "#model/shared/ids.ts";
import type { LeaseCell } from "../../platform/lease-cell.ts";
import { ERRNO, errnoName, isDiskError } from "../../platform/linux/errno.ts";
import type { Network, Poller } from "../../platform/linux/socket-port.ts";
import type { Recorder } from "../archive/recorder.ts";
import { ChangeKeeper } from "../change-log/change-keeper.ts";
import type { ChangeStore } from "../change-log/change-store.ts";
import type { PeerAddress, SyncMode } from "../engine-port.ts";
import type { ChangeGuard, FuseService, ReplyGate } from "../fuse/ports.ts";
import type { Operation, OperationSink } from "../operation.ts";
import type { OperationApplier } from "../stream/receiver.ts";
import { Sender } from "../stream/sender.ts";
import { Acceptor } from "../transport/acceptor.ts";
import { Sessions } from "../transport/sessions.ts";
import type { LoopUndoPort } from "../undo-port.ts";
import { type BlockingWakeups, DataLoop, type LoopInbox } from "./data-loop.ts";
import { HungDisk, type WatchedDisks } from "./hung-disk.ts";
import { LeaseGate } from "./lease-gate.ts";
import { LoopCommands } from "./loop-commands.ts";
import type { LoopContext } from "./loop-context.ts";
import type { CommandResult } from "./loop-messages.ts";
import { PrimarySide } from "./primary-side.ts";
import { SecondarySide } from "./secondary-side.ts";

export type ServerDependencies = {
  readonly sink: OperationSink;
  readonly gate: ReplyGate;
  readonly changes: ChangeGuard;
  /** This node is the primary, and its secondary is in sync. */
  readonly hasSuccessor: () => boolean;
  /** An operation was applied only in part, so the copies may differ. */
  readonly onFault: (detail: string) => void;
  /** The disk has failed an operation, without affecting any that was acknowledged. */
  readonly onDiskError: (errno: number, operation: string) => void;
};

export type LoopPorts = {
  readonly moduleId: ModuleId;
  readonly nodeId: NodeId;
  readonly stateDirectory: string;
  readonly syncMode: SyncMode;
  readonly compression: LoopContext["compression"];
  readonly replTimeoutMs: number;
  readonly gapMs: number;
  readonly resyncBytesPerSecond: number | null;
  readonly durablePointMs: number;
  /** Lowered by the simulation, which has few files. */
  readonly sparseExtentsMin?: number;
  readonly listenerFd: number;
  readonly rootFds: readonly number[];
  readonly cell: LeaseCell;
  readonly nowMs: () => BootMs;
  readonly network: Network;
  readonly newPoller: (slots: number) => Poller;
  readonly inbox: LoopInbox;
  readonly blocking: BlockingWakeups;
  readonly disks: WatchedDisks;
  readonly applier: OperationApplier;
  /** Absent in the simulation, which has no files. */
  readonly undo?: LoopUndoPort;
  readonly archive?: Recorder;
  readonly reserveImage?: (tree: number) => number;
  readonly changeStore: ChangeStore;
  readonly newServers: (dependencies: ServerDependencies) => readonly FuseService[];
  readonly newBlockSource: (submit: (operation: Operation) => void) => LoopContext["blocks"];
  readonly startResync: LoopContext["startResync"];
  readonly emit: LoopContext["emit"];
  readonly reply: (id: number, result: CommandResult) => void;
};

export function assembleDataLoop(ports: LoopPorts): DataLoop {
  const { cell, nowMs, emit, blocking, inbox, newPoller } = ports;
  const gate = new LeaseGate({
    cell,
    clock: nowMs,
    gapMs: ports.gapMs,
    onGap: (gapMs, endedAtBootMs) => emit({ kind: "gapNoticed", gapMs, endedAtBootMs }),
  });
  const sender = new Sender({ syncMode: ports.syncMode });
  const reportDivergence = (detail: string): void => {
    emit({ kind: "localFault", errno: ERRNO.EIO, detail });
    primary.diverged(detail);
  };
  const vacated = ports.syncMode === "disk" ? new VacatedNames(sender) : null;
  const scattered = new ScatteredWrites(() => sender.nowMs, ports.sparseExtentsMin);
  const keeper = new ChangeKeeper(ports.changeStore, sender, reportDivergence, vacated, scattered);
  const onFault = (detail: string): void => {
    // The copies may differ now, and the change record does not show where.
    keeper.giveUp(`an operation partially failed (${detail})`);
    ports.archive?.log?.fail(`an operation partially failed (${detail})`);
    reportDivergence(detail);
  };
  const onDiskError = (errno: number, operation: string): void => {
    // A failed disk's content is unknown, so the next resync must compare the whole copy.
    if (isDiskError(errno)) keeper.giveUp(`disk failure (${operation}: ${errnoName(errno)})`);
    if (isDiskError(errno)) ports.archive?.log?.fail(`the data disk failed (${errnoName(errno)})`);
    emit({ kind: "localFault", errno, detail: `${operation}: ${errnoName(errno)}` });
  };
  const hasSuccessor = (): boolean => sender.window.isPeerRequired && primary.isAttached;
  const servers = ports.newServers({
    sink: sender,
    gate,
    changes: keeper,
    hasSuccessor,
    onFault,
    onDiskError,
  });
  for (const server of servers) server.mutations = keeper.record;
  let addresses: readonly PeerAddress[] = [];
  const sessions = new Sessions();
  const context: LoopContext = {
    ...ports,
    blocks: ports.newBlockSource((operation) => sender.submitBackfill(operation)),
    keeper,
    sessions,
    addresses: () => addresses,
    get replTimeoutMs() {
      return cell.replTimeoutMs ?? ports.replTimeoutMs;
    },
  };
  const primary = new PrimarySide(context, sender, {
    onAttach: (attachmentId) => {
      const attach = (): void => {
        for (const server of servers) server.onAttach();
      };
      if (ports.archive === undefined) attach();
      else ports.archive.attach(attachmentId, attach);
    },
    flushTimes: () => {
      for (const server of servers) server.flushTimes();
    },
    watch: (listener) => {
      const mutations = listener === null ? keeper.record : bothOf(keeper.record, listener);
      for (const server of servers) server.mutations = mutations;
    },
  });
  const secondary = new SecondarySide(context, ports.applier);
  const acceptor = newAcceptor(ports, sessions, secondary);
  const commands = new LoopCommands({
    sender,
    primary,
    secondary,
    gate,
    blocking,
    servers,
    sessions,
    acceptor,
    nowMs,
    emit,
    keeper,
    rootFds: ports.rootFds,
    undo: ports.undo,
    archive: ports.archive,
    replTimeoutMs: () => context.replTimeoutMs,
    setAddresses: (known) => {
      addresses = known;
    },
    reply: ports.reply,
  });
  const hungDisk = new HungDisk({ disks: ports.disks, cell, hasSuccessor, emit });
  return new DataLoop({
    inbox,
    newPoller,
    cell,
    gate,
    blocking,
    servers,
    sender,
    primary,
    secondary,
    acceptor,
    commands,
    hungDisk,
  });
}

function bothOf(a: ChangeRecord, b: MutationListener): MutationListener {
  return {
    changedFile: (tree, path, change) => {
      a.changedFile(tree, path, change);
      b.changedFile(tree, path, change);
    },
    changedDirectory: (tree, path) => {
      a.changedDirectory(tree, path);
      b.changedDirectory(tree, path);
    },
    changedSubtree: (tree, path) => {
      a.changedSubtree(tree, path);
      b.changedSubtree(tree, path);
    },
    renamed: (tree, from, to) => {
      a.renamed(tree, from, to);
      b.renamed(tree, from, to);
    },
    changedInode: (tree, inode) => {
      a.changedInode(tree, inode);
      b.changedInode(tree, inode);
    },
    lostName: (tree, inode) => {
      a.lostName(tree, inode);
      // The listener has forgotten the changes that it gave to a pass, which may not have reached
      // this name yet.
      if (a.knows(tree, inode)) b.changedInode(tree, inode);
      else b.lostName(tree, inode);
    },
    changedEverything: () => {
      a.changedEverything();
      b.changedEverything();
    },
  };
}

function newAcceptor(ports: LoopPorts, sessions: Sessions, secondary: SecondarySide): Acceptor {
  return new Acceptor({
    listener: ports.listenerFd,
    moduleId: ports.moduleId,
    nodeId: ports.nodeId,
    sessions,
    userTimeoutMs: ports.replTimeoutMs,
    network: ports.network,
    onAccepted: (purpose, established) => secondary.accept(purpose, established),
  });
}
