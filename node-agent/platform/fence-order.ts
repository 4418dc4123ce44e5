import type { KernelLease } from "#model/machine/network/kernel-lease.ts";
import {
  type FormOf,
  integer,
  listOf,
  number,
  orNull,
  record,
  text,
  truth,
} from "#model/shared/form.ts";
import { parseJson } from "#model/shared/parse-json.ts";

/**
 * The agent's reports to the guard, a small parent process that outlives the agent.
 *
 * A node may act as primary only while it holds a lease. The agent normally enforces that itself;
 * the guard does so if the agent is killed, stopped or hung. The heartbeat thread reports
 * regularly, over an inherited socket, when each module's lease expires and what must then be fenced.
 * If a lease expires and the agent has not reported a fence, the guard removes the addresses and
 * freezes the module's processes. File operations block, because the data process checks the lease
 * itself. This agent or the next then resumes or stops the module. If none does, the guard kills the
 * processes and detaches the mounts. The guard also restarts a dead agent.
 *
 * The guard is outside the data path and has no part in choosing the primary. To fence, it starts no
 * program and opens no file outside /proc, /run and the cgroup file system, so a hung disk cannot
 * block it. The exception is a playground without root, which needs fusermount3.
 */

/** The interval of the reports while anything changes or fails. */
export const REPORT_MS = 50;
/** Their longest interval, which is half of the guard's timeout for them. */
export const STEADY_REPORT_MS = 250;

const MODULES_MAX = 64;
const UNITS_MAX = 1024;
const LIST_MAX = 64;

const absolutePath = text((path) => path.startsWith("/") && path.length <= 4096);

const requiredAddress = record({
  address: text((address) => address.length <= 64),
  prefixLength: integer(0, 128),
  interfaceName: text((name) => name.length <= 15),
});

/** The address is a machine's, behind the gate of the router whose namespace has this path. */
const machineAddress = record({ router: absolutePath });

function heldAddress(
  value: unknown,
): (FormOf<typeof requiredAddress> & Partial<FormOf<typeof machineAddress>>) | undefined {
  const required = requiredAddress(value);
  return required === undefined ? undefined : { ...required, ...machineAddress(value) };
}

const requiredTargets = record({
  /** Virtual addresses that are assigned to an interface of this machine. */
  addresses: listOf(heldAddress, LIST_MAX),
  /** The module's cgroup v2 directory; null if the agent may not create one. */
  cgroupPath: orNull(absolutePath),
  /** Without a cgroup: a `NAME=value` in the environment of each of the module's processes. */
  processMark: orNull(text((mark) => mark.length >= 3 && mark.length <= 300)),
  /** The mounts of the replicated directories, in the order in which they were mounted. */
  ownMounts: listOf(
    record({
      id: integer(0),
      device: text((device) => /^\d+:\d+$/.test(device)),
      path: absolutePath,
    }),
    LIST_MAX,
  ),
});

const unitTargets = record({
  /** The application's systemd units, which run outside the module's cgroup. */
  units: listOf(
    text((name) => name.length <= 255),
    UNITS_MAX,
  ),
});

/** An invalid list of units does not void the other targets. */
function fenceTargets(value: unknown): FenceTargets | undefined {
  const required = requiredTargets(value);
  return required === undefined ? undefined : { ...required, ...unitTargets(value) };
}

const requiredModule = record({
  moduleId: text((name) => /^[A-Za-z0-9][A-Za-z0-9_-]{0,62}$/.test(name)),
  /** The end of the lease, null when there is none; a huge number under a standing vote. */
  leaseUntilBootMs: orNull(number(() => true)),
  /** The agent has fenced the module itself, and maintains that fence. */
  isFencedByAgent: truth,
  /** Null: nothing of this module runs on this node. */
  targets: orNull(fenceTargets),
});

/** Absent until the module's first tick. */
const moduleLimits = record({
  /** The longest pause that the module's timers tolerate. */
  pauseMs: integer(1),
  /** How long a fenced module waits for an agent. */
  giveUpMs: integer(1),
});

function guardedModule(value: unknown): GuardedModule | undefined {
  const required = requiredModule(value);
  return required === undefined ? undefined : { ...required, ...moduleLimits(value) };
}

const guardReport = record({
  /** The agent's main thread has made no progress for `hangAfterMs`. */
  isMainHung: truth,
  modules: listOf(guardedModule, MODULES_MAX),
});

/** What the guard fences if a module's lease expires and the agent has not done so. */
export type FenceTargets = FormOf<typeof requiredTargets> &
  Partial<FormOf<typeof unitTargets>> & {
    /** A guard of 0.6.0 rejects a report without this list. */
    readonly mounts?: readonly [];
    /** Renewed by the heartbeat thread with each report. The guard ignores it. */
    readonly kernelLease?: KernelLease | undefined;
  };
/** One module in a report. Each report replaces the module's previous entry. */
export type GuardedModule = FormOf<typeof requiredModule> & Partial<FormOf<typeof moduleLimits>>;
export type GuardReport = FormOf<typeof guardReport>;

/** Parses one line from the agent. Null if it is malformed. */
export const parseGuardReport = (line: string): GuardReport | null =>
  guardReport(parseJson(line)) ?? null;
