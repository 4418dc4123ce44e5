/** The installation refuses such a guard (packaging/scripts/check-guard), but a tarball is unpacked before that. */
import { runProgramSync } from "../platform/exec-file.ts";
import { programOf, programPathOf } from "../platform/proc/process-table.ts";

/** Every package up to release 0.5.0 has this Node, and no later one does. */
const UNSUPPORTED_NODE = "v24.21.0";
const VERSION_MS_MAX = 5_000;

/** `root` is the installation, whose `bin/node` was the program of a guard before 0.7.0. */
export function isUnsupportedGuard(
  processId: number,
  root: string,
  unsupportedNode = UNSUPPORTED_NODE,
): boolean {
  if (!programOf(processId).startsWith(`${root}/bin/node`)) return false;
  const { stdout } = runProgramSync(programPathOf(processId), ["--version"], {
    timeout: VERSION_MS_MAX,
  });
  return stdout?.trim() === unsupportedNode;
}
