/** Describes this node's files as the entries of a manifest. */
import { createHash } from "node:crypto";
import { constants, type Stats } from "node:fs";
import { type FileHandle, lstat, readdir } from "node:fs/promises";
import { basename, dirname } from "node:path";
import type { ManifestScope, NeededPath } from "#model/contract/protect/standby.ts";
import { isInside } from "#model/module/directory.ts";
import { isDisposable, prefixesOf } from "#model/protect/classify-path.ts";
import type { Entry } from "#model/standby/manifest.ts";
import { runSteps } from "../../platform/file-steps.ts";
import { getxattr } from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import { readUnchanged, through } from "../../platform/path-walk.ts";
import { pathThrough } from "../../platform/proc/links.ts";
import { type Mount, readMounts } from "../../platform/proc/mounts.ts";
import { DIRECTORY, openSafely } from "../../platform/safe-path.ts";
import { isOnOwnDisk } from "../inspection/host-paths.ts";
import type { LocalAccounts } from "./local-accounts.ts";

export const CAPABILITY = cString("security.capability");
const ENTRIES_MAX = 100_000;
const PERMISSIONS = 0o7777;

type Content = Pick<Entry, "content" | "capability" | "changedAtMs">;
/** File contents by path, which outlast a reader. */
export type DigestCache = Map<string, Content & { readonly stamp: string }>;

/** Rejects unless the path leads to a regular file. */
export async function openRegular(path: string): Promise<FileHandle> {
  const file = await openSafely(
    path,
    constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOCTTY,
  );
  if ((await file.stat()).isFile()) return file;
  await file.close();
  throw new Error(`${path} is not a regular file`);
}

export class EntryReader {
  readonly #accounts: LocalAccounts;
  readonly #cache: DigestCache;
  readonly #mounts: readonly Mount[] = readMounts();

  constructor(accounts: LocalAccounts, cache: DigestCache) {
    this.#accounts = accounts;
    this.#cache = cache;
  }

  isReadable(path: string): boolean {
    return isOnOwnDisk(path, this.#mounts);
  }

  /** Null if there is no directory, regular file or link. `hasContent`: a file is read too. */
  async read(path: string, hasContent: boolean): Promise<Entry | null> {
    const stats = this.isReadable(path) ? await lstat(path).catch(() => null) : null;
    if (stats === null) return null;
    const entry = this.#attributes(path, stats);
    if (stats.isDirectory()) return { ...entry, type: "directory" };
    if (stats.isSymbolicLink()) return await this.#link(path);
    if (!stats.isFile()) return null;
    return { ...entry, type: "file", ...(hasContent && (await this.#content(path, stats))) };
  }

  /** The needed paths with their parents, and the parents of the replicated ones. */
  async readAll(
    paths: readonly NeededPath[],
    { replicated, ignored }: Omit<ManifestScope, "units">,
  ): Promise<Entry[]> {
    const entries = new Map<string, Entry>();
    const visit = async (path: string, root: string): Promise<void> => {
      if ([...replicated, ...ignored].some((outer) => isInside(path, outer))) return;
      const isVolatile = isDisposable(path.slice(root.length));
      const entry = await this.read(path, !isVolatile);
      if (
        entry === null ||
        (isVolatile && (entry.type !== "directory" || path.endsWith("/__pycache__")))
      )
        return;
      if (entries.set(path, entry).size > ENTRIES_MAX)
        throw new Error(`${root} has over ${ENTRIES_MAX} files: replicate it, or ignore it`);
      if (entry.type !== "directory" || isVolatile) return;
      for (const name of await readdir(path).catch(() => [])) await visit(`${path}/${name}`, root);
    };
    for (const { path, kind } of paths) {
      if (kind === "tree") await visit(path, path);
      const entry = entries.has(path) ? null : await this.read(path, false);
      if (entry?.type === "directory" && kind === "directory") entries.set(path, entry);
      if (entry?.type === "file" && kind === "empty") entries.set(path, { ...entry, type: kind });
    }
    const roots = [
      ...paths.map(({ path }) => path).filter((path) => entries.has(path)),
      ...replicated,
    ];
    for (const path of new Set(roots.flatMap((root) => prefixesOf(dirname(root))))) {
      const entry = entries.has(path) ? null : await this.read(path, false);
      if (entry?.type === "directory") entries.set(path, { ...entry, type: "parent" });
    }
    // With the slash as the lowest character, a directory's entries follow it directly.
    const keyOf = ({ path }: Entry): string => path.replaceAll("/", "\0");
    return [...entries.values()].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  }

  #attributes(path: string, { uid, gid, mode }: Stats): Omit<Entry, "type"> {
    const [owner, group] = [this.#accounts.nameOf("uid", uid), this.#accounts.nameOf("gid", gid)];
    return { path, owner, group, mode: mode & PERMISSIONS, content: "" };
  }

  /** Root trusts its own links, so the owner and the target must be those of the same link. */
  async #link(path: string): Promise<Entry> {
    await using parent = await openSafely(dirname(path), DIRECTORY);
    const name = Buffer.from(basename(path)).toString("latin1");
    const stats = await lstat(through(parent.fd, name));
    const target = await runSteps(readUnchanged(parent.fd, name, stats));
    if (target === null) throw new Error(`${path} has changed while it was read`);
    const content = Buffer.from(target, "latin1").toString();
    return { ...this.#attributes(path, stats), type: "link", content };
  }

  async #content(path: string, { ino, size, ctimeMs }: Stats): Promise<Content> {
    const stamp = `${ino} ${size} ${ctimeMs}`;
    const { stamp: cachedStamp, ...cached } = this.#cache.get(path) ?? { stamp: "", content: "" };
    if (cachedStamp === stamp) return cached;
    await using file = await openRegular(path);
    if ((await file.stat()).ino !== ino) throw new Error(`${path} has changed while it was read`);
    const hash = createHash("sha256");
    for await (const chunk of file.createReadStream({ autoClose: false })) hash.update(chunk);
    const value = Buffer.alloc(64);
    const length = getxattr(cString(pathThrough(file.fd)), CAPABILITY, value, value.length);
    const found = {
      content: hash.digest("hex"),
      changedAtMs: Math.floor(ctimeMs),
      ...(length > 0 && { capability: value.toString("base64", 0, length) }),
    };
    if (this.#cache.size > 2 * ENTRIES_MAX) this.#cache.clear();
    this.#cache.set(path, { ...found, stamp });
    return found;
  }
}
