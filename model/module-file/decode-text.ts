import { TextDecoder } from "node:util";
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";

/** Decodes UTF-8, or UTF-16 with a byte order mark. Null if the bytes are invalid. */
export function decodeText(bytes: Uint8Array): string | null {
  try {
    return new TextDecoder(getBOMEncoding(bytes) ?? "utf-8", { fatal: true }).decode(bytes);
  } catch {
    return null;
  }
}

/** Like `JSON.parse`, for the bytes of a file. */
export function parseJsonFile(bytes: Uint8Array): unknown {
  const text = decodeText(bytes);
  if (text === null) throw new SyntaxError("unknown text encoding: save the file as UTF-8");
  return JSON.parse(text);
}
