/** Finds and repairs damage with restic's own commands. */
import { subtle } from "node:crypto";
import { mkdir, rename } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod/mini";
import { isDirectoryUrl } from "#model/backup/repository-url.ts";
import type { StoredBackup } from "./backup-repository.ts";
import type { Restic } from "./restic.ts";
import { hasCause, ResticError } from "./restic-error.ts";

const PACKS_MAX = 64;
const SEARCH_RUNS_MAX = 64;
const BACKUPS_PER_RUN_MAX = 4_096;
const CORRUPT_PACK =
  /(?:Pack ID does not match, want|^pack(?= \w+ (?:contains|failed))) ([0-9a-f]{64})/;
const UNINDEXED = /not found in (the )?(repo|index)|size could not be found/;
const SUMMARY = /repository (contains|is damaged|index is damaged)|^Damaged pack/;

export type Damage = {
  readonly text: string;
  /** The index lists data that cannot be read, so a new backup may refer to it too. */
  readonly affectsNewBackups: boolean;
  readonly corruptPacks: readonly string[];
};

/** The stored content to read: none, all, or one of several parts. */
export type CheckScope = "none" | "all" | `${number}/${number}`;

/**
 * Checks that every stored file exists with its size, and that every snapshot has its data. It takes
 * no lock, which would be exclusive and so stop all backups if this node died.
 */
export async function findDamage(
  restic: Restic,
  scope: CheckScope,
  suspectPacks: readonly string[],
): Promise<Damage | null> {
  const suspects = new Set(suspectPacks);
  const content = scope === "all" ? "--read-data" : `--read-data-subset=${scope}`;
  let text: string | undefined;
  let isExplained = false;
  let isUnreadable = false;
  const onWarning = (line: string): void => {
    const [, pack] = CORRUPT_PACK.exec(line) ?? [];
    if (pack !== undefined && suspects.size < PACKS_MAX) suspects.add(pack);
    if (UNINDEXED.test(line) || line.includes("<snapshot/")) isExplained = true;
    else isUnreadable ||= !SUMMARY.test(line) && new ResticError(line).kind === "damaged";
  };
  try {
    await restic.run(
      ["check", "--no-lock", "--with-cache", ...(scope === "none" ? [] : [content])],
      {
        discardsOutput: true,
        onWarning,
      },
    );
  } catch (error) {
    if (!hasCause(error, "damaged")) throw error;
    text = error.detail;
  }
  const corruptPacks: string[] = [];
  for (const id of suspects) if (await isCorrupt(restic, id)) corruptPacks.push(id);
  const [pack] = corruptPacks;
  if (pack !== undefined)
    return { text: `${packPath(pack)} is corrupt`, affectsNewBackups: true, corruptPacks };
  if (text === undefined) return null;
  return { text, affectsNewBackups: isUnreadable || !isExplained, corruptPacks };
}

const packPath = (id: string): string => `data/${id.slice(0, 2)}/${id}`;

/** A pack's name is the hash of its content. */
async function isCorrupt(restic: Restic, id: string): Promise<boolean> {
  try {
    const content = await restic.run(["cat", "--no-lock", "pack", id], { isUncached: true });
    const digest = await subtle.digest("SHA-256", new Uint8Array(content));
    return Buffer.from(digest).toString("hex") !== id;
  } catch (error) {
    if (!hasCause(error, "damaged")) throw error;
    return /invalid data|does not match/.test(error.detail);
  }
}

/** Removes unreadable data from the index, so that the next backup uploads it again. */
export async function repairIndex(restic: Restic, { corruptPacks }: Damage): Promise<void> {
  const version = await restic.minorVersion();
  const canSalvage = version >= 17;
  if (!canSalvage && isDirectoryUrl(restic.url)) {
    for (const id of corruptPacks) {
      await mkdir(join(restic.url, "damaged"), { recursive: true, mode: 0o700 });
      await rename(join(restic.url, packPath(id)), join(restic.url, "damaged", id));
    }
  }
  await restic.cache.clear();
  await restic.run(version >= 16 ? ["repair", "index"] : ["rebuild-index"]);
  // One at a time, because restic copies each to the state disk.
  for (const id of canSalvage ? corruptPacks : []) await restic.run(["repair", "packs", id]);
}

/** The stored size of these snapshots, or of all. Null if the index lacks some of their data. */
export async function storedBytes(
  restic: Restic,
  snapshotIds: readonly string[] = [],
): Promise<number | null> {
  try {
    const args = ["stats", "--no-lock", "--json", "--mode=raw-data", ...snapshotIds];
    const output = String(await restic.run(args));
    return z.object({ total_size: z.number() }).parse(JSON.parse(output)).total_size;
  } catch (error) {
    if (hasCause(error, "damaged")) return null;
    throw error;
  }
}

/** Bisects, because restic's check names no snapshots. It may return only the first of many. */
export async function findDamagedBackups(
  restic: Restic,
  backups: readonly StoredBackup[],
  snapshotsOf: (backup: StoredBackup) => readonly string[],
): Promise<string[]> {
  let runs = 0;
  const search = async (group: readonly StoredBackup[]): Promise<string[]> => {
    if (group.length === 0 || runs >= SEARCH_RUNS_MAX) return [];
    if (group.length <= BACKUPS_PER_RUN_MAX) {
      runs += 1;
      if ((await storedBytes(restic, group.flatMap(snapshotsOf))) !== null) return [];
    }
    if (group.length === 1) return group.map(({ id }) => id);
    const half = group.length >> 1;
    return [...(await search(group.slice(0, half))), ...(await search(group.slice(half)))];
  };
  return await search(backups);
}

/** Reads all files of a snapshot. */
export async function isReadable(restic: Restic, snapshotId: string): Promise<boolean> {
  try {
    await restic.run(["dump", "--no-lock", snapshotId, "/"], { discardsOutput: true });
    return true;
  } catch (error) {
    if (hasCause(error, "damaged")) return false;
    throw error;
  }
}
