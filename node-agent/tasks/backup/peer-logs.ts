/** Transfers stranded logs (model/backup/stranded-logs.ts) over the link. Since 0.7.0. */
import { randomUUID } from "node:crypto";
import { createReadStream } from "node:fs";
import { mkdtempDisposable } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod/mini";
import { LogSummary } from "#model/backup/archive-logs.ts";
import type { SegmentId } from "#model/backup/stranded-logs.ts";
import { Id, ModuleName } from "#model/contract/common.ts";
import { type Chunk, OpenStreams, readStream } from "../../cluster/peer/open-streams.ts";
import type { PeerCalls } from "../../cluster/peer/peer-calls.ts";
import { segmentPath } from "../../storage/archive/segment.ts";
import type { Restic } from "./restic.ts";
import type { StoredLog } from "./stored-logs.ts";

export const LOG_REQUEST = "archive";
/** This many fit one frame of the link. */
const OFFERED_MAX = 100;
/** The node's own uploads wait meanwhile. */
const OFFER_MS_MAX = 5_000;
const READ_MS_MAX = 60_000;

export const LogRequest = z.object({
  kind: z.literal(LOG_REQUEST),
  moduleId: ModuleName,
  /** Opens a stream. Without this or `streamId`, the answer is an `Offer`. */
  segment: z.optional(z.object({ id: z.string(), number: z.int().check(z.minimum(0)) })),
  streamId: z.optional(Id),
});
export type LogRequest = z.infer<typeof LogRequest>;

const Offer = z.object({ repositoryId: z.optional(z.string()), logs: z.array(LogSummary) });
type Offer = z.infer<typeof Offer>;

export class PeerLogs {
  readonly #calls: Pick<PeerCalls, "call">;
  readonly #moduleId: string;

  constructor(calls: Pick<PeerCalls, "call">, moduleId: string) {
    this.#calls = calls;
    this.#moduleId = moduleId;
  }

  /** Undefined if the peer makes no offer now. */
  offer(): Promise<Offer | undefined> {
    return this.#call({}, OFFER_MS_MAX).then(
      (answer) => Offer.safeParse(answer).data,
      () => undefined,
    );
  }

  read(segment: SegmentId): AsyncGenerator<Buffer> {
    return readStream(
      (streamId) => this.#call(streamId === undefined ? { segment } : { streamId }, READ_MS_MAX),
      "it no longer offers the log",
    );
  }

  #call(fields: Pick<LogRequest, "segment" | "streamId">, limitMs: number): Promise<unknown> {
    const request: LogRequest = { kind: LOG_REQUEST, moduleId: this.#moduleId, ...fields };
    return this.#calls.call(randomUUID(), request, AbortSignal.timeout(limitMs));
  }
}

async function* storedSegment(restic: Restic, log: StoredLog, number: number) {
  await using scratch = await mkdtempDisposable(join(await restic.scratch(""), "run-"));
  const path = segmentPath(log.id, number);
  await restic.restore(log.snapshotId, [
    "--no-lock",
    `--target=${scratch.path}`,
    `--include=/${path}`,
  ]);
  yield* createReadStream(join(scratch.path, path));
}

/** Answers the requests for one module, which the caller accepts only from its peer. */
export class LogServer {
  readonly #streams = new OpenStreams();

  async answer(
    { moduleId, segment, streamId }: LogRequest,
    offer: Pick<Offer, "repositoryId"> & { readonly logs: readonly StoredLog[] },
    restic: Restic,
  ): Promise<Offer | Chunk> {
    if (streamId !== undefined) return await this.#streams.read(moduleId, streamId);
    if (segment === undefined)
      return Offer.parse({ ...offer, logs: offer.logs.slice(-OFFERED_MAX) });
    const log = offer.logs.find(({ id }) => id === segment.id);
    if (log === undefined || segment.number >= log.segments) return null;
    return await this.#streams.open(moduleId, storedSegment(restic, log, segment.number));
  }
}
