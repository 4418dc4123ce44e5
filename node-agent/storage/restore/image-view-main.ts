/**
 * Serves a writable view of a machine's image, in which the journal is replayed, while a child process
 * copies from it. The mounts are in the child's namespace, and the written pages in a file without a name.
 */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { constants, openSync, unlinkSync, writeSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import { assert } from "#model/shared/assert.ts";
import { RESERVE_TEXT, spareBytes } from "../../platform/linux/disk-space.ts";
import { S_IFREG } from "../../platform/linux/file.ts";
import { ROOT_NODE_ID } from "../fuse/protocol/opcodes.ts";
import { PageStore, ScratchContent } from "../scratch/scratch-content.ts";
import { SCRATCH_OPTIONS, ScratchServer } from "../scratch/scratch-server.ts";
import { ScratchTree } from "../scratch/scratch-tree.ts";
import { describeFailure, pathKey } from "../tree/tree.ts";
import type { ReplayedTrees } from "./delta-replay.ts";
import type { ImageTask } from "./image-copy-main.ts";
import { openReplayed } from "./replayed-file.ts";

const SLICE_MS = 20;

const [, , argument = ""] = process.argv;
const { image, folder, to, replayed }: ImageTask = JSON.parse(argument);

function fail(text: string): never {
  writeSync(process.stderr.fd, `${text}\n`);
  process.exit(1);
}

function openUnnamed(directory: string): number {
  const path = join(directory, `.mirrorfarm-pages-${randomUUID()}`);
  const fd = openSync(path, "wx+", 0o600);
  unlinkSync(path);
  return fd;
}

/** The archive's changes go to the destination's disk, because the operator can choose that. */
async function replayedView(trees: ReplayedTrees, store: PageStore): Promise<ScratchTree> {
  const fd = openUnnamed(to);
  const beforeWrite = (bytes: number): void => {
    if (spareBytes(fd) >= bytes) return;
    fail(
      `not enough space for the changes of the machine's disk since the base, and a reserve (${RESERVE_TEXT}). Use another disk`,
    );
  };
  const file = await openReplayed(trees, image, { fd, beforeWrite });
  if (file === null) fail(`the machine's disk, ${image}, is not in this backup`);
  const view = new ScratchTree(pathKey(Buffer.from(folder)), new Map(), store);
  const directory = view.get(ROOT_NODE_ID);
  assert(directory !== undefined, "a tree has a root");
  const content = new ScratchContent(store, file.sizeBytes, file.read);
  const inode = view.create(directory, { mode: S_IFREG | 0o600, uid: 0, gid: 0, content });
  view.link({ directory, name: pathKey(Buffer.from(basename(image))) }, inode);
  return view;
}

const pages = openUnnamed(folder);
const store = new PageStore(pages, spareBytes(pages));
const device = openSync("/dev/fuse", constants.O_RDWR | constants.O_NONBLOCK);
const tree = replayed
  ? await replayedView(replayed, store).catch((error: unknown) => fail(describeFailure(error)))
  : new ScratchTree(pathKey(Buffer.from(dirname(image))), new Map(), store);
const server = new ScratchServer(device, tree);
const command = [
  ...["--pdeathsig=KILL", "unshare", "--mount", "--propagation=slave"],
  ...[
    "bash",
    join(import.meta.dirname, "mount-image.sh"),
    folder,
    SCRATCH_OPTIONS,
    basename(image),
  ],
  ...[process.execPath, join(import.meta.dirname, "../image/image-main.ts")],
  ...[process.execPath, join(import.meta.dirname, "image-copy-main.ts"), argument],
];
const child = spawn("setpriv", command, { stdio: ["ignore", "inherit", "inherit", device] });
while (child.exitCode === null && child.signalCode === null) {
  await (server.serveFor(SLICE_MS) ? setImmediate() : sleep(SLICE_MS));
  if (store.hasRunOut)
    fail(`not enough space in ${folder} to replay the journal of the machine's disk`);
}
if (child.signalCode !== null) process.stderr.write(`the copy ended with ${child.signalCode}\n`);
process.exitCode = child.exitCode ?? 1;
