/**
 * Before the target of a resync changes an entry, it must record that durably in the resync journal
 * and the undo log. This file records the probable changes of a whole batch of messages in advance,
 * so that one flush covers them.
 */
import { close, S_IFDIR } from "../../../platform/linux/file.ts";
import { withNul } from "../../../platform/linux/library.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import type { Meta } from "../../tree/metadata.ts";
import { isSameTime } from "../../tree/metadata.ts";
import { joinPath, OPEN_DIRECTORY, OPEN_ENTRY, splitPath, type Tree } from "../../tree/tree.ts";
import { beforeTruncate } from "../../undo-changes.ts";
import type { Message } from "../wire.ts";
import type { Entry } from "../wire-entry.ts";
import type { TargetRun } from "./run-state.ts";

const stat = new Stat();

export function prepareMessage(run: TargetRun, message: Message): void {
  const tree = "tree" in message ? run.trees[message.tree] : undefined;
  if (tree === undefined) return;
  switch (message.kind) {
    case "data":
      withEntry(tree, message.path, (fd) => {
        expectEntry(run, tree, message.path);
        const { offsetBytes, bytes } = message;
        tree.undo?.prepare(() => tree.undo?.beforeContent(fd, offsetBytes, bytes.length, 0));
      });
      return;
    case "defer":
      withEntry(tree, message.path, () => expectEntry(run, tree, message.path));
      return;
    case "fileEnd":
    case "directoryEnd":
      withEntry(tree, message.path, (fd) => {
        if (!differs(message.meta)) return;
        expectEntry(run, tree, message.path);
        tree.undo?.prepare(() => beforeTruncate(tree.undo, fd, message.meta.sizeBytes));
      });
      return;
    case "list":
      withEntry(
        tree,
        message.path,
        (fd) => {
          for (const entry of message.entries) prepareListed(run, tree, message.path, fd, entry);
        },
        OPEN_DIRECTORY,
      );
      return;
    case "move":
      prepareName(run, tree, message.path);
      prepareName(run, tree, message.to);
      return;
    case "remove":
      prepareName(run, tree, message.path);
      return;
    default:
  }
}

function prepareListed(
  run: TargetRun,
  tree: Tree,
  directory: Uint8Array,
  fd: number,
  { name, meta, linkTo }: Entry,
): void {
  const path = joinPath(directory, name);
  const isMissing = stat.at(fd, withNul(name)) < 0;
  const isLinked = linkTo !== null || (stat.type !== S_IFDIR && stat.linkCount > 1);
  if (isMissing || (isLinked && !run.isFullPass && !run.awaitsSetAside(tree, path))) {
    run.writer.expectName(tree, path);
  } else if (differs(meta)) expectEntry(run, tree, path);
  else return;
  tree.undo?.prepare(() => tree.undo?.beforeCreation(fd, name));
}

function prepareName(run: TargetRun, tree: Tree, path: Uint8Array): void {
  if (path.length === 0) return;
  if (!run.awaitsSetAside(tree, path)) run.writer.expectName(tree, path);
  const { directory, name } = splitPath(path);
  tree.undo?.prepare(() =>
    withEntry(tree, directory, (fd) => tree.undo?.beforeName(fd, name), OPEN_DIRECTORY),
  );
}

/** `stat` must describe the entry. */
function expectEntry(run: TargetRun, tree: Tree, path: Uint8Array): void {
  if (!run.awaitsSetAside(tree, path)) run.writer.expectEntry(tree, path, stat);
}

/** Fills `stat`. Errors are ignored here, and surface when the message is applied. */
function withEntry(
  tree: Tree,
  path: Uint8Array,
  use: (fd: number) => void,
  flags = OPEN_ENTRY,
): void {
  const fd = tree.open(path, flags);
  if (fd < 0) return;
  if (stat.of(fd) === 0) use(fd);
  close(fd);
}

const differs = ({ mtime, mode, uid, gid }: Meta): boolean =>
  !isSameTime(stat.mtime, mtime) || stat.mode !== mode || stat.uid !== uid || stat.gid !== gid;
