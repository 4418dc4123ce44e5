import { existsSync, globSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { err, ok, type Result } from "#model/shared/result.ts";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import { readProcess } from "../../platform/proc/process-table.ts";
import type { Containment, ContainmentOutcome } from "./containment.ts";
import { killCgroup } from "./kill-cgroup.ts";

const POLL_MS = 5;
const ROOT = "mirrorfarm";

/**
 * Creates or adopts the cgroup of a module. `instance` separates agents that share a kernel. An
 * existing cgroup keeps its processes, so that a restarted agent finds its running application.
 */
export function openCgroup(
  base: string,
  instance: string,
  moduleId: string,
): Result<Containment, string> {
  const levels = [ROOT, instance, moduleId];
  const path = `${base}/${levels.join("/")}`;
  try {
    makeDirectories(base, levels);
    // Tests the write permission now, and not at the first fence.
    writeFileSync(`${path}/cgroup.freeze`, readFileSync(`${path}/cgroup.freeze`, "utf8").trim());
  } catch (cause) {
    return err(`cannot create cgroup ${path}: ${cause instanceof Error ? cause.message : cause}`);
  }
  return ok(new Cgroup(path));
}

/** Kills what is left in the cgroups of an agent that has ended, and removes them. */
export async function removeCgroups(
  base: string,
  instance: string,
  waitMsMax: number,
): Promise<void> {
  for (const path of globSync("*/", { cwd: `${base}/${ROOT}/${instance}` })) {
    const cgroup = new Cgroup(`${base}/${ROOT}/${instance}/${path}`);
    await cgroup.kill(waitMsMax);
    cgroup.remove();
  }
}

/** Freezes an existing cgroup, such as a unit's. False if it is not frozen in time. */
export async function freezeCgroup(path: string, waitMsMax: number): Promise<boolean> {
  return (await new Cgroup(path).freeze(waitMsMax)).isComplete;
}

const ATTEMPTS_MAX = 5;

/**
 * Creates one level at a time, because Node's recursive mkdir loops forever if the kernel returns
 * ENOENT although the parent exists, as in /proc. Retries from the top, because another agent on
 * this kernel may remove a shared parent while it is empty.
 */
function makeDirectories(base: string, levels: readonly string[]): void {
  for (let attempt = 1; ; attempt += 1) {
    try {
      for (const depth of levels.keys()) {
        makeDirectory(`${base}/${levels.slice(0, depth + 1).join("/")}`);
      }
      return;
    } catch (cause) {
      if (attempt === ATTEMPTS_MAX) throw cause;
    }
  }
}

function makeDirectory(path: string): void {
  if (!existsSync(path)) mkdirSync(path);
}

class Cgroup implements Containment {
  readonly kind = "cgroup";
  readonly warnings = [];
  readonly environment = {};
  readonly cgroupPath: string;

  constructor(path: string) {
    this.cgroupPath = path;
  }

  wrap(command: readonly string[]): readonly string[] {
    // The shell joins the cgroup and then executes the command under the same process id. `&&` keeps
    // the command from running if the cgroup is gone. The application must not inherit the agent's
    // protection from the OOM killer (proc(5), oom_score_adj).
    const join =
      'echo $$ > "$0/cgroup.procs" && { echo 0 > /proc/self/oom_score_adj || :; } 2>/dev/null && exec "$@"';
    return ["/bin/sh", "-c", join, this.cgroupPath, ...command];
  }

  processIds(): readonly number[] {
    const text = this.#read("cgroup.procs");
    // 0 stands for a process of another pid namespace. Signalling 0 would hit the agent's own group.
    return text
      .split("\n")
      .map(Number)
      .filter((id) => id > 0);
  }

  isEmpty(): boolean {
    // `populated` also counts descendants and zombies not yet reaped (cgroups(7)).
    return !this.#read("cgroup.events").includes("populated 1");
  }

  async freeze(waitMsMax: number): Promise<ContainmentOutcome> {
    this.#write("cgroup.freeze", "1");
    const isComplete = await this.#until(waitMsMax, () => this.#isFrozen());
    return { isComplete, stuckProcessIds: isComplete ? [] : this.#uninterruptible() };
  }

  thaw(): void {
    this.#write("cgroup.freeze", "0");
  }

  async kill(waitMsMax: number): Promise<ContainmentOutcome> {
    killCgroup(this.cgroupPath);
    const isComplete = await this.#until(waitMsMax, () => {
      if (this.isEmpty()) return true;
      killCgroup(this.cgroupPath);
      return false;
    });
    // Left frozen, an empty cgroup would freeze the next start of the application.
    this.thaw();
    return { isComplete, stuckProcessIds: isComplete ? [] : this.processIds() };
  }

  remove(): void {
    try {
      // Removes the cgroups of the module, the node and Mirrorfarm, as far as they are empty.
      for (const levels of [0, 1, 2]) rmdirSync(resolve(this.cgroupPath, "../".repeat(levels)));
    } catch {
      // The cgroup is still in use, or already gone.
    }
  }

  #isFrozen(): boolean {
    return this.isEmpty() || this.#read("cgroup.events").includes("frozen 1");
  }

  #uninterruptible(): readonly number[] {
    return this.processIds().filter((id) => readProcess(id)?.state === "D");
  }

  async #until(waitMsMax: number, isDone: () => boolean): Promise<boolean> {
    for (let waitedMs = 0; waitedMs < waitMsMax; waitedMs += POLL_MS) {
      if (isDone()) return true;
      await sleep(POLL_MS);
    }
    return isDone();
  }

  #read(file: string): string {
    return readOrEmpty(`${this.cgroupPath}/${file}`);
  }

  #write(file: string, value: string): boolean {
    try {
      writeFileSync(`${this.cgroupPath}/${file}`, value);
      return true;
    } catch {
      return false;
    }
  }
}
