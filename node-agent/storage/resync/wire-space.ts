/** The resync protocol's messages that save space on the target. They change no content and get no response. */
import type { ByteRange } from "#model/replication/byte-ranges.ts";
import type { WireReader, WireWriter } from "../transport/wire.ts";
import type { FileLocation } from "../tree/tree.ts";
import { readLocation } from "./wire-entry.ts";

export const SPACE_KINDS = ["shared", "unallocated"] as const;

export type SpaceMessage = FileLocation &
  ByteRange &
  /** On the source, the range has the same blocks as `original` has from `originalBytes` on. */
  (
    | { readonly kind: "shared"; readonly original: FileLocation; readonly originalBytes: number }
    /** On the source, the range has no blocks. A `fileEnd` follows. */
    | { readonly kind: "unallocated" }
  );

export const isSpaceKind = (kind: string | undefined): kind is SpaceMessage["kind"] =>
  SPACE_KINDS.some((known) => known === kind);

export const isSpaceMessage = (message: { readonly kind: string }): message is SpaceMessage =>
  isSpaceKind(message.kind);

export function writeSpaceMessage(writer: WireWriter, message: SpaceMessage): void {
  writer.integer(message.startBytes);
  writer.integer(message.endBytes);
  if (message.kind !== "shared") return;
  writer.u8(message.original.tree);
  writer.long(message.original.path);
  writer.integer(message.originalBytes);
}

export function readSpaceMessage(reader: WireReader, kind: SpaceMessage["kind"]): SpaceMessage {
  const location = readLocation(reader);
  const startBytes = reader.integer(0);
  const range = { ...location, startBytes, endBytes: reader.integer(startBytes + 1) };
  if (kind === "unallocated") return { kind, ...range };
  return { kind, ...range, original: readLocation(reader), originalBytes: reader.integer(0) };
}
