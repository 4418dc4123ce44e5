/** The ports and services shared by the handlers, the arbiter and the reconciler. */

import { ClusterEvents } from "./event-log.ts";
import type { BlobStore, Clock, EventLog, Logger, Random, RecordStore, Timers } from "./ports.ts";
import { type Collections, openCollections } from "./records.ts";
import { Signals } from "./signals.ts";

export interface CapacityWarning {
  readonly text: string;
  readonly remedy: string;
}

export interface Ports {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly records: RecordStore;
  readonly log: EventLog;
  readonly blobs: BlobStore;
  readonly logger: Logger;
  /** The report interval while all of a node's modules are Ready; 5 s by default. */
  readonly idleReportMs?: number;
  /** How often an idle node reads the witness record. Defaults to the node's `witnessCheckMs`. */
  readonly idleReadMs?: number;
  /** The current load of a self-hosted server. Its pace replaces the two intervals above. */
  readonly load?: {
    readonly pace: {
      readonly idleReportMs: number;
      readonly idleReadMs: number | undefined;
      readonly skipsConfigurationPolls: boolean;
    };
    readonly warning: CapacityWarning | null;
  };
  /** The boot id of a self-hosted server's machine. */
  readonly bootId?: string | undefined;
  readonly longPollsMax?: () => number;
  /** The WebSocket that wakes agents where long polls are not held open. */
  readonly push?: { readonly url: string } | undefined;
  /** Finds the endpoint that nodes use when this one fails. */
  readonly findSecondRegion?: (() => Promise<string | undefined>) | undefined;
}
export interface ControlPlane extends Ports, Collections {
  readonly storeId: string;
  readonly signals: Signals;
  readonly events: ClusterEvents;
}

/** Starts no timers and does no I/O. */
export function openControlPlane(ports: Ports): ControlPlane {
  const signals = new Signals(ports.timers, ports.longPollsMax);
  return {
    ...ports,
    ...openCollections(ports.records),
    storeId: ports.records.storeId,
    signals,
    events: new ClusterEvents(ports.log, signals, ports.clock),
  };
}
