/**
 * Searches for a mount's users in a worker thread. Reading /proc/PID/maps takes that process's
 * mmap_lock, which a process that hangs in the fenced mount may hold forever. Only this thread then
 * hangs, and not the agent. Each user is posted as soon as it is found.
 */
import { parentPort, workerData } from "node:worker_threads";
import { findMountUsers, type MountScope } from "./mount-users.ts";

const { mountPoints, scope }: { mountPoints: readonly string[]; scope: MountScope } = workerData;
findMountUsers(mountPoints, (user) => parentPort?.postMessage(user), scope);
parentPort?.postMessage("done");
