/**
 * Decodes a module's files and cluster.xml. An archive is stored as it was uploaded, so these rules
 * are part of the stored format: a change could misread an installed module. Other files use
 * decode-text.ts.
 */
import { isAscii, isUtf8 } from "node:buffer";
import { TextDecoder } from "node:util";

const DECLARATION = /^(<\?xml[^>]*?encoding\s*=\s*["'])([\w.:-]+)/u;

function detectEncoding(bytes: Uint8Array): string {
  const [first, second] = bytes;
  if (first === 0xff || (first !== 0 && second === 0)) return "utf-16le";
  if (first === 0xfe || first === 0) return "utf-16be";
  // Editors save UTF-8 and keep an old declaration. Accented 8-bit text is almost never valid UTF-8.
  if (isUtf8(bytes) && !isAscii(bytes)) return "utf-8";
  const head = String.fromCharCode(...bytes.subarray(0, 200));
  const declared = DECLARATION.exec(head)?.[2] ?? "utf-8";
  // .NET declares UTF-16 for text that is then saved as UTF-8.
  return /^(utf-?16|us-ascii)/iu.test(declared) ? "utf-8" : declared;
}

/**
 * Uses the byte order mark, else the XML declaration, else UTF-8. The result has no mark and declares
 * UTF-8. Null if the encoding is unknown or the bytes are invalid in it.
 */
export function decodeModuleText(bytes: Uint8Array): string | null {
  try {
    const text = new TextDecoder(detectEncoding(bytes), { fatal: true }).decode(bytes);
    return text.replace(DECLARATION, (whole, before: string, name: string) =>
      /^utf-8$/iu.test(name) ? whole : `${before}UTF-8`,
    );
  } catch {
    return null;
  }
}
