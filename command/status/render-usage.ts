import type { NodeUsage } from "#model/contract/status/usage.ts";
import {
  cpuText,
  diskName,
  inodesText,
  memoryText,
  shortageText,
  spaceText,
} from "#model/usage/usage-text.ts";
import { plain, table, toned } from "../shared/terminal.ts";

const HEADER = ["NODE", "CPU", "FREE MEMORY", "DISK", "FREE SPACE", "FREE INODES", ""];

type Node = { readonly id: string; readonly usage?: NodeUsage | undefined };

function rowsOf({ id, usage }: Node): string[][] {
  const machine = [id, cpuText(usage), memoryText(usage)];
  if (usage === undefined) return [[...machine, "unknown", "", "", ""]];
  return usage.disks.map((disk, index) => [
    ...(index === 0 ? machine : [id, "", ""]),
    plain(diskName(disk)),
    disk.space === null ? "unknown" : spaceText(disk.space),
    disk.space === null ? "unknown" : inodesText(disk.space),
    shortageText(disk) && toned("warning", shortageText(disk)),
  ]);
}

/** One row for each disk of each node. */
export const usageTable = (nodes: readonly Node[]): string => table(HEADER, nodes.flatMap(rowsOf));
