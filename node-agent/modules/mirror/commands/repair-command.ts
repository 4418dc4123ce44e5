import type { NodeCommand } from "#model/contract/agent/commands.ts";
import { type Outcome, refused } from "../../../platform/reports/outcome.ts";
import { sentence } from "../../../platform/reports/sentence.ts";
import type { RepairJob } from "../../../storage/repair/run-repair.ts";
import { STEP_MS_MAX } from "../../lifecycle/hosted-module.ts";
import type { CopyComparisons } from "../data/copy-comparisons.ts";
import type { CommandTarget } from "./run-command.ts";

export type RepairParts = Pick<RepairJob, "stateDirectory" | "directories"> & {
  readonly mirror: Pick<CommandTarget, "module" | "until">;
  readonly nodes: readonly string[];
  readonly comparisons: CopyComparisons;
  readonly run: ((job: RepairJob) => Promise<Outcome>) | undefined;
  isAttached(): boolean;
};

export async function repairFiles(command: NodeCommand, parts: RepairParts): Promise<Outcome> {
  const { moduleId, operationId, dataFrom = "", paths } = command;
  const { mirror, nodes, run, stateDirectory, directories } = parts;
  if (run === undefined) return refused("this node cannot repair files");
  if (paths === undefined || !nodes.includes(dataFrom)) {
    return refused(`a repair needs paths, and --from ${nodes.join(" or ")}`);
  }
  if (!mirror.module.data.isServing)
    return refused("this node is not the primary: run the repair there");
  if (!parts.isAttached())
    return refused("no secondary is in sync: start it, and wait for its resync");
  const from = dataFrom === mirror.module.durable.nodeId ? "primary" : "secondary";
  const outcome = await parts.comparisons.duringRepair(operationId, (compare) =>
    run({
      moduleId,
      stateDirectory,
      directories,
      paths,
      from,
      compare,
      resync: () => resync(parts),
    }),
  );
  return { ...outcome, text: sentence(outcome.text) };
}

async function resync({ mirror, isAttached }: RepairParts): Promise<boolean> {
  const { data } = mirror.module;
  const { engine } = data;
  data.detachPeer("a repair needs a resync");
  await mirror.until(() => isAttached() || data.engine !== engine, STEP_MS_MAX);
  return isAttached() && data.engine === engine;
}
