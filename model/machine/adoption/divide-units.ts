/** Decides which units stay with a node, which run on both sides, and which move into its machine. */
import type { RunningSystem, SystemListener, SystemUnit } from "../../contract/protect/machine.ts";
import { isEphemeral } from "../../protect/ephemeral-port.ts";
import {
  ACCESS_UNITS,
  BASE_UNITS,
  HOST_UNITS,
  LIFELINES,
  stemOf,
  UPKEEP_UNITS,
} from "./host-units.ts";

const SSH = /^(?:sshd?|dropbear)[.@]/u;
const CONTAINER = /^(?:docker|libpod|crio|nerdctl|cri-containerd)-.*\.scope$/u;

export type Division = {
  readonly staying: readonly SystemUnit[];
  readonly moving: readonly SystemUnit[];
  /** Of `moving`: they run, but the machine's boot would not start them. */
  readonly toEnable: readonly SystemUnit[];
  /** The listeners that the machine must have too. */
  readonly listeners: readonly SystemListener[];
};

function sideOf(
  one: SystemUnit,
  kept: readonly string[],
  isNode: boolean,
): "node" | "both" | "machine" {
  const { unit, role, isLocal } = one;
  const stem = stemOf(unit);
  if (one.isClaimed || kept.includes(unit) || LIFELINES.has(stem)) return "node";
  if (/^mirrorfarm(?:-|$)|^snap\./u.test(stem)) return "node";
  // An application can have any name, so a name counts only for a package's unit.
  if (!isLocal && HOST_UNITS.has(stem)) return "node";
  if (role === "lingering") return "machine";
  if (unit.endsWith(".scope")) return CONTAINER.test(unit) ? "machine" : "both";
  if (!isLocal && (BASE_UNITS.has(stem) || /^systemd-(?!nspawn$)/u.test(stem))) return "both";
  if (!isLocal && one.excludesContainers) return "node";
  // A firewall's stop would open the server.
  if (ACCESS_UNITS.has(stem) && (isNode || !SSH.test(unit))) return "both";
  if (isNode && (role === "resolver" || (!isLocal && UPKEEP_UNITS.has(stem)))) return "both";
  return one.isEarly && !unit.endsWith(".socket") ? "both" : "machine";
}

export const isSshUnit = (unit: string): boolean => SSH.test(unit);

export const isSsh = ({ unit, program }: SystemListener): boolean =>
  SSH.test(unit) || program.startsWith("sshd");

/** A login's processes, and those of its user's manager, end with the node. */
export const isOutsideUnits = (unit: string, { moving }: Pick<Division, "moving">): boolean =>
  /^$|\.scope$|^user@/u.test(unit) &&
  !CONTAINER.test(unit) &&
  !moving.some((one) => one.unit === unit);

/** `isNode`: the system goes on as a node. Another server is switched off. */
export function divideUnits(
  system: RunningSystem,
  kept: readonly string[],
  isNode = true,
): Division {
  const sides = new Map(system.units.map((one) => [one.unit, sideOf(one, kept, isNode)]));
  // A socket or timer and its service are never separated.
  for (const { unit, triggers } of system.units) {
    const group = [unit, ...triggers];
    const side = group.map((name) => sides.get(name)).find((one) => one && one !== "machine");
    for (const name of group) if (side && sides.get(name) === "machine") sides.set(name, side);
  }
  if (sides.get("docker.service") === "node") sides.set("containerd.service", "node");
  for (const { unit, needs = [] } of system.units)
    if (CONTAINER.test(unit) && needs.some((name) => sides.get(name) === "node"))
      sides.set(unit, "node");
  const used = system.units.filter(({ isRunning, isEnabled }) => isRunning || isEnabled);
  const triggered = new Set(used.flatMap(({ triggers }) => triggers));
  const on = (side: string): SystemUnit[] =>
    system.units.filter(
      (one) =>
        sides.get(one.unit) === side &&
        (used.includes(one) || triggered.has(one.unit) || one.start === "boot"),
    );
  const moving = on("machine");
  const serving = [...moving, ...on("both").filter(({ unit }) => !unit.startsWith("systemd-"))]
    .map(({ unit }) => unit)
    .filter((unit) => !isOutsideUnits(unit, { moving }));
  return {
    staying: on("node").filter(({ unit }) => !unit.endsWith(".scope")),
    moving,
    toEnable: moving.filter(
      ({ unit, isRunning, start }) => isRunning && start === "manual" && !triggered.has(unit),
    ),
    listeners: system.listeners.filter(
      ({ unit, port }) => serving.includes(unit) && !isEphemeral(port),
    ),
  };
}

/** The units that a boot reaches from `first`. */
export function reachableUnits(
  first: string,
  dependencies: ReadonlyMap<string, readonly string[]>,
): ReadonlySet<string> {
  const reached = new Set([first]);
  for (const unit of reached) for (const next of dependencies.get(unit) ?? []) reached.add(next);
  return reached;
}
