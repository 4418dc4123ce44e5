import { Buffer } from "node:buffer";
import { type Entry, fromBufferPromise, type ZipFile } from "yauzl";
import { quote } from "../module/problem.ts";
import { err, ok, type Result } from "../shared/result.ts";
import {
  ARCHIVE_LIMITS,
  type ArchiveError,
  CONFIGURATION_PATH,
  type ModuleFile,
  type ModuleFiles,
  PathRegister,
} from "./module-files.ts";
import { normalizeFiles, topFolder } from "./normalize-files.ts";
import { locateEntry, readEntry, type ValidEntry, validateEntry } from "./read-entry.ts";

/** APPNOTE.TXT 4.3.7, 4.3.16: the first signature of an archive, and its end record. */
const LOCAL_HEADER = 0x04034b50;
const END_RECORD_LENGTH = 22;
/** APPNOTE.TXT 4.3.9: at most a signature, a checksum and two 64-bit sizes behind the data. */
const DESCRIPTOR_LENGTH_MAX = 24;

type Read<T> = Promise<Result<T, ArchiveError>>;

/** Reads a complete `.safe` archive. Invalid content returns an error and never throws. */
export async function readModuleArchive(archive: Uint8Array): Read<ModuleFiles> {
  const { packedBytesMax } = ARCHIVE_LIMITS;
  if (archive.byteLength > packedBytesMax) {
    return refuse("tooLarge", `the archive is larger than ${packedBytesMax} bytes`);
  }
  const bytes = Buffer.from(archive.buffer, archive.byteOffset, archive.byteLength);
  if (bytes.length < END_RECORD_LENGTH || bytes.readUInt32LE(0) !== LOCAL_HEADER) {
    return refuse("notAnArchive", "the file is not a module: expected a zip archive (.safe)");
  }
  // Malformed archives make yauzl throw.
  try {
    const zip = await fromBufferPromise(bytes, {
      lazyEntries: true,
      decodeStrings: false,
      validateEntrySizes: true,
    });
    return await readEntries(zip, bytes);
  } catch (error) {
    const cause = error instanceof Error ? error.message : String(error);
    return refuse("damaged", `the archive cannot be read: ${quote(cause).slice(1, -1)}`);
  }
}

async function readEntries(zip: ZipFile, bytes: Buffer): Read<ModuleFiles> {
  const listed = await listEntries(zip);
  if (!listed.ok) return listed;
  const accounted = await accountForAllBytes(zip, listed.value, bytes);
  if (!accounted.ok) return accounted;
  const files: ModuleFile[] = [];
  let remainingBytes: number = ARCHIVE_LIMITS.unpackedBytesMax;
  const toUnpack = listed.value.filter(({ isDirectory, isSkipped }) => !isDirectory && !isSkipped);
  const top = topFolder(toUnpack.map(({ path }) => path));
  for (const entry of toUnpack) {
    const file = await readEntry(
      zip,
      { ...entry, path: entry.path.slice(top.length) },
      remainingBytes,
    );
    if (!file.ok) return file;
    remainingBytes -= file.value.bytes.length;
    files.push(file.value);
  }
  if (!files.some(({ path }) => path === CONFIGURATION_PATH)) {
    return refuse("noConfiguration", `the archive has no ${CONFIGURATION_PATH}`);
  }
  return ok(normalizeFiles(files).toSorted((a, b) => (a.path < b.path ? -1 : 1)));
}

async function listEntries(zip: ZipFile): Read<readonly ValidEntry[]> {
  const { entriesMax, unpackedBytesMax } = ARCHIVE_LIMITS;
  if (zip.entryCount > entriesMax) {
    return refuse("tooLarge", `the archive has more than ${entriesMax} entries`);
  }
  const register = new PathRegister();
  const entries: ValidEntry[] = [];
  let declaredBytes = 0;
  for await (const entry of zip.eachEntry()) {
    const validated = validateEntry(entry);
    if (!validated.ok) return validated;
    const { path, isDirectory, isSkipped } = validated.value;
    const clash = isSkipped ? null : register.add(path, isDirectory);
    if (clash !== null) return refuse("unsafeName", `entry ${quote(path)} ${clash}`);
    declaredBytes += entry.uncompressedSize;
    if (declaredBytes > unpackedBytesMax) {
      return refuse("tooLarge", `the archive unpacks to more than ${unpackedBytesMax} bytes`);
    }
    entries.push(validated.value);
  }
  return ok(entries);
}

/**
 * Entries must be contiguous from the first byte to the central directory, which must reach the end
 * record. An overlap indicates a zip bomb, and a gap a hidden file such as a prepended script.
 */
async function accountForAllBytes(
  zip: ZipFile,
  entries: readonly ValidEntry[],
  bytes: Buffer,
): Read<null> {
  const end = bytes.length - END_RECORD_LENGTH - zip.comment.length;
  // git archive stores the commit id as the comment.
  const isCommentText = /^[\w .,-]*$/u.test(bytes.toString("latin1", end + END_RECORD_LENGTH));
  const directoryLength = bytes.readUInt32LE(end + 12);
  const directoryStart = bytes.readUInt32LE(end + 16);
  const recorded = entries.reduce((sum, { entry }) => sum + recordLength(entry), 0);
  const isContiguous = directoryStart + directoryLength === end && recorded === directoryLength;
  if (!isCommentText || !isContiguous) {
    return refuse(
      "notAnArchive",
      "the archive contains data outside its entries: recreate the zip archive",
    );
  }
  const spans: { start: number; end: number; hasDescriptor: boolean }[] = [];
  for (const entry of entries) {
    const span = await locateEntry(zip, entry);
    if (!span.ok) return span;
    spans.push(span.value);
  }
  spans.sort((a, b) => a.start - b.start);
  let [next, slack] = [0, 0];
  for (const span of [...spans, { start: directoryStart, end, hasDescriptor: false }]) {
    if (span.start < next) return refuse("damaged", "entries of the archive overlap");
    if (span.start > next + slack) {
      return refuse(
        "notAnArchive",
        "the archive contains data outside its entries: recreate the zip archive",
      );
    }
    [next, slack] = [span.end, span.hasDescriptor ? DESCRIPTOR_LENGTH_MAX : 0];
  }
  return ok(null);
}

/** APPNOTE.TXT 4.3.12: a record of the central directory, whose fixed part has 46 bytes. */
const recordLength = (entry: Entry): number =>
  46 + entry.fileNameLength + entry.extraFieldLength + entry.fileCommentLength;

const refuse = (kind: ArchiveError["kind"], message: string) => err({ kind, message });
