/** Reports an unwritable state disk, and notices its recovery. */
import { rm, statfs, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { ProblemList } from "../platform/reports/problem-list.ts";
import { sleep } from "../platform/sleep.ts";
import { restoreStateFiles } from "../storage/state/state-file.ts";

const CODE = "stateDiskUnwritable";
const POLL_MS = 2_000;
/** Enough for a new change log. The probe is deleted unflushed, so its data never reaches the disk. */
const PROBE_BYTES = 256 * 1024;

type StateDiskWatchOptions = {
  readonly stateDirectory: string;
  readonly problems: ProblemList;
  readonly signal: AbortSignal;
  log(text: string): void;
  onRecovered(): void;
};

export async function watchStateDisk(options: StateDiskWatchOptions): Promise<void> {
  const { stateDirectory, problems, signal, log, onRecovered } = options;
  const content = Buffer.alloc(PROBE_BYTES);
  let hasFailed = false;
  while (!signal.aborted) {
    const problem = await probe(stateDirectory, content);
    if (problem === null) restoreStateFiles();
    else if (problems.set(problem)) log(`C agent ${problem.text}`);
    if (problem === null && hasFailed) {
      problems.clear(CODE);
      log("S agent the state disk is writable again");
      onRecovered();
    }
    hasFailed = problem !== null;
    await sleep(POLL_MS, signal);
  }
}

async function probe(directory: string, content: Buffer): Promise<NodeProblem | null> {
  const path = join(directory, "write-probe");
  try {
    await writeFile(path, content, { flag: "a", mode: 0o600 });
    return null;
  } catch (error) {
    const condition = await conditionOf(directory, describeError(error));
    if (condition === null) return null;
    const text = `the state disk (${directory}) ${condition.text}`;
    const remedy = `${condition.remedy}; until then logs are lost, and resyncs and application starts may fail`;
    return { code: CODE, impact: "failover", text, remedy };
  } finally {
    await rm(path, { force: true }).catch(() => undefined);
  }
}

/** Null if the disk is not the cause, as when the process has no free descriptor. */
async function conditionOf(
  directory: string,
  error: string,
): Promise<{ text: string; remedy: string } | null> {
  if (error.includes("EROFS")) return { text: "is read-only", remedy: "repair or remount it" };
  if (/EMFILE|ENFILE|ENOMEM/.test(error)) return null;
  if (!/ENOSPC|EDQUOT/.test(error))
    return { text: `is not writable: ${error}`, remedy: "repair it" };
  const disk = await statfs(directory).catch(() => null);
  return disk !== null &&
    disk.files > 0 &&
    disk.ffree === 0 &&
    disk.bavail * disk.bsize > PROBE_BYTES
    ? { text: "is out of inodes", remedy: "delete files on it" }
    : { text: "is full", remedy: "free space on it" };
}
