/**
 * A `.safe` archive is a zip file that holds a module. This folder uses Node's Buffer and zlib,
 * unlike the rest of the model, but does no I/O. Callers write files only after the whole archive
 * has been validated.
 *
 * Archives are untrusted. The reader accepts only plain names and regular files, counts sizes while
 * inflating instead of trusting headers, verifies checksums (zip libraries do not) and accounts for
 * every byte. It rejects an archive that two programs could read differently.
 */
import { Buffer } from "node:buffer";

export type ModuleFile = {
  /** Relative, parts separated by `/`, e.g. `bin/start_prim`. */
  readonly path: string;
  readonly mode: 0o644 | 0o755;
  readonly bytes: Uint8Array;
};
/** All files, sorted by path. */
export type ModuleFiles = readonly ModuleFile[];

export const CONFIGURATION_PATH = "conf/userconfig.xml";

/** Modules hold scripts and settings, so a larger archive is a mistake or an attack. */
export const ARCHIVE_LIMITS = {
  packedBytesMax: 10 * 1024 * 1024,
  unpackedBytesMax: 50 * 1024 * 1024,
  entriesMax: 1_000,
  /** Compression ratio. Files up to `ratioFreeBytes` are exempt: small files are often blank. */
  ratioMax: 100,
  ratioFreeBytes: 1024 * 1024,
  depthMax: 10,
  partLengthMax: 128,
} as const;

/** Why an archive was refused. The message is one line, safe to show. */
export type ArchiveError = {
  readonly kind:
    | "tooLarge"
    | "notAnArchive"
    | "unsafeName"
    | "unsafeEntry"
    | "damaged"
    | "noConfiguration";
  readonly message: string;
};

/** Windows device names are rejected on every platform, so that archives are portable. */
const DEVICES = /^(con|prn|aux|nul|com[0-9]|lpt[0-9])(\.|$)/iu;

/** The reason why a path is invalid in a module, or null. `path` has no trailing slash. */
export function whyNotPath(path: string): string | null {
  const parts = path.split("/");
  if (parts.length > ARCHIVE_LIMITS.depthMax) {
    return `is deeper than ${ARCHIVE_LIMITS.depthMax} directories`;
  }
  for (const part of parts) {
    if (part === "") return "is absolute or has an empty path component";
    if (Buffer.byteLength(part) > ARCHIVE_LIMITS.partLengthMax) {
      return `has a path component longer than ${ARCHIVE_LIMITS.partLengthMax} bytes`;
    }
    if (part === "..") return "leads out of the module";
    // A leading dash is an option to a program, and a leading tilde a home directory to a shell.
    if (/^[-~]|[\p{C}\p{Zl}\p{Zp}<>:"\\|?*]/u.test(part)) {
      return 'has an invalid name: remove a leading - or ~, control characters and < > : " \\ | ? *';
    }
    if (part.endsWith(".") || DEVICES.test(part)) return "has a name that is invalid on Windows";
  }
  return null;
}

/** Detects duplicate paths, paths that differ only in case, and file/directory conflicts. */
export class PathRegister {
  readonly #exactByFolded = new Map<string, string>();
  readonly #files = new Set<string>();
  readonly #directories = new Set<string>();

  /** Registers a path. Returns its conflict with an earlier path, or null. */
  add(path: string, isDirectory: boolean): string | null {
    const parts = path.split("/");
    for (let length = 1; length <= parts.length; length += 1) {
      const prefix = parts.slice(0, length).join("/");
      const folded = prefix.toLowerCase();
      const exact = this.#exactByFolded.get(folded);
      if (exact !== undefined && exact !== prefix) return "differs from another entry only in case";
      this.#exactByFolded.set(folded, prefix);
      const isParent = length < parts.length;
      if ((isParent || isDirectory) && this.#files.has(prefix)) return "is both file and directory";
      if (isParent) this.#directories.add(prefix);
    }
    if (isDirectory) {
      this.#directories.add(path);
      return null;
    }
    if (this.#files.has(path)) return "is a duplicate";
    if (this.#directories.has(path)) return "is both file and directory";
    this.#files.add(path);
    return null;
  }
}
