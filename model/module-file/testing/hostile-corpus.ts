import { Buffer } from "node:buffer";
import { constants, crc32, deflateRawSync } from "node:zlib";
import type { ArchiveError } from "../module-files.ts";
import { type RawEntry, rawZip } from "./raw-zip.ts";

/**
 * Generated archives of the kinds that have broken other programs. Every entry point for modules is
 * tested with them: the parser, the upload and the CLI.
 */
export type HostileArchive = {
  readonly name: string;
  /** Null: the archive is valid. */
  readonly refusedAs: ArchiveError["kind"] | null;
  readonly make: () => Buffer;
};

const CONFIGURATION: RawEntry = {
  name: "conf/userconfig.xml",
  data: Buffer.from('<!DOCTYPE safe>\n<safe><service mode="light"/></safe>\n'),
};
const SCRIPT: RawEntry = {
  name: "bin/start_both",
  data: Buffer.from("#!/bin/sh\n"),
  mode: 0o100755,
};
const EVIL = Buffer.from("evil");
const MIB = 1024 * 1024;

const archive =
  (...entries: readonly RawEntry[]) =>
  () =>
    rawZip([CONFIGURATION, ...entries]);

const refusedAs =
  (kind: ArchiveError["kind"]) =>
  (name: string, make: () => Buffer): HostileArchive => ({ name, refusedAs: kind, make });
const unsafeName = refusedAs("unsafeName");
const unsafeEntry = refusedAs("unsafeEntry");
const tooLarge = refusedAs("tooLarge");
const damaged = refusedAs("damaged");
const noConfiguration = refusedAs("noConfiguration");
const notAnArchive = refusedAs("notAnArchive");

const withName = (name: string, entryName: string) =>
  unsafeName(`name: ${name}`, archive({ name: Buffer.from(entryName), data: EVIL }));

const NAMES: readonly HostileArchive[] = [
  withName("parent", "../evil"),
  withName("parent inside", "bin/../../evil"),
  withName("absolute", "/tmp/evil"),
  withName("backslash", "..\\evil"),
  withName("drive", "C:/evil"),
  withName("parent and empty", "..//evil"),
  withName("control character", "bin/\u0007evil"),
  withName("NUL-like", "bin/evil\u0000.sh"),
  withName("reserved", "bin/con.sh"),
  withName("300 characters", `bin/${"x".repeat(300)}`),
  withName("300 levels", `${"a/".repeat(300)}evil`),
  withName("newline", "bin/evil\nbin/good"),
  withName("reordered text", "bin/\u202egpj.hs"),
  withName("home", "~/evil"),
  withName("parent behind litter", ".git/../../evil"),
  withName("option", "bin/-rf"),
  withName("empty", ""),
  unsafeName(
    "name: a second one in an extra field",
    archive({
      name: "bin/good",
      data: EVIL,
      extra: Buffer.from("7570090001000000006576696c", "hex"),
    }),
  ),
];

const special = (name: string, mode: number, ...others: RawEntry[]) =>
  unsafeEntry(name, archive({ name: "bin/link", data: Buffer.from("/etc"), mode }, ...others));

const KINDS: readonly HostileArchive[] = [
  special("symbolic link, absolute", 0o120777),
  special("a file through a symbolic link", 0o120777, { name: "bin/link/passwd", data: EVIL }),
  unsafeEntry(
    "symbolic link, relative",
    archive({ name: "bin/link", data: Buffer.from("../../x"), mode: 0o120777 }),
  ),
  special("pipe", 0o010644),
  special("character device", 0o020644),
  special("block device", 0o060644),
  special("socket", 0o140644),
  special("setuid", 0o104755),
  special("setgid", 0o102755),
  unsafeEntry("encrypted", archive({ ...SCRIPT, flags: 1 })),
  unsafeEntry("directory with content", archive({ name: "bin/", data: EVIL, mode: 0o040755 })),
];

/** Deflated zeros. One independent 1 MiB block is repeated, so a gibibyte is cheap to build. */
function packedZeros(mebibytes: number): NonNullable<RawEntry["packed"]> {
  const zeros = Buffer.alloc(MIB);
  const piece = deflateRawSync(zeros, { finishFlush: constants.Z_FULL_FLUSH, level: 9 });
  const last = deflateRawSync(Buffer.alloc(0));
  let checksum = 0;
  for (let count = 0; count < mebibytes; count += 1) checksum = crc32(zeros, checksum);
  const bytes = Buffer.concat([...Array.from({ length: mebibytes }, () => piece), last]);
  return { bytes, size: mebibytes * MIB, checksum };
}

/** Ten archives in each archive, three levels deep. The reader never unpacks the inner ones. */
function nested(level: number): Buffer {
  const data = level === 0 ? Buffer.alloc(MIB) : nested(level - 1);
  return rawZip(Array.from({ length: 10 }, (_, index) => ({ name: `a${index}.zip`, data })));
}

const SIZES: readonly HostileArchive[] = [
  tooLarge("bomb of a gibibyte", () =>
    rawZip([CONFIGURATION, { name: "bin/zeros", packed: packedZeros(1024) }]),
  ),
  tooLarge("bomb under the size limit, by its ratio", () =>
    rawZip([CONFIGURATION, { name: "bin/zeros", packed: packedZeros(40) }]),
  ),
  damaged("bomb that claims to be small", () => {
    const zeros = { name: "bin/zeros", packed: packedZeros(1024), claimedSize: 10 };
    return rawZip([CONFIGURATION, zeros]);
  }),
  damaged("size that lies by one", archive({ name: "bin/x", data: EVIL, claimedSize: 5 })),
  tooLarge("100,000 entries", () => {
    const packed = { bytes: deflateRawSync(Buffer.alloc(0)), size: 0, checksum: 0 };
    return rawZip(Array.from({ length: 100_000 }, (_, index) => ({ name: `f${index}`, packed })));
  }),
  tooLarge(
    "1,001 entries",
    archive(...Array.from({ length: 1000 }, (_, index) => ({ name: `bin/f${index}` }))),
  ),
  noConfiguration("nested three levels by ten", () => nested(2)),
  tooLarge(
    "more than ten mebibytes packed",
    archive({
      name: "bin/x",
      packed: { bytes: Buffer.alloc(11 * MIB), size: 11 * MIB, checksum: 0 },
    }),
  ),
];

/** An entry whose data contains a second complete entry, which the directory also lists. */
function overlapping(): Buffer {
  const inner = rawZip([SCRIPT]);
  const bytes = deflateRawSync(inner, { level: 0 });
  const outer = {
    name: "bin/outer",
    packed: { bytes, size: inner.length, checksum: crc32(inner) },
  };
  // A local header has 30 bytes and the name; RFC 1951 3.2.4: a stored block has 5 before its data.
  return rawZip([outer, { ...SCRIPT, localOffset: 30 + outer.name.length + 5 }, CONFIGURATION]);
}

const CLASHES: readonly HostileArchive[] = [
  unsafeName("a name twice", archive(SCRIPT, SCRIPT)),
  unsafeName("two configurations", archive({ ...CONFIGURATION, data: EVIL })),
  unsafeName("a name twice but for case", archive(SCRIPT, { name: "bin/START_both", data: EVIL })),
  unsafeName("a directory twice but for case", archive(SCRIPT, { name: "Bin/other", data: EVIL })),
  unsafeName(
    "a name twice in two Unicode forms",
    archive({ name: "bin/caf\u00e9" }, { name: "bin/cafe\u0301" }),
  ),
  unsafeName(
    "file and directory",
    archive({ name: "bin", data: EVIL }, { name: "bin/x", data: EVIL }),
  ),
  unsafeName(
    "directory and file",
    archive({ name: "bin/x/", mode: 0o040755 }, { name: "bin/x", data: EVIL }),
  ),
  damaged("overlapping entries", overlapping),
];

const BROKEN: readonly HostileArchive[] = [
  noConfiguration("no configuration", () => rawZip([SCRIPT])),
  notAnArchive("no entry", () => rawZip([])),
  notAnArchive("no byte", () => Buffer.alloc(0)),
  damaged("truncated", () => archive(SCRIPT)().subarray(0, -30)),
  damaged("wrong checksum", archive({ ...SCRIPT, claimedChecksum: 1 })),
  damaged("a flipped bit in the data", () => {
    const bytes = rawZip([CONFIGURATION]);
    bytes.writeUInt8(bytes.readUInt8(60) ^ 0x10, 60);
    return bytes;
  }),
  damaged("another name in the local header", archive({ ...SCRIPT, localName: "bin/start_prim" })),
  notAnArchive("entries that the last record does not count", () =>
    rawZip([CONFIGURATION, SCRIPT], { claimedCount: 1 }),
  ),
  notAnArchive("HTML", () => Buffer.from("<!doctype html><title>Sign in</title>")),
  notAnArchive("script before the archive", () =>
    rawZip([CONFIGURATION], { before: Buffer.from("#!/bin/sh\nexit 0\n") }),
  ),
  damaged("bytes behind the archive", () =>
    rawZip([CONFIGURATION], { after: Buffer.from("<script>") }),
  ),
  notAnArchive("another file in the comment", () =>
    rawZip([CONFIGURATION], { comment: Buffer.from("<?php exit; ?>") }),
  ),
];

/** Only the first archive is valid. */
export const HOSTILE_ARCHIVES: readonly HostileArchive[] = [
  { name: "00-good.safe", refusedAs: null, make: archive(SCRIPT) },
  ...NAMES,
  ...KINDS,
  ...SIZES,
  ...CLASHES,
  ...BROKEN,
];
