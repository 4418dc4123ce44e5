/** Records what runs on the node before the cut-over, and reads the same from the machine. */
import { join } from "node:path";
import type { RunningSystem } from "#model/contract/protect/machine.ts";
import {
  type Container,
  type MachineState,
  unitsToExpect,
  type Workload,
} from "#model/machine/adoption/compare-machine.ts";
import type { Division } from "#model/machine/adoption/divide-units.ts";
import { leftBehind } from "#model/machine/adoption/left-behind.ts";
import { listText } from "#model/protect/findings.ts";
import { rootCommand } from "../../../modules/machine/enter-machine.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { parseUnitSettings } from "../../../platform/systemd/unit-properties.ts";
import { parseSockets } from "../../system/listeners.ts";
import { linesOf, query } from "../../system/tools.ts";
import { listProcesses } from "./running-system.ts";

const SCRIPT = join(import.meta.dirname, "inspect-workload.sh");

const parseContainers = (text: string): (Container & { id: string })[] =>
  linesOf(text).map((line) => {
    const [id = "", name = "", image = ""] = line.split(" ");
    return { id, name, image };
  });

/** Rejects if an application would stay behind, such as one that has started since the plan. */
export async function recordWorkload(
  system: RunningSystem,
  division: Division,
  kept: readonly string[],
): Promise<Workload> {
  const left = leftBehind(system, division, kept);
  if (left.length > 0) throw new Error(`the machine would not start ${listText(left)}`);
  const busy = new Set((await listProcesses()).map(({ unit }) => unit));
  const expected = unitsToExpect(division, busy);
  const moving = division.moving.filter(({ isRunning }) => isRunning).map(({ unit }) => unit);
  const containersOf = async (engine: string) =>
    parseContainers(await query("sh", [SCRIPT, "containers", engine]));
  const docker = moving.includes("docker.service") ? await containersOf("docker") : [];
  const hasPodman = moving.some((unit) => unit.startsWith("libpod-"));
  const podman = (hasPodman ? await containersOf("podman") : []).filter(({ id }) =>
    moving.includes(`libpod-${id}.scope`),
  );
  const unstartable = linesOf(await query("sh", [SCRIPT, "unstartable", ...expected.startable]));
  return {
    ...expected,
    startable: expected.startable.filter((unit) => !unstartable.includes(unit)),
    containers: [...docker, ...podman].map(({ name, image }) => ({ name, image })),
  };
}

export async function readMachine(
  moduleId: string,
  running: readonly string[],
  { active = [], startable = [], containers = [] }: Partial<Workload> = {},
): Promise<MachineState> {
  const [program = "", ...args] = rootCommand(moduleId, ["sh", "-c", readOrEmpty(SCRIPT), "sh"]);
  const inspect = (...words: readonly string[]): Promise<string> =>
    query(program, [...args, ...words]);
  const output = await inspect("state", "default.target", ...new Set([...running, ...startable]));
  const [listing = "", ...blocks] = `\n${output}`.split("\n\n");
  const portsOf = (wanted: string): number[] =>
    parseSockets(listing).flatMap(({ protocol, port }) => (protocol === wanted ? port : []));
  const units = blocks.map(parseUnitSettings).map((settings) => {
    const [unit = "", state = "", subState = ""] = ["Id", "ActiveState", "SubState"].flatMap(
      settings,
    );
    return { unit, state, subState };
  });
  const inactive = units
    .filter(({ unit, state }) => state === "inactive" && [...active, ...startable].includes(unit))
    .map(({ unit }) => unit);
  return {
    ports: portsOf("tcp"),
    udpPorts: portsOf("udp"),
    units,
    unstartable: inactive.length === 0 ? [] : linesOf(await inspect("unstartable", ...inactive)),
    containers:
      containers.length === 0
        ? []
        : parseContainers(await inspect("containers", "docker", "podman")),
  };
}
