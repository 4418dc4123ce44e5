/**
 * Serves a writable view of a machine's image, in which the journal is replayed, while a child process
 * copies from it. The mounts are in the child's namespace, and the written pages in a file without a name.
 */
import { spawn } from "node:child_process";
import { constants, openSync, unlinkSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import { spareBytes } from "../../platform/linux/disk-space.ts";
import { PageStore } from "../scratch/scratch-content.ts";
import { SCRATCH_OPTIONS, ScratchServer } from "../scratch/scratch-server.ts";
import { ScratchTree } from "../scratch/scratch-tree.ts";
import { pathKey } from "../tree/tree.ts";
import type { ImageTask } from "./image-copy-main.ts";

const SLICE_MS = 20;

const [, , argument = ""] = process.argv;
const { image, folder }: ImageTask = JSON.parse(argument);
const pagesPath = join(folder, "image-pages");
const pages = openSync(pagesPath, "w+", 0o600);
unlinkSync(pagesPath);
const store = new PageStore(pages, spareBytes(pages));
const device = openSync("/dev/fuse", constants.O_RDWR | constants.O_NONBLOCK);
const tree = new ScratchTree(pathKey(Buffer.from(dirname(image))), new Map(), store);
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
  if (!store.hasRunOut) continue;
  process.stderr.write(
    `not enough space in ${folder} to replay the journal of the machine's disk\n`,
  );
  process.exit(1);
}
if (child.signalCode !== null) process.stderr.write(`the copy ended with ${child.signalCode}\n`);
process.exitCode = child.exitCode ?? 1;
