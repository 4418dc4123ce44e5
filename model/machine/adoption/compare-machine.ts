/** Compares a started machine with what ran on its node before the cut-over. */
import * as z from "zod/mini";
import type { Division } from "./divide-units.ts";

const Container = z.object({ name: z.string(), image: z.string() });
export type Container = z.infer<typeof Container>;

/** What the machine must have besides the node's TCP ports. */
export const Workload = z.object({
  /** They must be active. The others start on demand, or had already finished. */
  active: z.array(z.string()),
  /** Their conditions were met on the node, and must be met in the machine. */
  startable: z.array(z.string()),
  udpPorts: z.array(z.number()),
  containers: z.array(Container),
});
export type Workload = z.infer<typeof Workload>;

const NO_WORKLOAD: Workload = { active: [], startable: [], udpPorts: [], containers: [] };

/** `busy` are the units that have a process. `startable` still has to be checked on the node. */
export function unitsToExpect(
  { moving, listeners }: Division,
  busy: ReadonlySet<string>,
): Omit<Workload, "containers"> {
  const triggered = new Set(moving.flatMap(({ triggers }) => triggers));
  const lasting = moving.filter(({ unit, start }) => start !== "transient" && !/@\d+-/u.test(unit));
  const active = lasting
    .filter(({ unit, isRunning, start, role }) => {
      const isOnDemand = triggered.has(unit) || (start === "demand" && role !== "lingering");
      return isRunning && !isOnDemand && (busy.has(unit) || !unit.endsWith(".service"));
    })
    .map(({ unit }) => unit);
  // A distribution's own one-time jobs skip a container on purpose.
  const startable = lasting
    .filter(({ unit, isLocal }) => !active.includes(unit) && (isLocal || busy.has(unit)))
    .map(({ unit }) => unit);
  const udpPorts = listeners
    .filter(({ protocol, unit }) => protocol === "udp" && moving.some((one) => one.unit === unit))
    .map(({ port }) => port);
  return { active, startable, udpPorts: [...new Set(udpPorts)].sort((a, b) => a - b) };
}

export type MachineState = {
  readonly ports: readonly number[];
  readonly udpPorts: readonly number[];
  readonly units: readonly { unit: string; state: string; subState: string }[];
  /** The units with a condition that is not met. */
  readonly unstartable: readonly string[];
  readonly containers: readonly Container[];
};

export type MachineVerdict = {
  readonly kind: "done" | "wait" | "failed";
  readonly text: string;
  /** The units that do not run. */
  readonly culprits?: readonly string[];
};

/** A unit may recreate its container under a random name. */
function missingContainers(before: readonly Container[], now: readonly Container[]): string[] {
  const unmatched = (some: readonly Container[], others: readonly Container[]): Container[] =>
    some.filter(({ name }) => !others.some((one) => one.name === name));
  const spare = unmatched(now, before).map(({ image }) => image);
  return unmatched(before, now).flatMap(({ name, image }) => {
    if (!spare.includes(image)) return name;
    spare.splice(spare.indexOf(image), 1);
    return [];
  });
}

/** `wait` becomes a failure at the deadline. A cut-over by 0.6.0 has recorded no `workload`. */
export function compareMachine(
  before: { readonly ports: readonly number[]; readonly running: readonly string[] },
  now: MachineState,
  workload: Workload = NO_WORKLOAD,
): MachineVerdict {
  const having = (units: readonly string[], ...states: readonly string[]): string[] =>
    units.filter((unit) =>
      now.units.some(
        (one) => one.unit === unit && (states.includes(one.state) || states.includes(one.subState)),
      ),
    );
  const failed = having(before.running, "failed");
  const restarting = having(before.running, "auto-restart");
  const running = having(workload.active, "active", "reloading", "refreshing");
  const skipped = [...workload.active, ...workload.startable].filter(
    (unit) => now.unstartable.includes(unit) && having([unit], "inactive").length > 0,
  );
  const explained = [...running, ...failed, ...restarting, ...skipped];
  const idle = workload.active.filter((unit) => !explained.includes(unit));
  const silent = [
    ...before.ports.filter((port) => !now.ports.includes(port)).map((port) => `TCP ${port}`),
    ...workload.udpPorts.filter((port) => !now.udpPorts.includes(port)).map((one) => `UDP ${one}`),
  ];
  const containers = missingContainers(workload.containers, now.containers);
  const faults = [
    failed.length > 0 && `${failed.join(", ")} failed`,
    skipped.length > 0 &&
      `a Condition in the unit file prevents the start of ${skipped.join(", ")}`,
    restarting.length > 0 && `${restarting.join(", ")} keeps restarting`,
    idle.length > 0 && `${idle.join(", ")} does not run`,
    containers.length > 0 &&
      `no restart policy or unit has started the container ${containers.join(", ")}`,
    silent.length > 0 && `nothing listens on ${silent.join(", ")}`,
  ].filter((fault) => fault !== false);
  // Only a unit that a boot starts has missed its turn. Another's condition may still come true.
  const isFinal = failed.length > 0 || skipped.some((unit) => workload.active.includes(unit));
  if (faults.length > 0)
    return {
      kind: isFinal ? "failed" : "wait",
      text: `In the machine, ${faults.join("; ")}.`,
      culprits: [...failed, ...skipped, ...restarting, ...idle],
    };
  const ports = before.ports.length > 0 ? `, and it listens on TCP ${before.ports.join(", ")}` : "";
  return { kind: "done", text: `All that ran before runs in the machine${ports}.` };
}
