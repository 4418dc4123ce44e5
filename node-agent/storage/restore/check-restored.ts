/** Checks that a restore leaves nothing of its source out. */
import { lstat } from "node:fs/promises";
import { areNested } from "#model/backup/match-paths.ts";
import { S_IFREG } from "../../platform/linux/file.ts";
import { isFileMounted } from "../files/file-mount.ts";
import { nullIfMissing } from "../files/file-version.ts";
import { typeOf } from "../tree/entries.ts";
import { statusOf } from "../tree/file-attributes.ts";
import { bytesOf, OPEN_ENTRY, showPath } from "../tree/tree.ts";
import type { DeltaFolder } from "./delta-folder.ts";
import type { Planned } from "./delta-stager.ts";
import { graftOf } from "./grafts.ts";
import { knownPath, type OriginPath } from "./origin.ts";
import { readList } from "./tree-list.ts";

const describe = ({ kind, path }: Pick<OriginPath, "kind" | "path">): string =>
  `the ${kind === "directory" ? "directory" : "file"} ${path}`;

/** Rejects if a path is a file on one side and a directory on the other. */
export async function requireSameKinds(
  folder: string,
  directories: readonly string[],
  saved: readonly OriginPath[],
): Promise<void> {
  for (const present of directories.map((one) => knownPath(folder, one))) {
    const { path, kind } = present;
    const related = saved.filter((one) => areNested(one.path, path));
    const other = related.find((one) => graftOf(one, present) === undefined);
    if (other !== undefined) {
      const remedy =
        kind === "directory" && other.path === path
          ? "stop the module, remove that directory on both nodes, then repeat the restore"
          : "restore with --to, remove that path from the result, then restore with --from-directory";
      throw new Error(
        `the source has ${describe(other)}, but this node replicates ${describe(present)}: ${remedy}`,
      );
    }
    if (kind === "directory" || related.length === 0 || isFileMounted(path)) continue;
    if ((await lstat(path).catch(nullIfMissing))?.isFile() === false)
      throw new Error(`${path} is not a regular file: move it away, then repeat the restore`);
  }
}

/** Compares the type and size of each top-level entry and staged file, while the undo log can still roll back. */
export function requireRestored(folder: DeltaFolder): void {
  for (const { path, meta, linkTo, staged } of readList<Planned>(folder.file("plan"))) {
    if (path.includes("/") && staged === undefined) continue;
    const isSame = folder.live.with(bytesOf(path), OPEN_ENTRY, (fd) => {
      const { type, sizeBytes } = statusOf(fd);
      const hasSize = type === S_IFREG && linkTo === undefined;
      return type === typeOf(meta) && (!hasSize || sizeBytes === meta.sizeBytes);
    });
    if (isSame !== true)
      throw new Error(
        `${folder.directory.path}/${showPath(bytesOf(path))} differs from its source`,
      );
  }
}
