/** Collects the paths that an application uses, resolved and bounded. */

import { realpath, stat } from "node:fs/promises";
import { posix } from "node:path";
import {
  SIGHTINGS_MAX,
  type Sighting,
  type SightingSource,
} from "#model/contract/protect/inspection.ts";
import { isInside } from "#model/module/directory.ts";
import {
  classifyPath,
  isRemoteFileSystem,
  isSystemDirectory,
  parentOf,
} from "#model/protect/classify-path.ts";
import type { Mount } from "../../../platform/proc/mounts.ts";
import { resolveSafely } from "../../../platform/safe-path.ts";
import { linksOn, mountOf } from "../../system/host-paths.ts";

/** More open files of one private directory add no evidence. */
const OPEN_FILES_PER_DIRECTORY_MAX = 4;
const LOOKUPS_MAX = 20_000;
/** A file that is renamed into place gets its last write sooner after its creation. */
const CREATION_MS_MAX = 1_000;
/** Operators keep no configuration there, so a change is the application's even if it was not observed. */
const DATA_FILE = /^\/var\/(?:lib|spool|db|local)\//u;

async function isOverwritten(path: string): Promise<boolean> {
  const stats = await stat(path).catch(() => null);
  // The time is 0 on a file system that does not record it.
  return (
    stats !== null && stats.birthtimeMs > 0 && stats.mtimeMs - stats.birthtimeMs > CREATION_MS_MAX
  );
}

export class Sightings {
  readonly list: Sighting[] = [];
  /** The paths, as they were given, that lead through a symbolic link. */
  readonly linkedPaths = new Set<string>();
  readonly mounts: readonly Mount[];
  /** A bound was reached, so evidence is missing. */
  isTruncated = false;
  readonly #tried = new Set<string>();
  readonly #counts = new Map<string, number>();

  constructor(mounts: readonly Mount[]) {
    this.mounts = mounts;
  }

  /** Ignores a path that is not an existing directory or regular file. */
  async add(
    text: string,
    source: SightingSource,
    by: string,
    isOpen = false,
  ): Promise<Sighting | null> {
    if (!text.startsWith("/")) return null;
    const given = posix.resolve(text);
    const key = `${source} ${source === "added" ? text : given}`;
    if (this.#tried.has(key) || this.#isRedundant(given, source)) return null;
    if (this.#tried.size >= LOOKUPS_MAX || this.list.length >= SIGHTINGS_MAX) {
      this.isTruncated = true;
      return null;
    }
    this.#tried.add(key);
    const found = await this.#resolve(given);
    if (found === null) return null;
    const isWritten = source === "written";
    const isInPlace =
      found.type === "file" &&
      (isWritten || DATA_FILE.test(found.path)) &&
      ((isWritten && isOpen) || (await isOverwritten(found.path)));
    const sighting = { ...found, source, by, ...(isInPlace && { isInPlace }) };
    this.list.push(sighting);
    if (found.path === given || isRemoteFileSystem(found.fileSystem)) return sighting;
    this.linkedPaths.add(given);
    // A release moves a link such as /opt/app/current to another directory beside it.
    for (const { link, target } of await linksOn(given)) {
      const folder = parentOf(link);
      const isOwn = classifyPath(folder).kind === "state" && !isSystemDirectory(folder);
      if (isOwn && isInside(target, folder) && isInside(found.path, target))
        await this.add(folder, "linked", link);
      // So does the renewal of a certificate, but in another part of its directory in /etc.
      const top = /^\/etc\/[^/]+(?=\/)/u.exec(link)?.[0] ?? "/";
      const isSettings = classifyPath(top).kind === "configuration" && !isSystemDirectory(top);
      if (source === "named" && isSettings && isInside(target, top))
        await this.add(top, "linked", link);
    }
    return sighting;
  }

  #isRedundant(path: string, source: SightingSource): boolean {
    if (source !== "read" && source !== "written") return false;
    if (source === "read" && classifyPath(path).reason !== undefined) return true;
    if (isSystemDirectory(parentOf(path))) return false;
    // A database may have thousands of directories, so deep paths count together.
    const key = `${source} ${parentOf(path).split("/").slice(0, 7).join("/")}`;
    const count = (this.#counts.get(key) ?? 0) + 1;
    this.#counts.set(key, count);
    return count > OPEN_FILES_PER_DIRECTORY_MAX;
  }

  async #resolve(given: string): Promise<Pick<Sighting, "path" | "type" | "fileSystem"> | null> {
    const mount = mountOf(this.mounts, given);
    if (mount !== undefined && isRemoteFileSystem(mount.type)) {
      return { path: mount.path, type: "directory", fileSystem: mount.type };
    }
    try {
      const path = await realpath(given);
      const stats = await stat(path);
      if (!stats.isDirectory() && !stats.isFile()) return null;
      // A link is no evidence if its owner cannot use the target. A group may give that access.
      if (
        (stats.mode & 0o020) === 0 &&
        (await resolveSafely(given, { allowsPublic: true })) !== path
      )
        return null;
      const fileSystem = mountOf(this.mounts, path)?.type ?? "unknown";
      return { path, type: stats.isFile() ? "file" : "directory", fileSystem };
    } catch {
      return null;
    }
  }
}
