import { type ControlPlane, openControlPlane } from "../state/control-plane.ts";
import type { Clock, Timers } from "../state/ports.ts";
import {
  memoryBlobStore,
  memoryEventLog,
  memoryRecordStore,
} from "../state/stores/testing/memory-store.ts";
import { systemClock, systemRandom, systemTimers } from "../state/system-ports.ts";

export const memoryControlPlane = (
  clock: Clock = systemClock,
  timers: Timers = systemTimers,
): ControlPlane =>
  openControlPlane({
    clock,
    timers,
    random: systemRandom,
    records: memoryRecordStore("store-1"),
    log: memoryEventLog(1000),
    blobs: memoryBlobStore(),
    logger: { log: () => {} },
  });
