/**
 * Unmounts gracefully. Unmounting writes mapped pages back, which waits for the data thread and
 * possibly for the peer, so neither the data thread nor the main thread can do it.
 */
import { parentPort, workerData } from "node:worker_threads";
import { type OwnMount, unmountOwn } from "../fuse/unmount.ts";

const mounts: readonly OwnMount[] = workerData;
for (const mount of mounts) unmountOwn(mount, "detach");
parentPort?.postMessage("done");
