/** The tarball that unpacks into /opt/mirrorfarm. Any workstation can pack it for any architecture. */
import { createHash } from "node:crypto";
import { cpSync, existsSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createSync } from "tar";
import { buildDeb } from "../deb.ts";
import { buildRpm } from "../rpm.ts";
import { MAINTAINER_SCRIPTS, readScript } from "../system-package.ts";
import type { Architecture } from "./architecture.ts";
import { hashFile, listFiles, listTree, packagedMode, withStaging } from "./files.ts";
import { addRuntime } from "./runtime.ts";

export interface AgentPackage {
  readonly file: string;
  /** In hexadecimal. */
  readonly sha256: string;
  /** The same installation as a .deb and an .rpm. */
  readonly systemPackages?: readonly AgentPackage[];
}

const DATE = new Date("2000-01-01T00:00:00Z");

/** The same contents give the same bytes. */
export function writeTarball(installation: string, file: string): void {
  withStaging(dirname(file), (staging) => {
    const partial = join(staging, "archive");
    createSync(
      {
        file: partial,
        cwd: installation,
        strict: true,
        portable: true,
        noDirRecurse: true,
        gzip: { level: 4 },
        mtime: DATE,
        onWriteEntry(entry) {
          entry.mode = packagedMode(join(installation, entry.path));
        },
      },
      listTree(installation),
    );
    renameSync(partial, file);
  });
}

/** Packs the built program with a runtime in each format, unless `folder` has that file already. */
export function packProgram(
  program: string,
  folder: string,
  architecture: Architecture,
): AgentPackage {
  return withStaging(folder, (installation) => {
    cpSync(program, installation, { recursive: true });
    addRuntime(installation, architecture);
    const digest = createHash("sha256");
    for (const name of listFiles(installation)) {
      digest.update(`${name}\0${hashFile(join(installation, name))}`);
    }
    for (const name of MAINTAINER_SCRIPTS) digest.update(readScript(name));
    const id = digest.digest("hex").slice(0, 16);
    const stem = join(folder, `mirrorfarm-agent-linux-${architecture}-${id}`);
    const file = `${stem}.tar.gz`;
    if (!existsSync(file)) writeTarball(installation, file);
    const systemPackages = Object.entries({ deb: buildDeb, rpm: buildRpm }).map(
      ([format, build]) => {
        const file = `${stem}.${format}`;
        if (!existsSync(file)) {
          const partial = `${installation}.partial`;
          writeFileSync(partial, build({ installation, architecture, gzipLevel: 4, date: DATE }));
          renameSync(partial, file);
        }
        return { file, sha256: hashFile(file) };
      },
    );
    return { file, sha256: hashFile(file), systemPackages };
  });
}
