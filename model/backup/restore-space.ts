/** Decides how a restore in place uses a disk that may be too small for both versions of its files. */
import { bytesText } from "../shared/quantity-text.ts";
import { err, ok, type Result } from "../shared/result.ts";

/** The figures of one replicated directory. */
export type SpaceNeed = {
  readonly path: string;
  /** Directories on one disk share its space. */
  readonly device: string;
  /** Free space above the reserve, which may be negative. */
  readonly spareBytes: number;
  /** The space for the differences beside the previous files. */
  readonly stagedBytes: number;
  /** The growth if the previous versions are deleted first. */
  readonly growthBytes: number;
};

/**
 * `stage` keeps the previous files on the disk. The others delete them first: `archive` only those
 * that the archive holds, and `discard` all.
 */
export type SpaceMode = "stage" | "archive" | "discard";

export const NO_SPACE = "not enough space";

/** The first disk that is too small, with its shortfall. */
export function shortfallOf(
  needs: readonly SpaceNeed[],
  kind: "stagedBytes" | "growthBytes",
): { readonly paths: string; readonly bytes: number } | undefined {
  for (const disk of Map.groupBy(needs, ({ device }) => device).values()) {
    const neededBytes = disk.reduce((sum, need) => sum + need[kind], 0);
    const bytes = neededBytes - (disk[0]?.spareBytes ?? 0);
    // A disk that is already below its reserve may be restored if that frees space.
    if (bytes > 0 && (neededBytes > 0 || kind === "stagedBytes"))
      return { paths: disk.map(({ path }) => path).join(", "), bytes };
  }
  return undefined;
}

/** `fallback` is the mode that is allowed if the differences do not fit beside the previous files. */
export function decideSpace(
  needs: readonly SpaceNeed[],
  fallback: Exclude<SpaceMode, "stage"> | undefined,
): Result<SpaceMode, string> {
  const [staged, growth] = [shortfallOf(needs, "stagedBytes"), shortfallOf(needs, "growthBytes")];
  if (staged === undefined) return ok("stage");
  if (growth !== undefined) {
    return err(
      `${NO_SPACE} for ${growth.paths}: ${bytesText(growth.bytes)} are missing even without the present files, and ${bytesText(staged.bytes)} with them. Purge set-aside files or enlarge the disk`,
    );
  }
  if (fallback !== undefined) return ok(fallback);
  return err(
    `${NO_SPACE} for ${staged.paths}: ${bytesText(staged.bytes)} are missing to keep the present files beside the restored ones. Purge set-aside files, enlarge the disk, or add --discard to give the present files up`,
  );
}
