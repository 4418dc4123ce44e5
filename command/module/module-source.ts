import { existsSync } from "node:fs";
import { lstat, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import {
  ARCHIVE_LIMITS,
  CONFIGURATION_PATH,
  type ModuleFile,
  PathRegister,
  whyNotPath,
} from "#model/module-file/module-files.ts";
import { isJunkFile } from "#model/module-file/normalize-files.ts";
import { readSafely } from "../../node-agent/cluster/operator-files.ts";
import { CliError, EXIT } from "../shared/exit.ts";

export async function readModule(path: string): Promise<Uint8Array> {
  try {
    if (!(await stat(path)).isDirectory()) {
      if (!/\.xml$/iu.test(path)) return await readSafely(path);
      const remedy = `give the folder that contains ${CONFIGURATION_PATH}, or a .safe file`;
      throw new CliError(EXIT.failed, `${path} is not a module`, remedy);
    }
    if (!existsSync(join(path, CONFIGURATION_PATH)))
      throw new CliError(EXIT.notFound, `${path} is not a module: it has no ${CONFIGURATION_PATH}`);
    const { writeModuleArchive } = await import("#model/module-file/write-module-archive.ts");
    return await writeModuleArchive(await readFolder(path));
  } catch (cause) {
    if (cause instanceof CliError || !(cause instanceof Error)) throw cause;
    throw new CliError(EXIT.notFound, `cannot read ${path}: ${cause.message}`);
  }
}

/** Lists files recursively, except editor and OS files and top-level `.safe` packages. */
async function* walk(folder: string, prefix = ""): AsyncGenerator<string> {
  for (const entry of await readdir(join(folder, prefix), { withFileTypes: true })) {
    const path = prefix + entry.name;
    if (isJunkFile(path) || /^[^/]*\.safe$/iu.test(path)) continue;
    if (entry.isDirectory()) yield* walk(folder, `${path}/`);
    else yield path;
  }
}

async function readFolder(folder: string): Promise<ModuleFile[]> {
  const files: ModuleFile[] = [];
  const register = new PathRegister();
  let size = 0;
  for await (const name of walk(folder)) {
    const path = name.normalize("NFC");
    const entry = await lstat(join(folder, name));
    size += entry.size;
    const problem = entry.isFile()
      ? (whyNotPath(path) ?? register.add(path, false))
      : "is not a regular file";
    if (problem !== null) throw new CliError(EXIT.failed, `${path} ${problem}`);
    if (size > ARCHIVE_LIMITS.unpackedBytesMax) {
      throw new CliError(EXIT.failed, `${folder} exceeds ${ARCHIVE_LIMITS.unpackedBytesMax} bytes`);
    }
    files.push({
      path,
      mode: entry.mode & 0o100 ? 0o755 : 0o644,
      bytes: await readSafely(join(folder, name)),
    });
  }
  return files;
}
