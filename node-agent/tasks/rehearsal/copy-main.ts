/**
 * The main process of a rehearsal's unit. It serves the copy's files, boots the copy, and starts the
 * runner in it. All mounts belong to the copy's namespace and its pages are in a file without a name,
 * so nothing outlasts the unit.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { constants, mkdirSync, openSync, readFileSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import { deserialize } from "node:v8";
import { isMachine } from "#model/machine/machine-status.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { bytesText } from "#model/shared/quantity-text.ts";
import { runtimeCommand } from "../../modules/machine/machine-paths.ts";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import { replaceFile } from "../../platform/files/replace-file.ts";
import { ownCgroupDirectory, readCgroupFiles } from "../../platform/proc/cgroups.ts";
import { readMounts } from "../../platform/proc/mounts.ts";
import { hasProcess } from "../../platform/proc/process-table.ts";
import { PageStore } from "../../storage/scratch/scratch-content.ts";
import { ScratchServer } from "../../storage/scratch/scratch-server.ts";
import { ScratchTree } from "../../storage/scratch/scratch-tree.ts";
import { bootCommand, enterCommand } from "./boot-copy.ts";
import { layoutOf, nodeAddresses } from "./copy-layout.ts";
import {
  type CopyStatus,
  PLAN_FILE,
  type RehearsalPlan,
  STATUS_FILE,
  Verdict,
} from "./rehearsal-plan.ts";

const RUNNER = join(import.meta.dirname, "../../cli/rehearsal-main.ts");
const SLICE_MS = 20;
const ERROR_LENGTH_MAX = 300;

const planBytes = readFileSync(PLAN_FILE);
const plan: RehearsalPlan = deserialize(planBytes);
let server: ScratchServer | null = null;

/** Rejects with the child's error output if it exits first. */
function firstLine(child: ChildProcess): Promise<string> {
  let errors = "";
  child.stderr?.on("data", (chunk) => {
    errors = (errors + chunk).slice(-ERROR_LENGTH_MAX);
  });
  return new Promise((resolve, reject) => {
    if (child.stdout !== null) createInterface(child.stdout).once("line", resolve);
    child.on("error", reject);
    child.on("close", (code, signal) =>
      reject(new Error(errors.trim().replaceAll("\n", " ") || `it ended with ${code ?? signal}`)),
    );
  });
}

function openStore(): PageStore {
  const path = join(plan.directories.state, "rehearsal-pages");
  const fd = openSync(path, "w+", 0o600);
  unlinkSync(path);
  return new PageStore(fd, plan.diskBytesMax);
}

async function rehearse(): Promise<CopyStatus> {
  const unit = ownCgroupDirectory(readCgroupFiles());
  if (unit === null) throw new Error("the node has no cgroup v2 hierarchy");
  const cgroup = join(unit, "copy");
  mkdirSync(cgroup);
  const store = openStore();
  const { grafts, mountPoints } = layoutOf(plan, readMounts());
  const device = openSync("/dev/fuse", constants.O_RDWR | constants.O_NONBLOCK);
  server = new ScratchServer(device, new ScratchTree("", grafts, store));
  const boot = bootCommand({ ...plan, cgroup, mountPoints, addresses: nodeAddresses() });
  const initId = await firstLine(spawn("env", boot, { stdio: ["ignore", "pipe", "pipe", device] }));
  const enterCopy = enterCommand(cgroup, Number(initId));
  const runner = spawn("env", [...enterCopy, process.execPath, RUNNER]);
  runner.stdin.on("error", () => undefined).end(planBytes);
  const verdict = Verdict.parse(parseJson(await firstLine(runner)));
  // A machine that did not start is examined from outside.
  const entersMachine = isMachine(plan.config) && verdict.state === "done";
  const enter = entersMachine
    ? [...enterCopy, ...runtimeCommand(plan.moduleId, "enter")]
    : enterCopy;
  const isOutOfMemory = /^oom_kill [1-9]/mu.test(readOrEmpty(join(unit, "memory.events")));
  if (verdict.state === "done")
    return { ...verdict, enter, text: `${verdict.text}, and wrote ${bytesText(store.peakBytes)}` };
  if (!store.hasRunOut && !isOutOfMemory) return { ...verdict, enter };
  const text = `the application needs more than half of the free ${isOutOfMemory ? "memory" : "disk space"}`;
  return { state: "skipped", text, enter };
}

rehearse()
  .catch(
    (error): CopyStatus => ({ state: "skipped", text: `the copy failed: ${describeError(error)}` }),
  )
  .then((status) => replaceFile(STATUS_FILE, JSON.stringify(status), {}))
  .catch(() => process.exit(1));

// The agent stops the unit. If the agent is gone, nothing would end the copy at a failover.
while (hasProcess(plan.agentId)) {
  const isMounted = (server as ScratchServer | null)?.serveFor(SLICE_MS) === true;
  await (isMounted ? setImmediate() : sleep(SLICE_MS / 4));
}
process.exit(0);
