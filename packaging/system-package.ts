/** What the .deb and the .rpm have in common. Any workstation can build both, without their tools. */
import { readFileSync } from "node:fs";
import { join, posix } from "node:path";
import manifest from "../package.json" with { type: "json" };
import type { Architecture } from "./agent/architecture.ts";
import { listFiles, packagedMode } from "./agent/files.ts";

export interface PackageOptions {
  /** The contents of /opt/mirrorfarm. */
  readonly installation: string;
  readonly architecture: Architecture;
  readonly gzipLevel: number;
  /** The date of the files. The same contents and date give the same bytes. */
  readonly date: Date;
}

export interface Entry {
  /** Relative to the root. */
  readonly path: string;
  readonly type: "File" | "Directory" | "SymbolicLink";
  readonly mode: number;
  /** For a link, its target. */
  readonly content: Buffer;
}

/** dpkg and rpm sort a prerelease first only if it follows a tilde. */
export const VERSION = manifest.version.replaceAll("-", "~");
export const SUMMARY = "High availability for applications on Linux VMs";
export const DESCRIPTION = `Mirrorfarm replicates an application's directories synchronously to a second
machine and fails over by quorum, along with the application's address.
This package contains the node agent, the control plane and the CLI.`;

export const MAINTAINER_SCRIPTS = ["preinst", "postinst", "prerm", "postrm"] as const;

/** Inlines each line `. packaging/scripts/NAME`, because preinst runs before any file is unpacked. */
export const readScript = (name: string): string =>
  readFileSync(join(import.meta.dirname, "scripts", name), "utf8").replace(
    /^\. packaging\/scripts\/(\S+)\n/gm,
    (_, included: string) => readScript(included).replace(/^#!.*\n/, ""),
  );

export const fileEntry = (path: string, content: string | Buffer, mode = 0o644): Entry => ({
  path,
  type: "File",
  mode,
  content: Buffer.from(content),
});

const directoryEntry = (path: string): Entry => ({
  ...fileEntry(path, "", 0o755),
  type: "Directory",
});

/** Adds the missing parent directories, and sorts by path. */
export function withParents(entries: readonly Entry[]): Entry[] {
  const byPath = new Map(entries.map((entry) => [entry.path, entry]));
  for (const path of byPath.keys()) {
    const parent = posix.dirname(path);
    if (parent !== "." && !byPath.has(parent)) byPath.set(parent, directoryEntry(parent));
  }
  return [...byPath.values()].sort((a, b) => (a.path < b.path ? -1 : 1));
}

/** The package's contents as they appear below `/`. `relocate` moves a file to a system's own path. */
export function rootEntries(installation: string, relocate = (path: string) => path): Entry[] {
  const files = listFiles(installation).flatMap((name) => {
    const file = join(installation, name);
    const entry = fileEntry(`opt/mirrorfarm/${name}`, readFileSync(file), packagedMode(file));
    const path = /^[^/]+\.service$/.test(name)
      ? `usr/lib/systemd/system/${name}`
      : /^system\/(.+)/.exec(name)?.[1];
    return path === undefined ? [entry] : [entry, { ...entry, path: relocate(path) }];
  });
  const command = fileEntry("usr/bin/mirrorfarm", "/opt/mirrorfarm/bin/mirrorfarm", 0o777);
  return withParents([
    ...files,
    { ...command, type: "SymbolicLink" },
    directoryEntry("etc/mirrorfarm"),
  ]);
}
