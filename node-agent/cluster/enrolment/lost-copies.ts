/** Part of the CLI, which must not import QuorumStore and the native library that it loads. */
import { join } from "node:path";
import type { Predecessor } from "#model/contract/access/enrolment.ts";
import { clonedDurableState, freshDurableState } from "#model/quorum/durable-state.ts";
import type { NodeId } from "#model/shared/ids.ts";
import { readRecord, writeRecord } from "../../platform/atomic-file.ts";
import {
  handoverFolder,
  isPrivateFolder,
  removeHandover,
  restoreHandover,
} from "../../storage/change-log/handover.ts";
import {
  fullWantedMarker,
  inheritedStartMarker,
} from "../../storage/change-log/incomplete-marker.ts";
import { inheritDirectories } from "../../storage/directories/records.ts";
import { isDurableState } from "../identity/is-durable-state.ts";

/**
 * Marks the copies of a replaced machine as lost. Otherwise an empty disk would look like a first
 * start, and the node could become primary without data. A module that has a valid quorum file on
 * this disk is left unchanged.
 */
export function markCopiesLost(
  stateDirectory: string,
  nodeId: NodeId,
  { modules, startedFarms = [] }: Predecessor,
  dataDisk?: string,
): void {
  for (const id of startedFarms) inheritedStartMarker(join(stateDirectory, "modules", id)).set();
  for (const { id, isWanted, lastServed } of modules) {
    const folder = join(stateDirectory, "modules", id);
    const path = join(folder, "quorum.json");
    const found = readRecord(path);
    if (found.kind === "read" && isDurableState(found.value, id, nodeId)) continue;
    const handover = handoverFolder(id, dataDisk);
    const handed =
      !lastServed && isPrivateFolder(handover) && readRecord(join(handover, "quorum.json"));
    if (handed && handed.kind === "read" && isDurableState(handed.value, id, nodeId)) {
      restoreHandover(handover, folder);
      writeRecord(path, { ...clonedDurableState(handed.value), isStartWanted: isWanted });
      removeHandover(handover);
      continue;
    }
    fullWantedMarker(folder).set();
    // The boot ID is empty, because the previous machine may have granted a lease a moment ago.
    const durable = { ...freshDurableState(id, nodeId, "", true), isStartWanted: isWanted };
    // The records come first: without them, any directory would pass the check.
    if (lastServed !== undefined && inheritDirectories(folder, lastServed.identities)) {
      const { epoch, historyId } = lastServed;
      writeRecord(path, { ...durable, inherited: { epoch, historyId } });
    } else writeRecord(path, durable);
  }
}
