import { writeFileSync } from "node:fs";
import type { ModuleFiles } from "#model/module-file/module-files.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";

/** Writes a module archive whose userconfig.xml is `xml`. */
export async function writeModuleFile(
  file: string,
  xml: string,
  ...others: ModuleFiles
): Promise<void> {
  const config = { path: "conf/userconfig.xml", mode: 0o644, bytes: Buffer.from(xml) } as const;
  writeFileSync(file, await writeModuleArchive([config, ...others]));
}
