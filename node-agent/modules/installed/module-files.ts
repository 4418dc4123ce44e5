/** A module's files in the state directory. Reading them needs no agent. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod/mini";
import type { ModuleFiles } from "#model/module-file/module-files.ts";
import { readModuleArchive } from "#model/module-file/read-module-archive.ts";
import { nullIfMissing } from "../../platform/file-tail.ts";

const Installed = z.object({ version: z.int(), sha256: z.string() });
type Installed = z.infer<typeof Installed>;

export async function readInstalled(folder: string): Promise<Installed | null> {
  const text = await readFile(join(folder, "installed.json"), "utf8").catch(nullIfMissing);
  try {
    return Installed.parse(JSON.parse(text ?? ""));
  } catch {
    return null;
  }
}

/** The files of the installed version; none if there is no readable one. */
export async function installedFiles(folder: string): Promise<ModuleFiles> {
  const installed = await readInstalled(folder);
  if (installed === null) return [];
  const archive = await readFile(join(folder, `${installed.version}.safe`)).catch(nullIfMissing);
  const files = archive === null ? null : await readModuleArchive(archive);
  return files?.ok ? files.value : [];
}
