/**
 * Messages of a verification, which compares both copies. `keep` makes the target save its version
 * of a differing file. `entryAsked` and `bytesAsked` let a repair read the target's version.
 */
import type { ByteRange } from "#model/replication/byte-ranges.ts";
import type { WireReader, WireWriter } from "../transport/wire.ts";
import type { FileLocation } from "../tree/tree.ts";
import {
  type Entry,
  isName,
  NAME_BYTES_MAX,
  readEntry,
  readLocation,
  readMany,
  writeEntry,
} from "./wire-entry.ts";

export const VERIFY_VERSION = 16;
export const CHILDREN_MAX = 1024;
export const READ_BYTES_MAX = 128 * 1024;

export type KeepRequest = FileLocation & {
  /** The content that differs. Null if the other node has no entry of this name and type. */
  readonly range: ByteRange | null;
};

export type VerifyRequest =
  /** The verdict `equal` means that the target has kept its version. */
  | (KeepRequest & { readonly kind: "keep" })
  | (FileLocation & { readonly kind: "entryAsked"; readonly skippedChildren: number })
  | (FileLocation & { readonly kind: "bytesAsked"; readonly offsetBytes: number });

export type VerifyResponse =
  | {
      readonly kind: "entry";
      readonly entry: Entry | null;
      readonly children: readonly Uint8Array[];
    }
  | { readonly kind: "bytes"; readonly bytes: Uint8Array };

type VerifyMessage = VerifyRequest | VerifyResponse;

export const VERIFY_KINDS = ["keep", "entryAsked", "entry", "bytesAsked", "bytes"] as const;

export const isVerifyKind = (kind: string | undefined): kind is VerifyMessage["kind"] =>
  VERIFY_KINDS.some((known) => known === kind);

export const isVerifyMessage = (message: { readonly kind: string }): message is VerifyMessage =>
  isVerifyKind(message.kind);

export function writeVerifyMessage(writer: WireWriter, message: VerifyMessage): void {
  switch (message.kind) {
    case "keep":
      writer.u8(message.range === null ? 0 : 1);
      if (message.range === null) return;
      writer.integer(message.range.startBytes);
      writer.integer(message.range.endBytes);
      return;
    case "entryAsked":
      writer.integer(message.skippedChildren);
      return;
    case "bytesAsked":
      writer.integer(message.offsetBytes);
      return;
    case "entry":
      writer.u8(message.entry === null ? 0 : 1);
      if (message.entry !== null) writeEntry(writer, message.entry);
      writer.u16(message.children.length);
      for (const name of message.children) writer.long(name);
      return;
    case "bytes":
      writer.long(message.bytes);
  }
}

export function readVerifyMessage(reader: WireReader, kind: VerifyMessage["kind"]): VerifyMessage {
  switch (kind) {
    case "keep": {
      const location = readLocation(reader);
      if (reader.u8() === 0) return { kind, ...location, range: null };
      const startBytes = reader.integer(0);
      return { kind, ...location, range: { startBytes, endBytes: reader.integer(startBytes) } };
    }
    case "entryAsked":
      return { kind, ...readLocation(reader), skippedChildren: reader.integer(0) };
    case "bytesAsked":
      return { kind, ...readLocation(reader), offsetBytes: reader.integer(0) };
    case "entry": {
      const entry = reader.u8() === 0 ? null : readEntry(reader);
      return { kind, entry, children: readMany(reader, CHILDREN_MAX, readName) };
    }
    case "bytes":
      return { kind, bytes: reader.long(0, READ_BYTES_MAX) };
  }
}

function readName(reader: WireReader): Uint8Array {
  const name = reader.long(0, NAME_BYTES_MAX);
  if (!isName(name)) reader.fail("invalid file name");
  return name;
}
