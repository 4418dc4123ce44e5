/** Names the processes that could write to a directory. The search reads all of /proc. */
import { parentPort, workerData } from "node:worker_threads";
import { readProcess } from "../../platform/proc/process-table.ts";
import { findHolders } from "../fuse/bypass.ts";
import { withDirectory } from "../tree/with-directory.ts";

const names = withDirectory(workerData, findHolders)
  .slice(0, 3)
  .map(({ processId }) => `process ${processId} (${readProcess(processId)?.command ?? "exited"})`);
parentPort?.postMessage(names.join(", "));
