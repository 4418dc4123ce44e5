/** Reads one module's manifest and content from the node that runs the application. */

import { hash, randomUUID } from "node:crypto";
import { text as textOf } from "node:stream/consumers";
import * as z from "zod/mini";
import { WORK_MS_MAX } from "#model/shared/time-limits.ts";
import { InventoryChanges } from "#model/units/standby/inventory.ts";
import { Entry, Manifest } from "#model/units/standby/manifest.ts";
import { readStream } from "../../../cluster/peer/open-streams.ts";
import type { Peering } from "../../../cluster/peer/peering.ts";
import { type Content, ENTRY_PATHS_MAX, PeerJobs, type PeerRequest } from "./peer-requests.ts";

const READ_MS_MAX = 2 * 60_000;
/** The paths or names of one request must fit a frame. */
const PATH_BYTES_MAX = 500;
const UNFOLLOWED_MAX = 1_000;

export class PeerReader {
  readonly peering: Pick<Peering, "peerId" | "calls">;
  readonly #moduleId: string;
  #last: { readonly digest: string; readonly manifest: Manifest; unfollowed?: string[] } | null =
    null;

  constructor(peering: Pick<Peering, "peerId" | "calls">, moduleId: string) {
    this.peering = peering;
    this.#moduleId = moduleId;
  }

  stream(content: Content): AsyncGenerator<Buffer> {
    const call = (request: PeerRequest, limitMs: number): Promise<unknown> =>
      this.peering.calls.call(randomUUID(), request, AbortSignal.timeout(limitMs));
    return readStream(
      (streamId) =>
        streamId === undefined
          ? call({ kind: "open", moduleId: this.#moduleId, content }, WORK_MS_MAX)
          : call({ kind: "read", streamId }, READ_MS_MAX),
      "it does not run the application",
    );
  }

  /** Returns the same object while the manifest is unchanged. `isFresh`: the peer inspects the application again. */
  async manifest(isFresh: boolean): Promise<Manifest> {
    const text = await textOf(
      this.stream({
        what: "manifest",
        known: this.#last?.digest ?? "",
        isFresh,
        hasInventory: true,
        unfollowed: this.#last?.unfollowed,
      }),
    );
    if (text !== "" || this.#last === null)
      this.#last = { digest: hash("sha256", text), manifest: Manifest.parse(JSON.parse(text)) };
    return this.#last.manifest;
  }

  /** The next request reports that this node has the manifest's login users, except `unfollowed`. */
  acknowledge(manifest: Manifest, unfollowed: string[]): void {
    if (this.#last?.manifest === manifest && unfollowed.length <= UNFOLLOWED_MAX)
      this.#last.unfollowed = unfollowed;
  }

  inventory(cursor: string, isFresh: boolean): Promise<InventoryChanges> {
    return this.#read({ what: "inventory", cursor, isFresh }, InventoryChanges);
  }

  async entries(all: readonly string[]): Promise<Entry[]> {
    const entries: Entry[] = [];
    const short = all.filter((path) => Buffer.byteLength(path) <= PATH_BYTES_MAX);
    for (let at = 0; at < short.length; at += ENTRY_PATHS_MAX) {
      const paths = short.slice(at, at + ENTRY_PATHS_MAX);
      entries.push(...(await this.#read({ what: "entries", paths }, z.array(Entry))));
    }
    return entries;
  }

  jobs(): Promise<PeerJobs> {
    return this.#read({ what: "jobs" }, PeerJobs);
  }

  async #read<T>(content: Content, schema: z.ZodMiniType<T>): Promise<T> {
    return schema.parse(JSON.parse(await textOf(this.stream(content))));
  }
}
