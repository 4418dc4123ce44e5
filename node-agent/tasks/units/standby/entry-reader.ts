/** Describes a file as an entry. It blocks, so only the inventory's process uses it. */
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { hostname } from "node:os";
import { describeError } from "#model/shared/describe-error.ts";
import { areaOf, withHostName } from "#model/units/standby/inventory.ts";
import type { Entry } from "#model/units/standby/manifest.ts";
import { getxattr } from "../../../platform/linux/file.ts";
import { cString } from "../../../platform/linux/library.ts";
import { pathThrough } from "../../../platform/proc/links.ts";
import { stampOf } from "../../system/stamps.ts";
import type { LocalAccounts } from "./local-accounts.ts";
import type { PackagedFile } from "./packaged-files.ts";

export const CAPABILITY = cString("security.capability");
export const [HOSTS, ANY_HOST] = ["/etc/hosts", "@HOST@"];
/** Another service's database may be huge, and change all the time. */
export const DATA_BYTES_MAX = 256 * 1024;
const CACHED_MAX = 500_000;
const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK, O_NOCTTY } = fs.constants;
/** Another account may swap a file for a link, a FIFO or a device. */
export const READ_FLAGS = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY;

type Content = Pick<Entry, "content" | "capability" | "packaged">;

export const sizeAndTime = ({ size, mtimeMs }: fs.Stats): string =>
  `${size} ${Math.floor(mtimeMs / 1_000)}`;

export const shortHostName = (): string => hostname().replace(/\..*/u, "");

export const portableHosts = (bytes: Buffer): Buffer =>
  Buffer.from(withHostName(bytes.toString("latin1"), shortHostName(), ANY_HOST), "latin1");

export const otherEntry = (path: string, content: string): Entry => ({
  ...{ path, content, type: "other" },
  ...{ mode: 0, owner: "", group: "" },
});

const PODMAN_NETWORK = /^\/etc\/(?:containers\/networks|cni\/net\.d)\/[^/]+$/u;

/** Compose creates its networks on whichever node starts the project, each time with a new id. */
function isComposeNetwork(path: string, held: string): boolean {
  if (!PODMAN_NETWORK.test(path)) return false;
  const [fd, start] = [fs.openSync(held, READ_FLAGS), Buffer.alloc(2 ** 16)];
  try {
    const text = start.toString("latin1", 0, fs.readSync(fd, start));
    return /"(?:io\.podman|com\.docker)\.compose\.project"\s*:/u.test(text);
  } finally {
    fs.closeSync(fd);
  }
}

export class EntryReader {
  accounts: Pick<LocalAccounts, "nameOf" | "ids"> = { ids: "", nameOf: (_, id) => String(id) };
  readonly #contents = new Map<string, readonly [stamp: string, Content]>();
  readonly #buffer = Buffer.allocUnsafe(2 ** 18);

  /** `held` leads to `path` through its directory's descriptor. Null for a socket, FIFO, device or Compose network. */
  read(path: string, held: string, stats: fs.Stats, owner?: PackagedFile): Entry | null {
    const entry = this.attributesOf(path, stats);
    if (stats.isDirectory())
      return { ...entry, type: "directory", ...(owner && { packaged: "pristine" }) };
    try {
      if (stats.isFile()) {
        if (isComposeNetwork(path, held)) return null;
        const changedAtMs = Math.floor(stats.ctimeMs);
        return { ...entry, type: "file", changedAtMs, ...this.contentOf(path, held, stats, owner) };
      }
      if (!stats.isSymbolicLink()) return null;
      const content = fs.readlinkSync(held);
      // Root trusts its own links, so the owner and the target must be those of the same link.
      if (stampOf(fs.lstatSync(held)) !== stampOf(stats)) return null;
      const packaged = owner && isUntouched(stats, owner) ? "pristine" : "changed";
      return { ...entry, type: "link", content, ...(owner && { packaged }) };
    } catch (error) {
      return fs.existsSync(held) ? otherEntry(path, describeError(error)) : null;
    }
  }

  attributesOf(path: string, { uid, gid, mode }: fs.Stats): Omit<Entry, "type"> {
    const [owner, group] = [this.accounts.nameOf("uid", uid), this.accounts.nameOf("gid", gid)];
    return { path, owner, group, mode: mode & 0o7777, content: "" };
  }

  /** Reads a file again only after it has changed. */
  contentOf(path: string, held: string, stats: fs.Stats, owner?: PackagedFile): Content {
    const isData = areaOf(path) === "data" && (stats.mode & 0o111) === 0 && owner === undefined;
    if (isData && stats.size > DATA_BYTES_MAX) return { content: sizeAndTime(stats) };
    const stamp = `${stampOf(stats)} ${owner?.digest}`;
    const [cachedStamp, cached] = this.#contents.get(path) ?? [];
    if (cached !== undefined && cachedStamp === stamp) return cached;
    const fd = fs.openSync(held, READ_FLAGS);
    try {
      if (!fs.fstatSync(fd).isFile()) return { content: stamp };
      const [hash, buffer] = [createHash("sha256"), this.#buffer];
      const packaged = owner && createHash(owner.digest.length === 32 ? "md5" : "sha256");
      if (path === HOSTS) hash.update(portableHosts(fs.readFileSync(fd)));
      for (let length = 1; length > 0;) {
        length = fs.readSync(fd, buffer);
        for (const one of [hash, packaged]) one?.update(buffer.subarray(0, length));
      }
      const length = getxattr(cString(pathThrough(fd)), CAPABILITY, buffer, 64);
      const content: Content = {
        content: hash.digest("hex"),
        ...(length > 0 && { capability: buffer.toString("base64", 0, length) }),
        ...(packaged && {
          packaged: packaged.digest("hex") === owner?.digest ? "pristine" : "changed",
        }),
      };
      if (this.#contents.size > CACHED_MAX) this.#contents.clear();
      this.#contents.set(path, [stamp, content]);
      return content;
    } finally {
      fs.closeSync(fd);
    }
  }
}

export const isUntouched = (stats: fs.Stats, { installed }: PackagedFile): boolean =>
  stats.ctimeMs <= installed.ctimeMs && stats.mtimeMs <= installed.mtimeMs;
