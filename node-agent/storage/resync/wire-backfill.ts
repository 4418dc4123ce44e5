/**
 * The resync protocol's messages for checkpoints and for the *backfill*, which sends large files'
 * content in the live stream. `pin` makes the target open a file, and gives the file a `number`.
 */
import { assertNever } from "#model/shared/assert.ts";
import type { WireReader, WireWriter } from "../transport/wire.ts";
import type { Extent } from "../tree/content.ts";
import type { FileLocation } from "../tree/tree.ts";
import type { Checkpoint } from "./resync.ts";
import { HASH_BYTES, readLocation, readMany } from "./wire-entry.ts";

/** Files of one backfill. Each takes a descriptor on both nodes, and time in the pause. */
export const PINNED_MAX = 4096;
export const DIGESTS_MAX = 1024;
const POINT_BYTES_MAX = 256;

/** What the target has in an extent: data with this hash, only a hole, or anything else. */
export type Digest = Uint8Array | "hole" | "unknown";
const DIGEST_KINDS = ["unknown", "hole", "hash"] as const;

export type BackfillRequest =
  /** May the stream overwrite this file? The verdict `equal` means yes. */
  | (FileLocation & { readonly kind: "defer" })
  | (FileLocation & { readonly kind: "pin"; readonly number: number })
  | { readonly kind: "unpin"; readonly number: number }
  | { readonly kind: "digestsAsked"; readonly number: number; readonly extents: readonly Extent[] }
  /** Follows its `remaining` parts. The target responds when its disk has the checkpoint. */
  | ({ readonly kind: "checkpoint" } & Omit<Checkpoint, "remaining">)
  | { readonly kind: "cursorAsked" | "backfilled" };

export type BackfillResponse =
  | { readonly kind: "digests"; readonly digests: readonly Digest[] }
  | { readonly kind: "cursor"; readonly cursor: FileLocation | null };

export type BackfillMessage = BackfillRequest | BackfillResponse;

export const BACKFILL_KINDS = [
  "defer",
  "pin",
  "unpin",
  "digestsAsked",
  "digests",
  "checkpoint",
  "cursorAsked",
  "cursor",
  "backfilled",
] as const;

export const isBackfillKind = (kind: string | undefined): kind is BackfillMessage["kind"] =>
  BACKFILL_KINDS.some((known) => known === kind);

export const isBackfillMessage = (message: { readonly kind: string }): message is BackfillMessage =>
  isBackfillKind(message.kind);

export function writeBackfillMessage(writer: WireWriter, message: BackfillMessage): void {
  if ("number" in message) writer.u16(message.number);
  if ("point" in message) writer.long(Buffer.from(message.point));
  if ("cursor" in message) {
    writer.u8(message.cursor?.tree ?? 0);
    writer.long(message.cursor?.path ?? new Uint8Array());
  }
  if ("extents" in message) {
    writer.u16(message.extents.length);
    for (const extent of message.extents) writeExtent(writer, extent);
  }
  if ("digests" in message) {
    writer.u16(message.digests.length);
    for (const digest of message.digests) writeDigest(writer, digest);
  }
}

export function readBackfillMessage(
  reader: WireReader,
  kind: BackfillMessage["kind"],
): BackfillMessage {
  switch (kind) {
    case "defer":
      return { kind, ...readLocation(reader) };
    case "pin":
      return { kind, ...readLocation(reader), number: readNumber(reader) };
    case "unpin":
      return { kind, number: readNumber(reader) };
    case "digestsAsked":
      return {
        kind,
        number: readNumber(reader),
        extents: readMany(reader, DIGESTS_MAX, readExtent),
      };
    case "digests":
      return { kind, digests: readMany(reader, DIGESTS_MAX, readDigest) };
    case "checkpoint": {
      const point = reader.long(0, POINT_BYTES_MAX).toString();
      return { kind, point, cursor: readCursor(reader) };
    }
    case "cursor":
      return { kind, cursor: readCursor(reader) };
    case "cursorAsked":
    case "backfilled":
      return { kind };
    default:
      return assertNever(kind);
  }
}

function readNumber(reader: WireReader): number {
  const number = reader.u16();
  if (number >= PINNED_MAX) reader.fail("file number out of bounds");
  return number;
}

function readCursor(reader: WireReader): FileLocation | null {
  const { tree, path } = readLocation(reader);
  return path.length === 0 ? null : { tree, path: Uint8Array.from(path) };
}

function writeExtent(writer: WireWriter, extent: Extent): void {
  writer.integer(extent.offsetBytes);
  writer.integer(extent.lengthBytes);
  writer.u8(extent.isHole ? 1 : 0);
}

function readExtent(reader: WireReader): Extent {
  return {
    offsetBytes: reader.integer(0),
    lengthBytes: reader.integer(1),
    isHole: reader.u8() === 1,
  };
}

function writeDigest(writer: WireWriter, digest: Digest): void {
  writer.u8(DIGEST_KINDS.indexOf(typeof digest === "string" ? digest : "hash"));
  if (typeof digest !== "string") writer.raw(digest);
}

function readDigest(reader: WireReader): Digest {
  const kind = DIGEST_KINDS[reader.u8()];
  if (kind === undefined) reader.fail("unknown digest type");
  return kind === undefined || kind === "hash" ? Uint8Array.from(reader.raw(HASH_BYTES)) : kind;
}
