/** The installed packages, and the files that they own. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { basename, dirname } from "node:path";
import { runProgramSync } from "../../../platform/exec-file.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";

/** A file whose times are not later than these is as its package has installed it. */
export type PackagedFile = {
  readonly digest: string;
  readonly installed: { readonly mtimeMs: number; readonly ctimeMs: number };
};
export type Packages = {
  readonly versions: Map<string, string>;
  /** By directory, then by name. */
  readonly files: Map<string, Map<string, PackagedFile>>;
};

/** An upgrade keeps the edits of a configuration file, so its times say nothing. */
const CONFIGURATION = { mtimeMs: 0, ctimeMs: 0 };
/** The files of a system that was copied have their ctimes in any order. */
const COPY_MS = 600_000;
const RPM_FLAGS = { configuration: 1, ghost: 64 };
const RPM_FORMAT =
  "%{NAME} %{VERSION}-%{RELEASE}\n[%{=INSTALLTIME} %{FILEFLAGS} =%{FILEDIGESTS} %{FILENAMES}\n]";

export function readPackagedFiles(root: string): Packages {
  const packages: Packages = { versions: new Map(), files: new Map() };
  const isMerged = existsSync(`${root}/usr/bin/sh`);
  const add = (listed: string, file: PackagedFile): void => {
    const path = isMerged ? listed.replace(/^\/(?=(?:s?bin|lib(?:x?32|64)?)\/)/u, "/usr/") : listed;
    const names = packages.files.get(dirname(path)) ?? new Map();
    packages.files.set(dirname(path), names.set(basename(path), file));
  };
  const status = readOrEmpty(`${root}/var/lib/dpkg/status`);
  for (const record of status.split("\n\n")) {
    const field = (name: string): string =>
      new RegExp(`^${name}: (.*)`, "mu").exec(record)?.[1] ?? "";
    if (/(?:^|not-installed|config-files)$/u.test(field("Status"))) continue;
    packages.versions.set(field("Package"), field("Version"));
    const stem = [field("Package"), `${field("Package")}:${field("Architecture")}`]
      .map((name) => `${root}/var/lib/dpkg/info/${name}`)
      .find((one) => existsSync(`${one}.list`));
    if (stem === undefined) continue;
    const { mtimeMs, ctimeMs } = statSync(`${stem}.list`);
    const installed = { mtimeMs, ctimeMs: ctimeMs + (ctimeMs - mtimeMs > COPY_MS ? COPY_MS : 0) };
    const sums = readOrEmpty(`${stem}.md5sums`).split("\n");
    const digests = new Map(sums.map((line) => [`/${line.slice(34)}`, line.slice(0, 32)]));
    for (const path of readFileSync(`${stem}.list`, "utf8").split("\n"))
      if (path.length > 2) add(path, { digest: digests.get(path) ?? "", installed });
    for (const [, path = "", digest = ""] of record.matchAll(/^ (\/.*?) ([\da-f]{32})\b/gmu))
      add(path, { digest, installed: CONFIGURATION });
  }
  if (status !== "" || !existsSync(`${root}/usr/bin/rpm`)) return packages;
  const limits = { timeout: 600_000, maxBuffer: 2 ** 28 };
  const {
    status: code,
    stdout,
    stderr,
  } = runProgramSync("rpm", ["-qa", "--qf", RPM_FORMAT], limits);
  if (code !== 0) throw new Error(`rpm failed: ${stderr}`);
  for (const line of stdout.split("\n")) {
    const [, time, flags, digest = "", path] = /^(\d+) (\d+) =(\w*) (\/.*)/u.exec(line) ?? [];
    const [name = "", version] = line.split(" ");
    const atMs = Number(flags) & RPM_FLAGS.configuration ? 0 : (Number(time) + 1) * 1_000;
    if (path === undefined && version !== undefined) packages.versions.set(name, version);
    else if (path !== undefined && !(Number(flags) & RPM_FLAGS.ghost))
      add(path, { digest, installed: { mtimeMs: atMs, ctimeMs: atMs } });
  }
  return packages;
}
