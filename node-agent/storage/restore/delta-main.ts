/** Runs one task of a restore in a child process, so that a hung disk cannot block the agent's exit. */
import { readFileSync, writeFileSync } from "node:fs";
import { describeFailure } from "../tree/tree.ts";
import { runDeltaTask } from "./delta-tasks.ts";
import { obstacleOf } from "./restore-error.ts";

const PROGRESS_MS = 500;

const print = (value: unknown): void => writeFileSync(1, `${JSON.stringify(value)}\n`);

let reportedMs = 0;
try {
  const result = await runDeltaTask(JSON.parse(readFileSync(0, "utf8")), (bytes, totalBytes) => {
    if (performance.now() - reportedMs < PROGRESS_MS) return;
    reportedMs = performance.now();
    print({ bytes, totalBytes });
  });
  print({ result });
} catch (error) {
  print({ error: describeFailure(error), obstacle: obstacleOf(error) });
}
