/** The content that a peer is reading, one chunk for each request. */
import { randomUUID } from "node:crypto";
import * as z from "zod/mini";
import { Id } from "#model/contract/common.ts";
import { PeerUnavailable } from "./peer-calls.ts";

/** `streamId` is absent from the last chunk. Null: the peer does not offer this content now. */
export const Chunk = z.nullable(z.object({ data: z.string(), streamId: z.optional(Id) }));
export type Chunk = z.infer<typeof Chunk>;

/** In Base64, this fits one frame of the link. */
const CHUNK_BYTES = 45_000;
const STREAMS_MAX = 16;
const IDLE_MS_MAX = 60_000;

type Source = AsyncIterable<Buffer> | Iterable<Buffer>;
type Stream = {
  readonly peerId: string;
  readonly chunks: AsyncGenerator<Buffer>;
  readonly timer: NodeJS.Timeout;
};

/** Every chunk but the last is full. */
async function* inChunks(source: Source): AsyncGenerator<Buffer> {
  let rest: Buffer = Buffer.alloc(0);
  for await (const bytes of source) {
    rest = rest.length === 0 ? bytes : Buffer.concat([rest, bytes]);
    for (; rest.length >= CHUNK_BYTES; rest = rest.subarray(CHUNK_BYTES))
      yield rest.subarray(0, CHUNK_BYTES);
  }
  yield rest;
}

/** `request` opens the stream if it gets no id. `whyAbsent` explains a peer that offers nothing. */
export async function* readStream(
  request: (streamId: string | undefined) => Promise<unknown>,
  whyAbsent: string,
): AsyncGenerator<Buffer> {
  let streamId: string | undefined;
  do {
    const chunk = Chunk.parse(await request(streamId));
    if (chunk === null) throw new PeerUnavailable(whyAbsent);
    yield Buffer.from(chunk.data, "base64");
    ({ streamId } = chunk);
  } while (streamId !== undefined);
}

export class OpenStreams {
  readonly #streams = new Map<string, Stream>();

  open(peerId: string, source: Source): Promise<Chunk> {
    if (this.#streams.size >= STREAMS_MAX) throw new Error("too many transfers are open");
    return this.#next(peerId, inChunks(source));
  }

  read(peerId: string, streamId: string): Promise<Chunk> {
    const stream = this.#streams.get(streamId);
    if (stream?.peerId !== peerId) throw new Error("the transfer has timed out");
    clearTimeout(stream.timer);
    this.#streams.delete(streamId);
    return this.#next(peerId, stream.chunks);
  }

  async #next(peerId: string, chunks: AsyncGenerator<Buffer>): Promise<Chunk> {
    const bytes: Buffer = (await chunks.next()).value;
    const data = bytes.toString("base64");
    if (bytes.length < CHUNK_BYTES) return { data };
    const streamId = randomUUID();
    const timer = setTimeout(() => {
      this.#streams.delete(streamId);
      chunks.return(undefined).catch(() => undefined);
    }, IDLE_MS_MAX).unref();
    this.#streams.set(streamId, { peerId, chunks, timer });
    return { data, streamId };
  }
}
