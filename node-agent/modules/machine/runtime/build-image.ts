/** Builds a new machine's disk from a tarball or a directory. It needs a mount namespace of its own. */

import { randomUUID } from "node:crypto";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { BLOCK_BYTES, chooseSize, parseDiskSize } from "#model/machine/disk-size.ts";
import type { MachineSpec } from "#model/machine/machine-spec.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { bytesText } from "#model/shared/quantity-text.ts";
import { runProgram, toolOutput } from "../../../platform/exec-file.ts";
import { createImage, DISK_WORK, mountImage } from "../../../storage/image/image-file.ts";
import { awaitRelease } from "../../../storage/image/loop-devices.ts";
import { pathsOf } from "../machine-paths.ts";

const TAR_OPTIONS = ["--numeric-owner", "--xattrs", "--xattrs-include=*", "--acls"];
const COPY =
  'set -o pipefail; to=$1; shift; tar --create --sparse "$@" -C "$0" . | tar --extract "$@" -C "$to"';

const run = (...command: readonly string[]): Promise<string> => toolOutput(command, DISK_WORK);

/** Prints the bytes and the number of a directory's or a tarball's files. */
const MEASURE = `set -o pipefail
  if [ -d "$0" ]; then find "$0/" -printf '%y %U %s\\n'; else tar --list --verbose --numeric-owner --file="$0"; fi |
    awk '{ bytes += $3 + ${BLOCK_BYTES / 2} } END { printf "%.0f %d", bytes, NR }'`;

async function initialBytes({ size, source, image }: MachineSpec): Promise<number> {
  if (size !== "") {
    const bytes = parseDiskSize(size);
    if (!bytes.ok) throw new Error(bytes.error);
    return bytes.value;
  }
  const [usedBytes = 0, files = 0] = (await run("bash", "-c", MEASURE, source))
    .split(" ")
    .map(Number);
  const { bavail, bsize } = statfsSync(dirname(image));
  return chooseSize({ usedBytes, files }, bavail * bsize).sizeBytes;
}

async function unpack(source: string, bytes: number, root: string): Promise<void> {
  const command = statSync(source).isDirectory()
    ? ["bash", "-c", COPY, source, root, ...TAR_OPTIONS]
    : ["tar", "--extract", ...TAR_OPTIONS, `--file=${source}`, `--directory=${root}`];
  await run(...command).catch((error: unknown) => {
    console.error(describeError(error).slice(0, 500));
    throw new Error(
      `cannot unpack ${source} into a disk of ${bytesText(bytes)}: check the file, or choose a larger size`,
    );
  });
  chmodSync(root, 0o755);
  const { error } = await runProgram("chroot", [
    root,
    "/bin/bash",
    "-c",
    "[ -d /etc ] && [ -x /lib/systemd/systemd ]",
  ]);
  if (error !== null)
    throw new Error(
      `${source} is not the root of a system with systemd and bash, for this processor`,
    );
}

/** The image gets its name last, so an interrupted build is repeated. */
export async function buildImage(spec: MachineSpec): Promise<void> {
  const { image, source, name, moduleId } = spec;
  const [partial, built] = [`${image}.new`, join(dirname(image), ".built")];
  // An empty machine would serve in place of the lost one, and count as Protected.
  if (existsSync(built))
    throw new Error(
      `${image} is missing: put it back, or restore a backup. To build an empty machine instead, delete ${built}`,
    );
  if (!existsSync(source)) throw new Error(`${source} not found: copy it to this node`);
  await awaitRelease(partial);
  rmSync(partial, { force: true });
  const bytes = await initialBytes(spec);
  await createImage(partial, bytes);
  const { root } = pathsOf(moduleId);
  mkdirSync(root, { recursive: true });
  await mountImage(partial, root);
  await unpack(source, bytes, root);
  const script = readFileSync(join(import.meta.dirname, "new-identity.sh"), "utf8");
  const inRoot = ["unshare", "--mount", "--propagation=slave", "--uts", "chroot", root];
  await run(...inRoot, "/bin/bash", "-c", script, "bash", name, randomUUID().replaceAll("-", ""));
  await run("umount", root);
  await awaitRelease(partial);
  await run("sync", partial);
  await run("mv", "--no-clobber", partial, image);
  await run("sync", dirname(image));
  writeFileSync(built, "");
  await run("sync", dirname(image));
}
