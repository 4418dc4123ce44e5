/** Starts delta-main.ts, and follows its progress. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { helperPrefix } from "../../platform/helper-priority.ts";
import type { DeltaResult, DeltaTask, OnBytes } from "./delta-tasks.ts";
import { RestoreError, type RestoreObstacle } from "./restore-error.ts";

const TASK_MS_MAX = 48 * 3_600_000;

export type RunTask = (task: DeltaTask, onBytes: OnBytes) => Promise<DeltaResult>;
type Line = {
  bytes?: number;
  totalBytes?: number;
  result?: DeltaResult;
  error?: string;
  obstacle?: RestoreObstacle;
};

const isServiceDown = (task: DeltaTask): boolean =>
  ["replace", "revert", "reset", "delete"].includes(task.kind) ||
  (task.kind === "survey" && task.holdings !== undefined);

export const runInChild: RunTask = async (task, onBytes) => {
  const program = fileURLToPath(new URL("./delta-main.ts", import.meta.url));
  const command = [...helperPrefix(isServiceDown(task)), process.execPath];
  const child = spawn("nice", [...command, "--max-semi-space-size=2", program], {
    stdio: ["pipe", "pipe", "inherit"],
    timeout: TASK_MS_MAX,
  });
  child.stdin.on("error", () => undefined).end(JSON.stringify(task));
  let last: Line = {};
  createInterface(child.stdout).on("line", (line) => {
    last = JSON.parse(line);
    if (last.bytes !== undefined) onBytes(last.bytes, last.totalBytes);
  });
  const [code, signal] = await once(child, "close");
  if (last.result !== undefined) return last.result;
  const { obstacle, error = `the restore's process ended with ${signal ?? code}` } = last;
  throw obstacle === undefined ? new Error(error) : new RestoreError(obstacle, error);
};
