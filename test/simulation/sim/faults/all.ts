import { announcements } from "./announcements.ts";
import { clocks } from "./clocks.ts";
import { disks } from "./disks.ts";
import type { Fault } from "./fault.ts";
import { hostLost } from "./lost-host.ts";
import { machines, replacements } from "./machines.ts";
import { networks } from "./networks.ts";
import { addresses, moduleStop, operators } from "./operators.ts";
import { processes } from "./processes.ts";
import { regions } from "./regions.ts";
import { witnesses } from "./witnesses.ts";

/** The fault kinds that seeds draw from. Reordering them changes every seed's history. */
export const SWARM: readonly Fault[] = [
  ...processes,
  ...machines,
  ...networks,
  ...witnesses,
  ...disks,
  ...clocks,
  ...addresses,
  ...operators,
];

/** All fault kinds. Those outside `SWARM` occur only when they are named. */
export const FAULTS: readonly Fault[] = [
  ...SWARM,
  ...announcements,
  ...regions,
  ...replacements,
  hostLost,
  moduleStop,
];
