import { Buffer, isAscii, isUtf8 } from "node:buffer";
import { crc32 } from "node:zlib";
import { type Entry, getFileNameLowLevel, type ZipFile } from "yauzl";
import { quote } from "../module/problem.ts";
import { err, ok, type Result } from "../shared/result.ts";
import { ARCHIVE_LIMITS, type ArchiveError, type ModuleFile, whyNotPath } from "./module-files.ts";
import { isJunkFile } from "./normalize-files.ts";

/** PKWARE APPNOTE.TXT 4.4.4: bit 3, sizes and checksum follow the data. */
const HAS_DESCRIPTOR = 0x0008;
/** APPNOTE.TXT 4.4.2: host system 3 is Unix, which stores the mode in the external attributes. */
const HOST_UNIX = 3;
/** APPNOTE.TXT 4.6.9: another name for the entry, which other programs would use. */
const UNICODE_PATH_FIELD = 0x7075;
/** inode(7): the file types, and the setuid, setgid and sticky bits. */
const [KIND_MASK, KIND_FILE, KIND_DIRECTORY, SPECIAL_BITS] = [0o170000, 0o100000, 0o040000, 0o7000];

export type ValidEntry = {
  readonly entry: Entry;
  readonly path: string;
  readonly isDirectory: boolean;
  /** Null: made on a system without modes. */
  readonly mode: 0o644 | 0o755 | null;
  /** Never unpacked. */
  readonly isSkipped: boolean;
};

/** Many archivers write UTF-8 without the flag for it, and macOS decomposes accents. */
function entryName({ fileNameRaw, generalPurposeBitFlag, extraFields }: Entry): string {
  const name = isUtf8(fileNameRaw)
    ? fileNameRaw.toString()
    : getFileNameLowLevel(generalPurposeBitFlag, fileNameRaw, extraFields, true);
  return name.normalize("NFC").replaceAll("\\", "/");
}

export function validateEntry(entry: Entry): Result<ValidEntry, ArchiveError> {
  const name = entryName(entry);
  const refuse = (kind: ArchiveError["kind"], reason: string) =>
    err({ kind, message: `entry ${quote(name)} ${reason}` });
  const isDirectory = name.endsWith("/");
  const path = name.replace(/^(\.\/)+|\/$/gu, "");
  if (name === "./" || isJunkFile(path)) {
    return ok({ entry, path, isDirectory, mode: null, isSkipped: true });
  }
  const problem = whyNotPath(path);
  if (problem !== null) return refuse("unsafeName", problem);
  if (isAscii(entry.fileNameRaw) && entry.extraFields.some(({ id }) => id === UNICODE_PATH_FIELD)) {
    return refuse("unsafeName", "has conflicting names in its zip headers");
  }
  const attributes = entry.externalFileAttributes >>> 16;
  const kind = attributes & KIND_MASK;
  if (kind !== 0 && kind !== (isDirectory ? KIND_DIRECTORY : KIND_FILE)) {
    return refuse("unsafeEntry", "is a symbolic link, a device or another special file");
  }
  if (!isDirectory && (attributes & SPECIAL_BITS) !== 0)
    return refuse("unsafeEntry", "is setuid, setgid or sticky");
  if (entry.isEncrypted()) return refuse("unsafeEntry", "is encrypted");
  if (!entry.canDecodeFileData())
    return refuse("unsafeEntry", "uses an unsupported compression method: use store or deflate");
  if (isDirectory && (entry.uncompressedSize !== 0 || entry.compressedSize > 2)) {
    return refuse("unsafeEntry", "is a directory with content");
  }
  const isUnix = entry.versionMadeBy >>> 8 === HOST_UNIX;
  const mode = (attributes & 0o111) !== 0 ? 0o755 : 0o644;
  return ok({ entry, path, isDirectory, mode: isUnix ? mode : null, isSkipped: false });
}

/** The entry's byte range, from its local header, which must match the central directory. */
export async function locateEntry(
  zip: ZipFile,
  { entry, path }: ValidEntry,
): Promise<Result<{ start: number; end: number; hasDescriptor: boolean }, ArchiveError>> {
  const local = await zip.readLocalFileHeaderPromise(entry);
  const isSame =
    local.fileName.equals(entry.fileNameRaw) &&
    local.compressionMethod === entry.compressionMethod &&
    local.generalPurposeBitFlag === entry.generalPurposeBitFlag;
  const hasDescriptor = (local.generalPurposeBitFlag & HAS_DESCRIPTOR) !== 0;
  const isSameSize =
    hasDescriptor ||
    (local.compressedSize === entry.compressedSize &&
      local.uncompressedSize === entry.uncompressedSize &&
      local.crc32 === entry.crc32);
  if (!isSame || !isSameSize) {
    const message = `entry ${quote(path)} has inconsistent zip headers: recreate the zip archive`;
    return err({ kind: "damaged", message });
  }
  const start = entry.relativeOffsetOfLocalHeader;
  return ok({ start, end: local.fileDataStart + entry.compressedSize, hasDescriptor });
}

/** Inflates one file up to `bytesMax` and verifies its checksum. */
export async function readEntry(
  zip: ZipFile,
  { entry, path, mode }: ValidEntry,
  bytesMax: number,
): Promise<Result<ModuleFile, ArchiveError>> {
  const { ratioFreeBytes, ratioMax } = ARCHIVE_LIMITS;
  const byRatio = Math.max(ratioFreeBytes, entry.compressedSize * ratioMax);
  const stream = await zip.openReadStreamPromise(entry);
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of stream) {
    if (!Buffer.isBuffer(chunk)) break;
    length += chunk.length;
    if (length > bytesMax || length > byRatio) {
      stream.destroy();
      const message = `entry ${quote(path)} exceeds the unpacked size limit`;
      return err({ kind: "tooLarge", message });
    }
    chunks.push(chunk);
  }
  const bytes = Buffer.concat(chunks, length);
  if (length !== entry.uncompressedSize || crc32(bytes) !== entry.crc32) {
    return err({ kind: "damaged", message: `entry ${quote(path)} does not match its checksum` });
  }
  return ok({ path, mode: mode ?? (path.startsWith("bin/") ? 0o755 : 0o644), bytes });
}
