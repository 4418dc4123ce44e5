/** How an uninstalled machine runs without Mirrorfarm. */
import * as z from "zod/mini";
import { Count, ModuleName, NodeName } from "../../contract/common.ts";
import type { EventRecord } from "../../contract/status/events.ts";
import type { ModuleView, NodeView } from "../../contract/status/snapshot.ts";
import { shellWord } from "../../shared/shell-word.ts";
import { standaloneOf } from "./standalone-unit.ts";

/** A node's events can follow the report that no longer lists the module. */
export const UNIT_EVENT_MS_MAX = 5_000;

export const UninstalledMachine = z.object({
  moduleId: ModuleName,
  primary: NodeName,
  image: z.string(),
  /** The last event before the uninstall. Null if no unit is expected. */
  lastSeq: z.nullable(Count),
  /** A node refuses the module while the unit of an earlier uninstall is enabled there. */
  wasInstalled: z.boolean(),
  /** The module's stated values, which the uninstall deletes. Null if they could not be read. */
  values: z.nullable(z.record(z.string(), z.string())),
});
export type UninstalledMachine = z.infer<typeof UninstalledMachine>;

export interface WayOut {
  readonly text: string;
  /** The unit's location. */
  readonly unit?: string;
  /** To run on the node. A single command has no label. */
  readonly commands: readonly { readonly label?: string; readonly line: string }[];
  /** The command that protects the machine again, once the unit is stopped and disabled. */
  readonly again?: string | undefined;
  readonly warnings?: readonly string[];
  /** A late event may still report a unit. */
  readonly isProvisional?: boolean;
}

/** `view` is from before the uninstall. Null unless it is of a machine that has had a primary. */
export function uninstalledMachine(
  { id, nodes, witness }: ModuleView,
  lastSeq: number | null,
  values: UninstalledMachine["values"] = null,
): UninstalledMachine | null {
  const image = nodes.find(({ report }) => report?.machine)?.report?.machine?.image;
  const primary = witness?.primary;
  if (image === undefined || primary == null) return null;
  const wasInstalled = nodes.some(({ nodeId, report }) => nodeId === primary && report);
  return { moduleId: id, primary, image, lastSeq, wasInstalled, values };
}

/** Selects the events that `wayOut` needs. */
export const removalEventsQuery = ({ moduleId, lastSeq }: UninstalledMachine) =>
  lastSeq === null ? null : { after: lastSeq, module: moduleId, kind: "configurationRemoved" };

function byHand(image: string, introduction = ""): WayOut {
  const line = `mount -o loop ${shellWord(image)} /mnt && (SYSTEMD_NSPAWN_TMPFS_TMP=0 systemd-nspawn -bD /mnt --timezone=off --resolv-conf=copy-host; umount /mnt)`;
  const text = `${introduction}To boot the machine without Mirrorfarm, on the node's own network, run there:`;
  return { text, commands: [{ line }] };
}

/** `source` and `size` only describe a new disk. */
function protectAgain({ moduleId, primary, values }: UninstalledMachine): string | undefined {
  if (values === null) return undefined;
  const options = Object.entries(values)
    .filter(([name]) => !["source", "size"].includes(name))
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, value]) => ` --set ${shellWord(`${name}=${value}`)}`);
  return `mirrorfarm module create ${moduleId} --template machine${options.join("")} --data-from ${primary}`;
}

function byUnit(machine: UninstalledMachine, text: string): WayOut {
  const { moduleId } = machine;
  const { unit, unitPath, folder } = standaloneOf(moduleId);
  return {
    text,
    unit: `${unitPath}, with its files in ${folder}`,
    commands: [
      { label: "start now", line: `systemctl start ${unit}` },
      { label: "disable", line: `systemctl disable --now ${unit}` },
    ],
    again: protectAgain(machine),
  };
}

export const AGAIN_TEXT =
  "Keep this command, which protects it again once the unit is stopped and disabled:";

/** Only the node knows whether it has left a unit, and reports that in an event. */
export function wayOut(
  machine: UninstalledMachine,
  nodes: readonly Pick<NodeView, "id" | "modules">[],
  events: readonly Pick<EventRecord, "nodeId" | "severity" | "text" | "data">[],
): WayOut {
  const { moduleId, primary, image, lastSeq, wasInstalled } = machine;
  if (!wasInstalled) {
    const text = `${primary} had not installed ${moduleId}, so its disk and any unit of an earlier uninstall are unchanged.`;
    return { text, commands: [] };
  }
  if (lastSeq === null) return byHand(image);
  const { nodeId, data } = events.find((event) => event.data?.["unit"] !== undefined) ?? {};
  if (nodes.some(({ id, modules }) => id === primary && modules?.includes(moduleId)))
    return byUnit(
      machine,
      `Once ${primary} has uninstalled ${moduleId}, it enables a unit that starts the machine at each boot. Keep Mirrorfarm there until then.`,
    );
  if (data?.["isKept"] === true)
    return byUnit(machine, `${nodeId} keeps the unit of the earlier uninstall, unchanged.`);
  if (nodeId !== undefined)
    return byUnit(
      machine,
      `The machine is stopped. From now on, ${nodeId} starts it at each boot, without Mirrorfarm.`,
    );
  const warnings = events.filter(({ severity }) => severity === "E").map(({ text }) => text);
  return { ...byHand(image, `${primary} has left no unit. `), warnings, isProvisional: true };
}
