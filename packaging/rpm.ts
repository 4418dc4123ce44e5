import { hash } from "node:crypto";
import { posix } from "node:path";
import { gzipSync } from "node:zlib";
import manifest from "../package.json" with { type: "json" };
import { cpioArchive, rpmFile, type Tag } from "./rpm-format.ts";
import {
  DESCRIPTION,
  type Entry,
  type PackageOptions,
  readScript,
  rootEntries,
  SUMMARY,
  VERSION,
} from "./system-package.ts";

export const RPM_ARCHITECTURES = { x64: "x86_64", arm64: "aarch64" } as const;
/** The tags of each script's text and interpreter. */
const SCRIPTLETS = {
  preinst: [1023, 1085],
  postinst: [1024, 1086],
  prerm: [1025, 1087],
  postrm: [1026, 1088],
} as const;
const FILE_TYPES = { Directory: 0o040000, File: 0o100000, SymbolicLink: 0o120000 } as const;
const CONFIG_NOREPLACE = 0x11;
const SHA256 = 8;

/** The flags of a dependency. */
const [ANY, EQUAL, AT_LEAST, RPM_FEATURE, SCRIPT_INTERPRETER] = [0, 0x8, 0xc, 0x100000a, 0x1f00];
type Dependency = readonly [name: string, flags: number, version?: string];

const REQUIRES: readonly Dependency[] = [
  ["(iproute or iproute2)", ANY],
  ["/bin/sh", SCRIPT_INTERPRETER],
  ["glibc", AT_LEAST, "2.28"],
  ["libatomic.so.1()(64bit)", ANY],
  ["libstdc++.so.6()(64bit)", ANY],
  ["nftables", AT_LEAST, "0.9.8"],
  ["rpmlib(CompressedFileNames)", RPM_FEATURE, "3.0.4-1"],
  ["rpmlib(FileDigests)", RPM_FEATURE, "4.6.0-1"],
  ["rpmlib(PayloadFilesHavePrefix)", RPM_FEATURE, "4.0-1"],
  ["rpmlib(RichDependencies)", RPM_FEATURE, "4.12.0-1"],
  ["systemd", AT_LEAST, "247"],
];
const RECOMMENDS = ["dbus", "e2fsprogs", "fuse3", "iputils", "restic"].map(
  (name): Dependency => [name, ANY],
);

const dependencyTags = (
  ids: { readonly names: number; readonly flags: number; readonly versions: number },
  list: readonly Dependency[],
): Tag[] => [
  [ids.names, "strings", list.map(([name]) => name)],
  [ids.flags, "int32", list.map(([, flags]) => flags)],
  [ids.versions, "strings", list.map(([, , version = ""]) => version)],
];

const modeOf = ({ type, mode }: Entry): number => FILE_TYPES[type] | mode;

function fileTags(entries: readonly Entry[], modifiedS: number): Tag[] {
  const each = <T>(value: (entry: Entry, index: number) => T): T[] => entries.map(value);
  const directoryOf = ({ path }: Entry): string => `/${posix.dirname(path)}/`;
  const directories = [...new Set(each(directoryOf))];
  const isConfig = ({ type, path }: Entry) => type === "File" && path.startsWith("etc/");
  const columns = {
    size: [1028, "int32", each(({ content }) => content.length)],
    mode: [1030, "int16", each(modeOf)],
    specialDevice: [1033, "int16", each(() => 0)],
    modified: [1034, "int32", each(() => modifiedS)],
    digest: [1035, "strings", each((e) => (e.type === "File" ? hash("sha256", e.content) : ""))],
    target: [1036, "strings", each((e) => (e.type === "SymbolicLink" ? `${e.content}` : ""))],
    flags: [1037, "int32", each((entry) => (isConfig(entry) ? CONFIG_NOREPLACE : 0))],
    user: [1039, "strings", each(() => "root")],
    group: [1040, "strings", each(() => "root")],
    verifiedAttributes: [1045, "int32", each(() => -1)],
    device: [1095, "int32", each(() => 1)],
    inode: [1096, "int32", each((_, index) => index + 1)],
    language: [1097, "strings", each(() => "")],
    directoryIndex: [1116, "int32", each((entry) => directories.indexOf(directoryOf(entry)))],
    name: [1117, "strings", each(({ path }) => posix.basename(path))],
    directories: [1118, "strings", directories],
    digestAlgorithm: [5011, "int32", [SHA256]],
  } satisfies Record<string, Tag>;
  return Object.values(columns);
}

export function buildRpm(options: PackageOptions): Buffer {
  const modifiedS = Math.floor(options.date.getTime() / 1000);
  // The system's directories belong to other packages.
  const entries = rootEntries(options.installation).filter(
    ({ type, path }) => type !== "Directory" || /^(opt|etc)\/mirrorfarm\b/.test(path),
  );
  const archive = cpioArchive(
    entries.map((entry) => ({ ...entry, path: `./${entry.path}`, mode: modeOf(entry) })),
    modifiedS,
  );
  const payload = gzipSync(archive, { level: options.gzipLevel });
  const name = `mirrorfarm-${VERSION}-1`;
  const facts = {
    locales: [100, "strings", ["C"]],
    name: [1000, "string", "mirrorfarm"],
    version: [1001, "string", VERSION],
    release: [1002, "string", "1"],
    summary: [1004, "localized", SUMMARY],
    description: [1005, "localized", DESCRIPTION],
    buildTime: [1006, "int32", [modifiedS]],
    buildHost: [1007, "string", "localhost"],
    size: [1009, "int32", [entries.reduce((sum, { content }) => sum + content.length, 0)]],
    license: [1014, "string", manifest.license],
    group: [1016, "localized", "Unspecified"],
    system: [1021, "string", "linux"],
    architecture: [1022, "string", RPM_ARCHITECTURES[options.architecture]],
    // Without this tag, rpm takes the file for a source package.
    source: [1044, "string", `${name}.src.rpm`],
    payloadFormat: [1124, "string", "cpio"],
    payloadCompressor: [1125, "string", "gzip"],
    payloadDigest: [5092, "strings", [hash("sha256", payload)]],
    payloadDigestAlgorithm: [5093, "int32", [SHA256]],
  } satisfies Record<string, Tag>;
  const provides: Dependency = ["mirrorfarm", EQUAL, `${VERSION}-1`];
  const tags: Tag[] = [
    ...Object.values(facts),
    ...fileTags(entries, modifiedS),
    ...dependencyTags({ names: 1047, flags: 1112, versions: 1113 }, [provides]),
    ...dependencyTags({ names: 1049, flags: 1048, versions: 1050 }, REQUIRES),
    ...dependencyTags({ names: 5046, flags: 5048, versions: 5047 }, RECOMMENDS),
    ...Object.entries(SCRIPTLETS).flatMap(([script, [text, interpreter]]): Tag[] => [
      [text, "string", readScript(script)],
      [interpreter, "string", "/bin/sh"],
    ]),
  ];
  return rpmFile(name, tags, payload, archive.length);
}
