/** The path watch of one mirror on this node. It outlives the module's versions and roles. */
import { realpath, rm } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod/mini";
import { type NodeProblem, NodeProblems } from "#model/contract/status/problems.ts";
import { classifyPath } from "#model/protect/classify-path.ts";
import { isServing } from "#model/states/lifecycle.ts";
import { pathProblems, type UsedFile } from "#model/units/paths/path-problems.ts";
import { watchSettingsOf } from "#model/units/paths/watch-settings.ts";
import { classifyAccess, pathInContainer } from "#model/units/paths/watched-paths.ts";
import type { HostedMirror } from "../../../modules/mirror/hosted-mirror.ts";
import { readRecord, writeRecordAsync } from "../../../platform/atomic-file.ts";
import { cgroupOf } from "../../../platform/proc/cgroups.ts";
import { pathThrough, readLink } from "../../../platform/proc/links.ts";
import type { Mount } from "../../../platform/proc/mounts.ts";
import { reportedProblems } from "../../../platform/reports/problem-list.ts";
import { isOnOwnDisk, mountOf } from "../../system/host-paths.ts";
import { openFilesOf } from "../inspection/open-files.ts";
import { type Layer, layerOf, writtenFilesIn } from "./container-layer.ts";
import { ModuleProcesses } from "./module-processes.ts";
import { nameOf, type ProcessHistory } from "./process-history.ts";
import { UsedFiles, UsedFilesRecord } from "./used-files.ts";

/** How long after its start scripts an application may still read its configuration. */
const START_MS = 15_000;

const Stored = z.object({ files: UsedFilesRecord, problems: NodeProblems });

/** What all modules of the node share during one check. */
export type NodeFacts = {
  readonly nodeId: string;
  readonly nodeAddresses: readonly string[];
  readonly mounts: readonly Mount[];
  /** By any module. */
  readonly replicated: readonly string[];
  /** Why the node receives no file events. */
  readonly failure: string | null;
};

/** Access to a FUSE or network mount could block, and its files are not this node's own. */
const isLocal = (path: string, mounts: readonly Mount[]): boolean =>
  classifyPath(path, mountOf(mounts, path)?.type).reason === undefined;

export class ModuleWatch {
  readonly processes = new ModuleProcesses(() => ({
    units: this.mirror.module.service.units,
    containment: this.mirror.watched.containment,
  }));
  readonly files: UsedFiles;
  mirror: HostedMirror;
  problems: readonly NodeProblem[];
  readonly #path: string;
  #saved: string;
  #start: { untilMs: number; isComplete: boolean; readonly isObserved: boolean } | null = null;
  #round: AsyncGenerator<void> | null = null;
  #mounts: readonly Mount[] = [];

  constructor(mirror: HostedMirror) {
    this.mirror = mirror;
    this.#path = join(mirror.watched.folder, "used-files.json");
    const stored = readRecord(this.#path);
    const record = stored.kind === "read" ? Stored.safeParse(stored.value).data : null;
    this.files = new UsedFiles(record?.files ?? null);
    this.problems = record?.problems ?? [];
    this.#saved = JSON.stringify({ files: this.files.record, problems: this.problems });
  }

  get isServing(): boolean {
    const { state, target } = this.mirror.module.service.view;
    return isServing(state) || isServing(target);
  }

  get runsScripts(): boolean {
    return this.mirror.module.service.view.runsScripts;
  }

  get isStarting(): boolean {
    return this.#start !== null;
  }

  /** `hasMissedReads`: since the previous call. */
  followStart(nowMs: number, hasMissedReads: boolean): void {
    const { state, target, runsScripts } = this.mirror.module.service.view;
    if (!isServing(target)) this.#start = null;
    else if (runsScripts || !isServing(state)) {
      if (this.#start === null) {
        // A script may also run for a change between PRIM and ALONE, which restarts nothing.
        this.#start = { untilMs: 0, isComplete: true, isObserved: !isServing(state) };
        this.files.beginRun();
        this.processes.invalidate();
      }
      this.#start.untilMs = nowMs + START_MS;
    }
    if (this.#start === null) return;
    if (hasMissedReads) this.#start.isComplete = false;
    if (nowMs < this.#start.untilMs) return;
    if (this.#start.isComplete && this.#start.isObserved) this.files.forgetUnread();
    this.#start = null;
  }

  /** The scan of a layer leaves out the files of a container's start, which an event cannot. */
  add(file: UsedFile, isWrite: boolean, nowMs: number): void {
    if (pathInContainer(file.path) === null) this.files.add(file, isWrite, nowMs);
  }

  /** Examines the next process or the next file of a container. Returns false at the end of a round. */
  async scanNext(history: ProcessHistory): Promise<boolean> {
    if (!this.isServing || this.runsScripts) return false;
    this.#round ??= this.#scan(history);
    if ((await this.#round.next()).done) this.#round = null;
    return this.#round !== null;
  }

  async *#scan(history: ProcessHistory): AsyncGenerator<void> {
    const layers = new Map<string, { readonly layer: Layer; readonly by: string }>();
    for (const [index, id] of this.processes.processIds().entries()) {
      // A busy agent allows one step for each check, which must make progress.
      if (index > 0) yield;
      // The process may have exited since the round began, and another may have its id.
      const cgroup = cgroupOf(id);
      const part = this.processes.partOf(cgroup, false);
      if (part === null) continue;
      if (part === "scripts" && !(await this.processes.isFromStartScript(id))) continue;
      const by = nameOf(id);
      history.remember(id, cgroup, by);
      const logs = [1, 2].map((fd) => readLink(pathThrough(fd, id)));
      for (const { path, use } of await openFilesOf(id, this.#mounts)) {
        if ((use !== "written" && use !== "read") || logs.includes(path)) continue;
        if (isOnOwnDisk(path, this.#mounts))
          this.add({ path, by }, use === "written", performance.now());
      }
      const layer = layerOf(id);
      if (layer !== null && !layers.has(layer.upper)) layers.set(layer.upper, { layer, by });
    }
    for (const { layer, by } of layers.values()) {
      if (!isOnOwnDisk(layer.upper, this.#mounts)) continue;
      for await (const path of writtenFilesIn(layer)) {
        if (path !== null) this.files.add({ path, by }, true, performance.now());
        yield;
      }
    }
  }

  /** Updates `problems`, exchanges digests with the peer, and saves what has changed. */
  async check(facts: NodeFacts, nowMs: number): Promise<void> {
    const { nodeId, nodeAddresses, mounts, replicated, failure } = facts;
    this.#mounts = mounts;
    const { files, mirror } = this;
    const { moduleId, config } = mirror.installed;
    const { peerId, digests } = mirror.watched.peering;
    const { mode, ignored, followed } = watchSettingsOf(config);
    const covered = [...replicated, ...ignored];
    files.cover(replicated, [...ignored, ...followed]);
    await files.checkWritten(nowMs, (path) => isOnOwnDisk(path, mounts));
    const own = await files.compare(digests.take(moduleId), nodeAddresses, (path) =>
      isLocal(path, mounts),
    );
    digests.publish(moduleId, { isServing: this.isServing, files: own });
    const { written, differing } = files;
    const isAlert = mode === "alert";
    this.problems = pathProblems({
      moduleId,
      nodeId,
      peerId,
      isAlert,
      covered,
      written,
      differing,
      failure: this.isServing ? failure : null,
    });
    const record = { files: files.record, problems: reportedProblems(this.problems) };
    const text = JSON.stringify(record);
    if (text === this.#saved) return;
    await writeRecordAsync(this.#path, record);
    this.#saved = text;
  }

  async readDeclarations(mounts: readonly Mount[], nowMs: number): Promise<void> {
    this.processes.update();
    // Also on a standby, which needs the units' directories as soon as it starts them.
    if (this.runsScripts || !(await this.processes.readDeclarations())) return;
    const isWanted = ({ path }: UsedFile): boolean =>
      classifyAccess(path, false) !== null && isLocal(path, mounts);
    for (const { path, by } of this.isServing ? this.processes.givenFiles.filter(isWanted) : []) {
      const resolved = await realpath(path).catch(() => null);
      if (resolved !== null) this.files.add({ path: resolved, by }, false, nowMs);
    }
  }

  /** A module that is installed later under the same name starts without findings. */
  async forget(): Promise<void> {
    await rm(this.#path, { force: true });
  }
}
