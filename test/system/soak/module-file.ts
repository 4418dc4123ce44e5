/** Builds numbered revisions of a database's module template as `.safe` files. */
import { spawnSync } from "node:child_process";
import { Templates } from "#model/module-file/templates.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { templates } from "../../../functions/operations/drafts/drafts.ts";
import { LAST_RELEASE } from "../../setup/last-release.ts";
import type { Database } from "../../site/databases.ts";

export type ScriptOverrides = { readonly start_prim?: string; readonly stop_prim?: string };

export const releasedTemplates: Templates = new Templates((path) => {
  const options = { cwd: import.meta.dirname, encoding: "utf8" } as const;
  const { status, stdout } = spawnSync("git", ["show", `${LAST_RELEASE}:modules/${path}`], options);
  return status === 0 ? stdout : undefined;
});

/** Where `start_prim` records the revision that it belongs to. */
export const revisionFile = ({ name }: Database): string => `/run/${name}.revision`;

/** The options of `module install`. */
export function moduleOptions(database: Database, revision: number): string {
  const { parameters, address, exportDirectories } = database;
  const directories = revision % 2 === 0 ? exportDirectories.toReversed() : exportDirectories;
  return Object.entries({ ...parameters, vip: address, extra_directories: directories.join() })
    .map(([name, value]) => `--set ${name}=${value}`)
    .join(" ");
}

export function moduleFile(
  database: Database,
  revision: number,
  overrides: ScriptOverrides,
  source: Templates = templates,
): Promise<Uint8Array> {
  const template = source.find(database.name);
  if (!template.ok) throw new Error(template.error);
  const scripts = new Map(Object.entries(overrides).map(([name, body]) => [`bin/${name}`, body]));
  const mark = `echo ${revision} > ${revisionFile(database)}`;
  return writeModuleArchive(
    source.files(template.value).map((file) => {
      const marked = file.path === "bin/start_prim" ? `${mark}\n${Buffer.from(file.bytes)}` : null;
      const script = scripts.get(file.path) ?? marked;
      return script === null ? file : { ...file, bytes: Buffer.from(`#!/bin/sh\n${script}\n`) };
    }),
  );
}
