/**
 * Installed modules on this node's disk, one folder each:
 *
 *   modules/NAME/installed.json     the installed version and the hash of its archive
 *   modules/NAME/VERSION.safe       the archive, unchanged
 *   modules/NAME/VERSION/{conf,bin} its files, unpacked; see public-files.ts
 *   modules/NAME/layout.json        the directory list that the change log refers to
 *   modules/NAME/never-started      present from the first installation to the first start
 *   modules/NAME/VERSION.pending    present until `config` and `postconfig` have succeeded
 *   modules/NAME/quorum.json        the quorum state; see identity/quorum-store.ts
 *
 * A version is unpacked and flushed before `installed.json` names it, so a crash leaves either the
 * old version or the new one. model/module-file validates an archive before it is written.
 */

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { ModuleName } from "#model/contract/common.ts";
import type { EarlierTemplate } from "#model/contract/jobs/upgrades.ts";
import { privatePaths } from "#model/diagnostics/module-secrets.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { formatProblem } from "#model/module/problem.ts";
import { earlierTemplateOf } from "#model/module-file/earlier-templates.ts";
import {
  formatModuleError,
  type LoadedModule,
  loadModule,
} from "#model/module-file/load-module.ts";
import type { TimerProfile } from "#model/quorum/timers.ts";
import type { ModuleId } from "#model/shared/ids.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { syncDirectory, writeFileDurably } from "../../platform/atomic-file.ts";
import { host } from "../../platform/host.ts";
import { addSecrets } from "../../platform/redaction.ts";
import { recordLayout } from "../../storage/directories/directory-layout.ts";
import { readInstalledArchive } from "./installed-archive.ts";
import type { PublicFiles } from "./public-files.ts";
import { versionSecrets } from "./version-secrets.ts";

export type InstalledModule = {
  readonly moduleId: ModuleId;
  readonly version: number;
  readonly sha256: string;
  readonly config: ModuleConfig;
  /** Holds `conf/` and `bin/`. */
  readonly folder: string;
  readonly warnings: readonly string[];
  readonly earlierTemplate?: EarlierTemplate | undefined;
  /** Installed just now and not started by an operator: an installation is not a boot. */
  readonly isNew?: boolean;
  /** Present until the first start on this node, which must call it. */
  readonly recordFirstStart?: () => void;
  /** Present until the configuration scripts of this version have succeeded. */
  readonly recordConfigured?: () => void;
};

/** Identifies a module's archive in the control plane's configuration. */
export type ArchiveReference = {
  readonly id: ModuleId;
  readonly version: number;
  readonly sha256: string;
};

const NEVER_STARTED = "never-started";
const OWNER_ONLY = 0o700;
const OWNER_AND_GROUP = 0o750;

export class ModuleStore {
  readonly #folder: string;
  readonly #environment: ReadonlyMap<string, string>;
  readonly #publicFiles: PublicFiles | undefined;

  /** `environment` gives values to `%X%` that no macro of the file defines. */
  constructor(
    stateDirectory: string,
    environment: ReadonlyMap<string, string>,
    publicFiles?: PublicFiles,
  ) {
    this.#publicFiles = publicFiles;
    this.#folder = join(stateDirectory, "modules");
    this.#environment = environment;
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
  }

  /** A module's folder, which also holds its logs and its quorum file. */
  folder(moduleId: ModuleId): string {
    return join(this.#folder, moduleId);
  }

  /** All installed modules, with an error for each unreadable one. */
  async list(): Promise<readonly Result<InstalledModule, string>[]> {
    const names = readdirSync(this.#folder).filter((name) => ModuleName.safeParse(name).success);
    const found = names.filter((name) => existsSync(join(this.#folder, name, "installed.json")));
    return await Promise.all(found.map((name) => this.#read(name)));
  }

  /** Null: not installed, or unreadable. */
  async read(moduleId: ModuleId): Promise<InstalledModule | null> {
    const found = await this.#read(moduleId);
    return found.ok ? found.value : null;
  }

  isInstalled(moduleId: ModuleId): boolean {
    return existsSync(join(this.folder(moduleId), "installed.json"));
  }

  /** Marks a module as never started, unless a version of it is installed. */
  markIfNew(moduleId: ModuleId): boolean {
    const folder = this.folder(moduleId);
    if (this.isInstalled(moduleId)) return false;
    mkdirSync(folder, { recursive: true, mode: 0o755 });
    writeFileDurably(join(folder, NEVER_STARTED), "");
    return true;
  }

  /** Checks that this node can use an archive, and writes nothing. */
  async validate(
    reference: ArchiveReference,
    archive: Uint8Array,
    timers: TimerProfile,
  ): Promise<Result<LoadedModule, string>> {
    const loaded = await this.#load(reference.id, archive, timers);
    if (!loaded.ok) return err(`${reference.id}: ${loaded.error}`);
    if (loaded.value.sha256 === reference.sha256) return loaded;
    return err(`${reference.id}: the archive does not match the configured checksum`);
  }

  /**
   * Validates, unpacks and activates a version. An invalid archive changes nothing. `replace` runs
   * while the previous version is still the active one, so that a crash repeats it.
   */
  async install(
    reference: ArchiveReference,
    archive: Uint8Array,
    timers: TimerProfile,
    replace?: (previous: InstalledModule, next: InstalledModule["config"]) => Promise<void>,
  ): Promise<Result<InstalledModule, string>> {
    const loaded = await this.validate(reference, archive, timers);
    if (!loaded.ok) return loaded;
    const { id, version, sha256 } = reference;
    const previous = await this.read(id);
    if (previous !== null) await replace?.(previous, loaded.value.config);
    const folder = this.folder(id);
    const unpacked = join(folder, String(version));
    unpack(loaded.value, unpacked, this.#publicFiles);
    writeFileDurably(join(folder, `${version}.safe`), archive);
    writeFileDurably(`${unpacked}.pending`, "");
    recordLayout(folder, previous?.config ?? null, loaded.value.config);
    const record = JSON.stringify({ format: 1, version, sha256 });
    writeFileDurably(join(folder, "installed.json"), record);
    this.#removeOthers(folder, version);
    return ok(installed(id, version, unpacked, loaded.value));
  }

  /** Removes the module's files. Its logs and its quorum file stay for a later installation. */
  uninstall(moduleId: ModuleId): void {
    const folder = this.folder(moduleId);
    rmSync(join(folder, "installed.json"), { force: true });
    syncDirectory(folder);
    this.#publicFiles?.setInstalled(moduleId, null);
    this.#removeOthers(folder, null);
  }

  async #read(moduleId: ModuleId): Promise<Result<InstalledModule, string>> {
    const folder = this.folder(moduleId);
    try {
      const { version, archive } = readInstalledArchive(folder);
      const loaded = await this.#load(moduleId, archive);
      if (!loaded.ok) return err(`${moduleId}: ${loaded.error}`);
      const unpacked = join(folder, String(version));
      // Restores files that were modified or damaged since the installation.
      if (!isUnpacked(loaded.value, unpacked)) unpack(loaded.value, unpacked, this.#publicFiles);
      return ok(installed(moduleId, version, unpacked, loaded.value));
    } catch (error) {
      return err(`${moduleId}: ${error instanceof Error ? error.message : String(error)}`);
    }
  }

  /** `timers` is omitted for an installed version, which is checked against them when opened. */
  async #load(
    moduleId: ModuleId,
    archive: Uint8Array,
    timers?: TimerProfile,
  ): Promise<Result<LoadedModule, string>> {
    const loaded = await loadModule(archive, {
      environment: this.#environment,
      isOnNode: true,
      ...(timers === undefined ? {} : { timers }),
    });
    if (loaded.ok) addSecrets(moduleId, versionSecrets(loaded.value));
    return loaded.ok ? loaded : err(formatModuleError(loaded.error));
  }

  #removeOthers(folder: string, version: number | null): void {
    for (const name of readdirSync(folder)) {
      const isOfVersion = /^[0-9]+(\.safe|\.pending)?$/.test(name);
      const isKept = name === String(version) || name.startsWith(`${version}.`);
      if (isOfVersion && !isKept) removeUnpacked(join(folder, name), this.#publicFiles);
    }
  }
}

export function removeUnpacked(folder: string, publicFiles?: PublicFiles): void {
  rmSync(folder, { recursive: true, force: true });
  publicFiles?.remove(folder);
}

/** Flushes every file, because a start script that a power cut left empty would exit with 0. */
export function unpack({ files }: LoadedModule, folder: string, publicFiles?: PublicFiles): void {
  rmSync(folder, { recursive: true, force: true });
  publicFiles?.create(folder);
  mkdirSync(folder, { recursive: true, mode: 0o755 });
  const privateFiles = publicFiles === undefined ? [] : privatePaths(files);
  const folders = new Set([folder, dirname(folder)]);
  for (const file of files) {
    const path = join(folder, file.path);
    mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
    const isPrivate = privateFiles.includes(file.path);
    writeFileDurably(path, file.bytes, isPrivate ? file.mode & OWNER_ONLY : file.mode);
    folders.add(dirname(path));
  }
  for (const one of folders) syncDirectory(one);
}

function isUnpacked({ files }: LoadedModule, folder: string): boolean {
  return files.every(({ path, bytes, mode }) => {
    const file = join(folder, path);
    // A `config` script may have opened a private file to the application's group.
    const modes = [mode, mode & OWNER_ONLY, mode & OWNER_AND_GROUP];
    if (!existsSync(file) || !modes.some((allowed) => host.hasMode(file, allowed))) return false;
    return readFileSync(file).equals(bytes);
  });
}

const installed = (
  moduleId: ModuleId,
  version: number,
  folder: string,
  loaded: LoadedModule,
): InstalledModule => ({
  moduleId,
  version,
  sha256: loaded.sha256,
  config: loaded.config,
  folder,
  warnings: loaded.warnings.map(formatProblem),
  earlierTemplate: earlierTemplateOf(loaded.files, moduleId),
  ...firstStartOf(dirname(folder)),
  ...(existsSync(`${folder}.pending`)
    ? { recordConfigured: () => removeMarker(`${folder}.pending`) }
    : {}),
});

function firstStartOf(moduleFolder: string): Pick<InstalledModule, "recordFirstStart"> {
  const marker = join(moduleFolder, NEVER_STARTED);
  if (!existsSync(marker)) return {};
  return { recordFirstStart: () => removeMarker(marker) };
}

function removeMarker(path: string): void {
  rmSync(path, { force: true });
  syncDirectory(dirname(path));
}
