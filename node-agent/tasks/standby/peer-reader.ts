/** Reads one module's manifest and content from the node that runs the application. */

import { hash, randomUUID } from "node:crypto";
import { text as textOf } from "node:stream/consumers";
import * as z from "zod/mini";
import { WORK_MS_MAX } from "#model/shared/time-limits.ts";
import { Manifest } from "#model/standby/manifest.ts";
import { PeerUnavailable } from "../../cluster/peer/peer-calls.ts";
import type { Peering } from "../../cluster/peer/peering.ts";
import {
  Chunk,
  type Content,
  GONE_PATHS_MAX,
  PeerJobs,
  type PeerRequest,
} from "./peer-requests.ts";

const READ_MS_MAX = 2 * 60_000;
const PATHS_LENGTH_MAX = 500;

export class PeerReader {
  readonly peering: Pick<Peering, "peerId" | "calls">;
  readonly #moduleId: string;
  #last: { readonly digest: string; readonly manifest: Manifest } | null = null;

  constructor(peering: Pick<Peering, "peerId" | "calls">, moduleId: string) {
    this.peering = peering;
    this.#moduleId = moduleId;
  }

  async *stream(content: Content): AsyncGenerator<Buffer> {
    let request: PeerRequest = { kind: "open", moduleId: this.#moduleId, content };
    for (;;) {
      const limitMs: number = request.kind === "open" ? WORK_MS_MAX : READ_MS_MAX;
      const chunk: Chunk = Chunk.parse(
        await this.peering.calls.call(randomUUID(), request, AbortSignal.timeout(limitMs)),
      );
      if (chunk === null) throw new PeerUnavailable("it does not run the application");
      yield Buffer.from(chunk.data, "base64");
      if (chunk.streamId === undefined) return;
      request = { kind: "read", streamId: chunk.streamId };
    }
  }

  /** Returns the same object while the manifest is unchanged. `isFresh`: the peer inspects the application again. */
  async manifest(isFresh: boolean): Promise<Manifest> {
    const text = await textOf(
      this.stream({ what: "manifest", known: this.#last?.digest ?? "", isFresh }),
    );
    if (text !== "" || this.#last === null)
      this.#last = { digest: hash("sha256", text), manifest: Manifest.parse(JSON.parse(text)) };
    return this.#last.manifest;
  }

  async gone(all: readonly string[]): Promise<string[]> {
    const gone: string[] = [];
    const short = all.filter((path) => path.length <= PATHS_LENGTH_MAX);
    for (let at = 0; at < short.length; at += GONE_PATHS_MAX) {
      const paths = short.slice(at, at + GONE_PATHS_MAX);
      const listed = z
        .array(z.string())
        .parse(JSON.parse(await textOf(this.stream({ what: "gone", paths }))));
      gone.push(...paths.filter((path) => listed.includes(path)));
    }
    return gone;
  }

  async jobs(): Promise<PeerJobs> {
    return PeerJobs.parse(JSON.parse(await textOf(this.stream({ what: "jobs" }))));
  }
}
