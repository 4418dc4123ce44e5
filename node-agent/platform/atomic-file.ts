/**
 * Atomic, durable file replacement: write a temporary file, flush it, rename it and flush the
 * directory (rename(2) alone does not survive a power cut; see fsync(2)). Most functions are
 * synchronous, so that callers cannot act on state before it is on disk.
 */

import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { open, rename, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { replaceFile } from "./files/replace-file.ts";
import { host } from "./host.ts";

export function writeFileDurably(path: string, content: string | Uint8Array, mode = 0o600): void {
  replaceFile(path, content, { mode, ignoresUmask: true, flush: true, rename: host.replaceFile });
  syncDirectory(dirname(path));
}

export function syncDirectory(path: string): void {
  host.syncDirectory(path);
}

/** The result of reading a checksummed file. Callers must not treat `damaged` as `none`. */
export type ReadRecord =
  | { readonly kind: "none" }
  | { readonly kind: "damaged"; readonly detail: string }
  | { readonly kind: "read"; readonly value: unknown };

const digestOf = (text: string): string => createHash("sha256").update(text).digest("hex");

/** Writes JSON with its SHA-256 on the first line, so that corruption is detected. */
export function writeRecord(path: string, value: unknown): void {
  writeFileDurably(path, recordText(value));
}

/** Like `writeRecord`, without blocking the calling thread on a busy disk. Linux only. */
export async function writeRecordAsync(path: string, value: unknown): Promise<void> {
  await writeFileDurablyAsync(path, recordText(value));
}

/** For a private directory, on any system. Flushes the file but not the rename. */
export async function replaceFileAsync(path: string, content: string | Uint8Array): Promise<void> {
  await writeFile(`${path}.new`, content, { mode: 0o600, flush: true });
  await rename(`${path}.new`, path);
}

export async function writeFileDurablyAsync(
  path: string,
  content: string | Uint8Array,
): Promise<void> {
  await replaceFileAsync(path, content);
  await using directory = await open(dirname(path), "r");
  await directory.sync();
}

export function recordText(value: unknown): string {
  const text = JSON.stringify(value);
  return `${digestOf(text)}\n${text}\n`;
}

export function readRecord(path: string): ReadRecord {
  let content: string;
  try {
    content = readFileSync(path, "utf8");
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT")
      return { kind: "none" };
    return { kind: "damaged", detail: String(error) };
  }
  const [digest, text, ...rest] = content.split("\n");
  if (text === undefined || rest.join("") !== "" || digestOf(text) !== digest) {
    return { kind: "damaged", detail: `${path} does not match its checksum` };
  }
  return { kind: "read", value: JSON.parse(text) };
}
