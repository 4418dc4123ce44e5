import { lstat, opendir } from "node:fs/promises";
import { join } from "node:path";
import type { CopyFacts } from "#model/contract/jobs/moves.ts";
import { systemAccounts } from "../../platform/accounts.ts";
import type { ReplicatedTree } from "../../storage/engine-port.ts";
import { Exclusions } from "../../storage/exclusions.ts";

/** An operator is waiting for the result. */
const MEASURE_MS_MAX = 3_000;
const BLOCK_BYTES = 512;

/** The disk space and the accounts that another copy of these directories needs. */
export async function measureCopy(
  trees: readonly ReplicatedTree[],
  deadline: AbortSignal = AbortSignal.timeout(MEASURE_MS_MAX),
): Promise<CopyFacts> {
  const paths = trees.map(({ path }) => path);
  const [owners, ...sizes] = await Promise.all([
    systemAccounts.ownersOf(paths, () => !deadline.aborted),
    ...trees.map(async (tree) => ({ path: tree.path, bytes: await usedBytes(tree, deadline) })),
  ]);
  return { owners, sizes, isPartial: deadline.aborted };
}

async function usedBytes(tree: ReplicatedTree, deadline: AbortSignal): Promise<number> {
  const exclusions = new Exclusions(tree.notReplicated);
  const directories = [""];
  let bytes = 0;
  for (const directory of directories) {
    // The application removes files while they are measured.
    for await (const entry of await opendir(join(tree.path, directory)).catch(() => [])) {
      if (deadline.aborted) return bytes;
      const path = join(directory, entry.name);
      if (exclusions.excludes(Buffer.from(path), () => entry.isDirectory())) continue;
      const stats = await lstat(join(tree.path, path)).catch(() => null);
      if (stats === null) continue;
      if (stats.isDirectory()) directories.push(path);
      else bytes += Math.ceil((stats.blocks * BLOCK_BYTES) / Math.max(1, stats.nlink));
    }
  }
  return bytes;
}
