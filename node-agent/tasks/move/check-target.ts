/** Checks whether this machine has the accounts and the disk space for a mirror. Changes nothing. */
import { readdir, readFile, stat, statfs } from "node:fs/promises";
import { dirname } from "node:path";
import type { CopyFacts, TargetFacts } from "#model/contract/jobs/moves.ts";
import { fstabMountPoints } from "#model/directories/identity.ts";
import { bytesText } from "#model/shared/quantity-text.ts";
import { systemAccounts } from "../../platform/accounts.ts";
import { diskMountPoints } from "../../storage/directories/facts.ts";
import { ASIDE_FOLDER } from "../../storage/exclusions.ts";

export async function checkTarget({ owners, sizes }: CopyFacts): Promise<TargetFacts> {
  const obstacles = await accountObstacles(owners);
  const occupied: string[] = [];
  const fstab = await readFile("/etc/fstab", "utf8").catch(() => "");
  const mounted = ["/", ...diskMountPoints()];
  const neededByDevice = new Map<number, number>();
  for (const { path, bytes } of sizes) {
    const absent = fstabMountPoints(fstab, path).find((point) => !mounted.includes(point));
    if (absent !== undefined) obstacles.push(`nothing is mounted at ${absent}`);
    const existing = await nearestExisting(path);
    const stats = await stat(existing);
    if (!stats.isDirectory()) obstacles.push(`${existing} is not a directory`);
    const names = await readdir(path).catch(() => []);
    if (names.some((name) => name !== "lost+found" && name !== ASIDE_FOLDER)) occupied.push(path);
    // Existing files free no space, because the resync sets aside those that differ.
    const needed = bytes + (neededByDevice.get(stats.dev) ?? 0);
    neededByDevice.set(stats.dev, needed);
    const { bavail, bsize } = await statfs(existing);
    if (bavail * bsize < needed) {
      obstacles.push(
        `the disk of ${path} has ${bytesText(bavail * bsize)} free, but the data needs ${bytesText(needed)}`,
      );
    }
  }
  return { obstacles, occupied };
}

const nearestExisting = (path: string): Promise<string> =>
  stat(path).then(
    () => path,
    () => (path === dirname(path) ? path : nearestExisting(dirname(path))),
  );

async function accountObstacles(owners: CopyFacts["owners"]): Promise<string[]> {
  const obstacles: string[] = [];
  for (const { kind, id, name } of owners) {
    const [local] = await systemAccounts.resolve(kind, [name]);
    if (local?.id === id) continue;
    const found = local ? `has ${local.id} (see mirrorfarm node set-ids)` : "does not exist";
    obstacles.push(
      `${kind === "uid" ? "user" : "group"} ${name} needs ${kind} ${id}, but ${found}`,
    );
  }
  return obstacles;
}
