/** Measures and hashes the files of the path watch. A file is read again only after it has changed. */
import { createHash } from "node:crypto";
import { stat } from "node:fs/promises";
import { readRegularFile } from "../../../platform/safe-path.ts";

const FILE_BYTES_MAX = 1024 * 1024;
/** 132 bits. */
const DIGEST_LENGTH = 22;
const ADDRESS = /\b\d{1,3}(?:\.\d{1,3}){3}\b|[\da-f]{0,4}(?::[\da-f]{0,4}){2,7}/giu;

/** Null: the file does not exist. Undefined: it cannot be compared. */
export type Digest = string | null | undefined;

export class LocalDisk {
  #known = new Map<string, { readonly stamp: string; readonly digest: string }>();

  /** Null if the path is not a regular file. */
  async sizeOf(path: string): Promise<number | null> {
    const stats = await stat(path).catch(() => null);
    return stats?.isFile() ? stats.size : null;
  }

  /** A node's own address has to differ between the nodes, so all `nodeAddresses` count as equal. */
  async digestsOf(
    paths: readonly string[],
    nodeAddresses: readonly string[],
  ): Promise<Map<string, Digest>> {
    const digests = new Map<string, Digest>();
    for (const path of paths) {
      const digest = await this.#digestOf(path, nodeAddresses).catch(
        ({ code }: NodeJS.ErrnoException) =>
          code === "ENOENT" || code === "ENOTDIR" ? null : undefined,
      );
      digests.set(path, digest);
    }
    this.#known = new Map([...this.#known].filter(([path]) => digests.has(path)));
    return digests;
  }

  async #digestOf(path: string, nodeAddresses: readonly string[]): Promise<Digest> {
    const stats = await stat(path);
    if (!stats.isFile() || stats.size > FILE_BYTES_MAX) return undefined;
    const stamp = [stats.ino, stats.size, stats.ctimeMs, ...nodeAddresses].join();
    const known = this.#known.get(path);
    if (known?.stamp === stamp) return known.digest;
    const raw = (await readRegularFile(path, FILE_BYTES_MAX)).toString("latin1");
    const text = nodeAddresses.some((address) => raw.includes(address))
      ? raw.replace(ADDRESS, (found) => (nodeAddresses.includes(found) ? "NODE" : found))
      : raw;
    // A server that rewrites its own configuration may list the settings in hash order.
    const lines = text.split("\n").sort().join("\n");
    const digest = createHash("sha256").update(lines).digest("base64").slice(0, DIGEST_LENGTH);
    this.#known.set(path, { stamp, digest });
    return digest;
  }
}
