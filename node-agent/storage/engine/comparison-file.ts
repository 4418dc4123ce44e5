/** Stores the result of the last verification (*comparison*) in the module's state directory. */
import { LastComparison } from "#model/contract/status/comparison.ts";
import { readRecord, writeRecord } from "../../platform/atomic-file.ts";
import { comparisonPath } from "../change-log/incomplete-marker.ts";

/** Null if there was none or the file is damaged. The verification is then repeated. */
export function readComparison(stateDirectory: string): LastComparison | null {
  const record = readRecord(comparisonPath(stateDirectory));
  if (record.kind !== "read") return null;
  const parsed = LastComparison.safeParse(record.value);
  return parsed.success ? parsed.data : null;
}

/**
 * Whether the verification found a differing file that it could not save (`unkept`) and that is not
 * repaired (`isMended`). This copy may then hold the file's only good version.
 */
export function hasUnkeptDifferences(stateDirectory: string): boolean {
  const last = readComparison(stateDirectory);
  if (last?.outcome !== "different" || last.isMended) return false;
  return last.result?.unkept !== 0 || last.result.isPartial === true;
}

export function writeComparison(stateDirectory: string, last: LastComparison): void {
  writeRecord(comparisonPath(stateDirectory), last);
}
