/**
 * Stores the rollback log of an unfinished resync. Each replicated
 * directory has one folder on the same mount, because deleted files are kept by hard links. It is in
 * the state directory if that is on this mount, and otherwise in the disk's `.mirrorfarm-aside`.
 */

import { closeSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { runStepsSync } from "../../platform/file-steps.ts";
import * as file from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import { mountIdOf } from "../../platform/proc/descriptors.ts";
import { pathThrough } from "../../platform/proc/links.ts";
import { requirePrivate } from "../../platform/safe-path.ts";
import { createPart, withDiskRoot } from "../aside/aside-disk.ts";
import { invalidateRollbackLog } from "../change-log/rollback-state.ts";
import { ASIDE_FOLDER } from "../exclusions.ts";
import { entriesOf } from "../tree/read-directory.ts";
import { remove } from "../tree/remove.ts";
import { checkCall, NO_PATH, OPEN_DIRECTORY, OPEN_TO_CHANGE, Tree } from "../tree/tree.ts";
import { withDirectory } from "../tree/with-directory.ts";
import type { SharedUndoLog } from "../undo-port.ts";
import { idOf, requireHandles } from "./inodes.ts";
import { shareJournal } from "./journal.ts";

export type Copy = { readonly stateDirectory: string; readonly rootFds: readonly number[] };

const folderName = (rootFd: number): string => `fallback-${idOf(rootFd)}`;

const isOnStateMount = (stateDirectory: string, rootFd: number): boolean =>
  withDirectory(`${stateDirectory}/.`, mountIdOf) === mountIdOf(rootFd);

function withParent<T>(stateDirectory: string, rootFd: number, use: (fd: number) => T): T {
  if (isOnStateMount(stateDirectory, rootFd)) return withDirectory(`${stateDirectory}/.`, use);
  return withDiskRoot(rootFd, (diskFd) =>
    withDirectory(join(pathThrough(diskFd), ASIDE_FOLDER), use),
  );
}

function withStore<T>(stateDirectory: string, rootFd: number, use: (fd: number) => T): T {
  return withParent(stateDirectory, rootFd, (parentFd) =>
    withDirectory(join(pathThrough(parentFd), folderName(rootFd)), (fd) => {
      runStepsSync(requirePrivate(fd));
      return use(fd);
    }),
  );
}

export function createStore(stateDirectory: string, rootFd: number, id: string): void {
  requireHandles(rootFd);
  if (isOnStateMount(stateDirectory, rootFd)) {
    mkdirSync(join(stateDirectory, folderName(rootFd)), { recursive: true, mode: 0o700 });
  } else {
    const fd = createPart(rootFd, folderName(rootFd));
    if (fd === null) throw new Error(`cannot create a folder in ${ASIDE_FOLDER} on the data disk`);
    closeSync(fd);
  }
  withStore(stateDirectory, rootFd, (fd) => {
    checkCall(file.mkdirat(fd, cString(`${id}.kept`), 0o700), "mkdir");
    for (const name of [`${id}.journal`, `${id}.blocks`]) {
      checkCall(file.mknodat(fd, cString(name), file.S_IFREG | 0o600, 0), "create");
    }
  });
}

export function openStore(
  stateDirectory: string,
  rootFd: number,
  id: string,
  own: (fd: number) => number,
): SharedUndoLog {
  return withStore(stateDirectory, rootFd, (fd) => {
    const open = (part: string, flags: number): number =>
      own(checkCall(file.openat(fd, cString(`${id}.${part}`), flags, 0), "open the undo log"));
    return {
      rootFd,
      journal: shareJournal(open("journal", OPEN_TO_CHANGE)),
      blocksFd: open("blocks", OPEN_TO_CHANGE),
      keptFd: open("kept", OPEN_DIRECTORY),
    };
  });
}

/** The copy may stay incomplete. Never throws. */
export function discardRollbackLog({ stateDirectory, rootFds }: Copy, reason: string): void {
  invalidateRollbackLog(stateDirectory, reason);
  removeStores(stateDirectory, rootFds);
}

/** Never throws. */
export function removeStores(stateDirectory: string, rootFds: readonly number[]): void {
  for (const rootFd of rootFds) {
    try {
      withParent(stateDirectory, rootFd, (fd) =>
        remove(treeAt(fd), fd, Buffer.from(folderName(rootFd))),
      );
    } catch {
      // There is none, or the next resync removes it.
    }
  }
}

/** Never throws. */
export function emptyFolder(folderFd: number): void {
  const tree = treeAt(folderFd);
  try {
    tree.with(NO_PATH.path, OPEN_DIRECTORY, (fd) => {
      for (const { name } of entriesOf(fd, NO_PATH)) remove(tree, fd, name);
    });
  } catch {
    // `removeStores` tries again.
  }
}

const treeAt = (rootFd: number): Tree => new Tree(0, { rootFd, exclusions: [] });
