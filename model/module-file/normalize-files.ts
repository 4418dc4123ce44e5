/** Undoes what archivers, editors and operating systems do to a module's files. */
import { Buffer } from "node:buffer";
import { decodeModuleText } from "./decode-module-text.ts";
import { CONFIGURATION_PATH, type ModuleFile, type ModuleFiles } from "./module-files.ts";

const JUNK_FILES = [
  /^(__MACOSX|\.DS_Store|\.AppleDouble|\.localized|\._.*|Icon\r)$/u,
  /^(Thumbs\.db|desktop\.ini|~\$.*|.*Zone\.Identifier)$/iu,
  /^\.(git(ignore|attributes|keep|modules|hub)?|svn|hg|idea|vs|vscode|editorconfig|directory)$/u,
  /^(.+~|#.*#|\.#.*|\..*\.sw[a-p]|\.~lock\..*)$/u,
];

/** Metadata and backups of macOS, Windows, version control and editors. */
export function isJunkFile(path: string): boolean {
  const parts = path.split("/");
  if (parts.includes("..") || parts.includes("")) return false;
  return parts.some((part) => JUNK_FILES.some((pattern) => pattern.test(part)));
}

/** The folder that holds everything else, with its slash; empty if the module is at the top. */
export function topFolder(paths: readonly string[]): string {
  if (paths.includes(CONFIGURATION_PATH)) return "";
  const folders = paths
    .filter((path) => path.endsWith(`/${CONFIGURATION_PATH}`))
    .map((path) => path.slice(0, -CONFIGURATION_PATH.length));
  return folders.find((folder) => paths.every((path) => path.startsWith(folder))) ?? "";
}

export const normalizeFiles = (files: ModuleFiles): ModuleFiles =>
  files.map((file) => {
    if (file.path.startsWith("bin/")) return normalizeScript(file);
    const text = file.path === CONFIGURATION_PATH ? decodeModuleText(file.bytes) : null;
    return text === null ? file : { ...file, bytes: Buffer.from(text) };
  });

/** Linux cannot run a script that has a byte order mark or CRLF line ends, or lacks its x bit. */
function normalizeScript(file: ModuleFile): ModuleFile {
  // Latin-1 maps bytes to characters one to one, so text in any 8-bit encoding is preserved.
  const raw = Buffer.from(file.bytes).toString("latin1");
  const decoded = /^(\xef\xbb\xbf|\xff\xfe|\xfe\xff)/u.test(raw)
    ? decodeModuleText(file.bytes)
    : null;
  const text = decoded === null ? raw : Buffer.from(decoded).toString("latin1");
  const hasInterpreter = text.startsWith("#!");
  const isShellName = /\/[^./]+(\.sh)?$/u.test(file.path);
  if (!(hasInterpreter || isShellName) || text.includes("\0")) return file;
  // After a first line that ends in LF, a CRLF is deliberate, as in a here-document.
  const lines = /^[^\n]*\r\n/u.test(text) ? text.replaceAll("\r\n", "\n") : text;
  return { ...file, mode: hasInterpreter ? 0o755 : file.mode, bytes: Buffer.from(lines, "latin1") };
}
