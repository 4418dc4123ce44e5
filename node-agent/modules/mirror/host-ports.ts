import { existsSync, mkdirSync, readdirSync } from "node:fs";
import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import type { LastComparison } from "#model/contract/status/comparison.ts";
import type { Finding } from "#model/directories/identity.ts";
import type { ModuleId, NodeId, UnixMs } from "#model/shared/ids.ts";
import { retiredPath } from "#model/states/retirement.ts";
import { QuorumStore } from "../../cluster/identity/quorum-store.ts";
import { type Accounts, polledAccounts } from "../../platform/accounts.ts";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import { readCgroupFiles } from "../../platform/proc/cgroups.ts";
import { isOutOfDescriptors } from "../../platform/proc/descriptors.ts";
import { type Mount, readMounts } from "../../platform/proc/mounts.ts";
import { inDirectory } from "../../platform/safe-path.ts";
import { AsideStore } from "../../storage/aside/aside-store.ts";
import {
  discardMarker,
  fullWantedMarker,
  incompleteMarker,
  restoreJournalPath,
} from "../../storage/change-log/incomplete-marker.ts";
import { readRollbackState } from "../../storage/change-log/rollback-state.ts";
import {
  adoptDirectories,
  checkDirectories,
  type ModuleDirectories,
} from "../../storage/directories/check.ts";
import { diskMountPoints } from "../../storage/directories/facts.ts";
import {
  type DirectoryRecords,
  forgetDirectories,
  readDirectoryRecords,
} from "../../storage/directories/records.ts";
import { readComparison, writeComparison } from "../../storage/engine/comparison-file.ts";
import { ASIDE_FOLDER } from "../../storage/exclusions.ts";
import { isSingleFile } from "../../storage/files/is-single-file.ts";
import { findMountProblem, type MountProblem } from "../../storage/fuse/mount-problem.ts";
import { clearStale } from "../../storage/fuse/mount-tree.ts";
import { resolveDirectory } from "../../storage/fuse/resolve-directory.ts";
import { runRepair } from "../../storage/repair/run-repair.ts";
import { unmountSnapshots } from "../../storage/snapshot/snapshot-mounts.ts";
import { RoundFiles } from "../../storage/verify/repair-round.ts";
import { UpgradeCheck } from "../../storage/verify/upgrade-check.ts";
import { pingChecker } from "../checkers/address-checkers.ts";
import type { CheckResult } from "../checkers/checker.ts";
import type { HostPorts } from "../lifecycle/module-ports.ts";
import { hostParts } from "../lifecycle/service-parts.ts";
import { FlusherUnit, type FlusherUnitOptions } from "../machine/flusher-unit.ts";
import { openContainment } from "../processes/open-containment.ts";
import { DataGate } from "./data/data-gate.ts";
import { SingleFiles, type SingleFilesOptions } from "./data/single-files.ts";
import { writeBack } from "./data/write-back.ts";
import { type LocalPreflightOptions, localPreflight } from "./status/local-preflight.ts";
import { syncTrees } from "./sync-trees.ts";

/** A mirror module's access to its machine. `folder` is the module's state folder. */
export interface MirrorHostPorts extends HostPorts {
  openStore(path: string, moduleId: ModuleId, nodeId: NodeId): Pick<QuorumStore, keyof QuorumStore>;
  /** The agent cannot open another file, and so cannot save its state. */
  isOutOfDescriptors(): boolean;
  /** Reads the unmounted directories, and creates those that are missing. */
  inspectData(trees: readonly string[]): "empty" | "hasData" | "unknown";
  /** The mount table; absent on a simulated machine. */
  readMounts?(): readonly Mount[];
  clearDeadMounts?(trees: readonly string[]): void;
  mountProblem?(trees: readonly string[]): MountProblem | null;
  /** The identity of the unmounted directories: see node-agent/storage/directories. */
  readonly directories: {
    check(module: ModuleDirectories): Promise<readonly Finding[]>;
    adopt(module: ModuleDirectories): Promise<void>;
    forget(folder: string): void;
    /** Null during a restore, when the copy is inconsistent. Absent on a simulated machine. */
    records?(folder: string): DirectoryRecords | null;
  };
  /** Flushes the directories to disk; false if that failed or timed out. */
  syncData(trees: readonly string[]): Promise<boolean>;
  /** Absent on a simulated machine, which has no writeback cache. */
  readonly writeBack?: typeof writeBack;
  /** A resync into this node's copy is unfinished. */
  isHalfWritten(folder: string): boolean;
  /** Empty unless this node's copy is retired. */
  readRetiredMarker?(moduleId: ModuleId): string;
  isDiscarding?(folder: string): boolean;
  /** Absent on a simulated machine, which keeps no rollback log. */
  readonly readRollbackState?: typeof readRollbackState;
  /** Durably marks the next resync into this node's copy as a full one. */
  requireFullResync(folder: string): void;
  /** The result of the last comparison of both copies, if any. */
  readComparison(folder: string): LastComparison | null;
  writeComparison(folder: string, last: LastComparison): void;
  /** These three are absent on a simulated machine, which verifies no files. */
  openUpgradeCheck?(folder: string): UpgradeCheck;
  readonly runRepair?: typeof runRepair;
  discardRepairRound?(folder: string): void;
  /** These two are absent on a simulated machine, which replicates only directories. */
  readonly isSingleFile?: typeof isSingleFile;
  openSingleFiles?(options: SingleFilesOptions): { files: SingleFiles; gate: DataGate };
  /** Absent on a simulated machine, which runs no container. */
  openFlusher?(options: FlusherUnitOptions): FlusherUnit;
  /** Absent on a machine that sets no files aside. */
  openAside?(folder: string, onChanged: () => void): AsideStore;
  /** Absent on a simulated machine, whose files have no owners. */
  readonly accounts?: Accounts;
  /** Sends one echo request; absent on a simulated machine. */
  ping?(address: string): Promise<CheckResult>;
  /** The hour of the day, 0 to 23, by this machine's time zone. */
  hourOf(atMs: UnixMs): number;
  /** Runs the takeover checks that only this machine can run. */
  preflight(options: LocalPreflightOptions): readonly PreflightFinding[];
}

/** `lost+found` is the file system's own. */
const IGNORED = new Set(["lost+found", ASIDE_FOLDER]);

export const linuxHostPorts: MirrorHostPorts = {
  openContainment: (nodeId, moduleId) => openContainment(readCgroupFiles(), nodeId, moduleId),
  openStore: (path, moduleId, nodeId) => new QuorumStore(path, moduleId, nodeId),
  isOutOfDescriptors,
  makeFolder: (path) => {
    mkdirSync(path, { recursive: true, mode: 0o755 });
  },
  inspectData(trees) {
    try {
      let isEmpty = true;
      for (const tree of trees) {
        const names = inDirectory(tree, { mkdir: 0o777 }, (held) => readdirSync(held));
        if (names.some((name) => !IGNORED.has(name))) isEmpty = false;
      }
      return isEmpty ? "empty" : "hasData";
    } catch {
      return "unknown";
    }
  },
  readMounts,
  clearDeadMounts(trees) {
    // The directory check clears the other mounts, and reports errors.
    for (const tree of trees) {
      if (diskMountPoints().includes(resolveDirectory(tree, readMounts()))) clearStale(tree);
    }
  },
  mountProblem: (trees) => findMountProblem(readMounts(), trees),
  directories: {
    check: checkDirectories,
    adopt: adoptDirectories,
    records: (folder) =>
      existsSync(restoreJournalPath(folder)) ? null : readDirectoryRecords(folder),
    forget: (folder) => {
      unmountSnapshots(folder);
      forgetDirectories(folder);
    },
  },
  syncData: syncTrees,
  writeBack,
  isHalfWritten: (folder) => incompleteMarker(folder).isSet(),
  readRetiredMarker: (moduleId) => readOrEmpty(retiredPath(moduleId)),
  isDiscarding: (folder) => discardMarker(folder).isSet(),
  readRollbackState,
  requireFullResync: (folder) => fullWantedMarker(folder).set(),
  readComparison,
  writeComparison,
  openUpgradeCheck: (folder) => new UpgradeCheck(folder),
  runRepair,
  discardRepairRound: (folder) => new RoundFiles(folder).clear(),
  isSingleFile,
  openSingleFiles: (options) => {
    const files = new SingleFiles(options);
    return { files, gate: new DataGate(options, files) };
  },
  openFlusher: (options) => new FlusherUnit(options),
  openAside: (folder, onChanged) => new AsideStore(folder, onChanged),
  accounts: polledAccounts,
  ping: (addr) =>
    pingChecker({ addr, intervalMs: 0, timeoutMs: 1_000 }).check(new AbortController().signal),
  hourOf: (atMs) => new Date(atMs).getHours(),
  serviceParts: hostParts,
  preflight: localPreflight,
};
