/** The services that the primary and secondary sides of a data thread's loop share. */

import type { MutationListener } from "#model/replication/dirty-set.ts";
import type { BootMs, ModuleId, NodeId } from "#model/shared/ids.ts";
import type { Network } from "../../platform/linux/socket-port.ts";
import type { ChangeKeeper } from "../change-log/change-keeper.ts";
import type { EngineEvent, PeerAddress } from "../engine-port.ts";
import type { BlockingCalls } from "../fuse/ports.ts";
import type { BlockSource } from "../resync/resync.ts";
import type { CompressionSettings } from "../stream/record-compression.ts";
import type { Sessions } from "../transport/sessions.ts";
import type { LoopUndoPort } from "../undo-port.ts";
import type { ResyncLink, ResyncSpec } from "./resync-link.ts";

/** `Omit` that distributes over a union. */
type Without<T, K extends PropertyKey> = T extends unknown ? Omit<T, K> : never;
export type ResyncJob = Without<ResyncSpec, "trees" | "wakeFd" | "words">;

export interface LoopContext {
  readonly moduleId: ModuleId;
  readonly nodeId: NodeId;
  readonly sessions: Sessions;
  readonly network: Network;
  readonly compression: CompressionSettings | null;
  readonly replTimeoutMs: number;
  readonly resyncBytesPerSecond: number | null;
  readonly durablePointMs: number;
  readonly stateDirectory: string;
  readonly rootFds: readonly number[];
  readonly blocking: BlockingCalls;
  readonly blocks: BlockSource;
  readonly keeper: ChangeKeeper;
  readonly undo?: LoopUndoPort;
  /** Allocates the holes of a tree's image. Returns 0 or -errno. */
  readonly reserveImage?: (tree: number) => number;
  readonly addresses: () => readonly PeerAddress[];
  readonly nowMs: () => BootMs;
  readonly emit: (event: EngineEvent) => void;
  /** Asks the main thread to start a resync thread, and returns the link to it. */
  readonly startResync: (job: ResyncJob) => ResyncLink;
}

export interface ServedTrees {
  /** A new stream has begun, whose secondary knows only the roots' file ids (FuseService.onAttach). */
  onAttach(attachmentId: string): void;
  watch(listener: MutationListener | null): void;
  flushTimes(): void;
}
