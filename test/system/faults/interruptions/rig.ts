/** The source's disk and the target's data and state disks, which are saved and restored together. */
import * as fs from "node:fs";
import { join } from "node:path";
import {
  readRecordNow,
  writeRecordNow,
} from "../../../../node-agent/storage/change-log/change-store.ts";
import { fullWantedMarker } from "../../../../node-agent/storage/change-log/incomplete-marker.ts";
import { freeBytes } from "../../../../node-agent/storage/engine/testing/disk-changes.ts";
import { withDirectory } from "../../../../node-agent/storage/tree/with-directory.ts";
import { Application, type History } from "./application.ts";
import { attempt, type Folders, recordOf } from "./attempt.ts";
import { pathsIn } from "./describe-tree.ts";
import { MemoryDisk } from "./memory-disk.ts";
import { createTree, type Operation, type Start } from "./workload.ts";

const DATA_DISK_KIB = 5120;
const STATE_DISK_KIB = 2048;
const NEARLY_FULL_FREE_BYTES = 32 * 1024;

export type SourceState = { readonly image: Buffer; readonly history: History };
export type TargetState = { readonly data: Buffer; readonly state: Buffer };

/** What reaches the target's disks before an interruption, besides what the target has flushed. */
export const INTERRUPTIONS: Readonly<Record<string, (rig: Rig) => void>> = {
  "clean stop": ({ data, state }) => {
    data.flush();
    state.flush();
  },
  "power cut": () => undefined,
  "power cut that keeps metadata": ({ data }) => data.commitMetadata(),
  "power cut that keeps the replicated files": ({ folders }) => {
    for (const path of pathsIn(folders.target).map((name) => join(folders.target, name))) {
      if (fs.lstatSync(path).isSymbolicLink()) continue;
      const fd = fs.openSync(path, "r");
      fs.fsyncSync(fd);
      fs.closeSync(fd);
    }
  },
};

export class Rig {
  readonly #folder = fs.mkdtempSync("/dev/shm/mirrorfarm-interruptions-");
  readonly source = new MemoryDisk(join(this.#folder, "source"), DATA_DISK_KIB);
  readonly data = new MemoryDisk(join(this.#folder, "data"), DATA_DISK_KIB);
  readonly state = new MemoryDisk(join(this.#folder, "state"), STATE_DISK_KIB);
  readonly folders: Folders = {
    source: join(this.source.path, "tree"),
    target: join(this.data.path, "tree"),
    state: join(this.state.path, "module"),
  };

  /** Builds the state of both nodes at the moment when the target disconnects. */
  prepare(start: Start): { source: SourceState; target: TargetState } {
    const { source, data, state, folders } = this;
    for (const disk of [source, data, state]) disk.restore(disk.blank);
    for (const folder of Object.values(folders)) fs.mkdirSync(folder);
    const history: History = [];
    createTree(new Application(folders.source, history, 0));
    if (start.resync !== "new") attempt(folders, { history });
    if (start.resync === "full") fullWantedMarker(folders.state).set();
    if (start.unreplicated !== undefined) this.#diverge(start.unreplicated);
    for (const disk of start.isNearlyFull ? [source, data] : []) {
      disk.flush();
      const ballast = Buffer.alloc(freeBytes(disk.path) - NEARLY_FULL_FREE_BYTES);
      fs.writeFileSync(join(disk.path, "ballast"), ballast);
    }
    for (const disk of [source, data, state]) disk.flush();
    return { source: { image: source.image(), history }, target: this.saveTarget() };
  }

  saveTarget(): TargetState {
    return { data: this.data.image(), state: this.state.image() };
  }

  restoreTarget({ data, state }: TargetState): void {
    this.data.restore(data);
    this.state.restore(state);
  }

  [Symbol.dispose](): void {
    for (const disk of [this.source, this.data, this.state]) disk.close();
    fs.rmSync(this.#folder, { recursive: true });
  }

  #diverge(operation: Operation): void {
    const { target, state } = this.folders;
    const history: History = [(record) => record.begin("own")];
    operation(new Application(target, history, 1));
    const found = withDirectory(target, (rootFd) => readRecordNow(state, [rootFd]));
    if (found.kind === "none") throw new Error(found.why);
    writeRecordNow(state, { ...found.record, changes: recordOf(history).all() });
  }
}
