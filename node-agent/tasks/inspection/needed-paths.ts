/** Finds the files outside packages that an application runs, and the directories that it expects. */
import { lstat, readdir, realpath, stat } from "node:fs/promises";
import { basename, dirname } from "node:path";
import type { Sighting } from "#model/contract/protect/inspection.ts";
import { NEEDS_MAX, type NeededPath } from "#model/contract/protect/standby.ts";
import { isInside } from "#model/module/directory.ts";
import { classifyPath, isSystemDirectory } from "#model/protect/classify-path.ts";
import { absolutePathsIn, withoutComments, wordsIn } from "#model/protect/named-paths.ts";
import type { Mount } from "../../platform/proc/mounts.ts";
import { readText } from "./crontabs.ts";
import { isOnOwnDisk, linksOn } from "./host-paths.ts";
import { findOwners } from "./package-database.ts";
import type { PackageIndex } from "./package-index.ts";

/** The folder that an installation without a package fills. */
const PROGRAM_FOLDER =
  /^\/(?:opt|usr\/(?:local\/)?(?:lib|libexec|share)|usr\/local(?!\/(?:s?bin|etc|var|lib|libexec|share)\/))\/[^/]+/u;
/** The index has all packaged files of these. */
const INDEXED = /^\/(?!usr\/)|^\/usr\/(?:local|s?bin)\/|\/systemd\/system\/|\.so[.\d]*$/u;
const UNIT_FILE = /^\/etc\/(?:containers\/)?systemd\/|^\/usr\/(?:local\/)?lib\/systemd\/system\//u;
const OWN_FILE =
  /^\/(?:opt|var\/lib)\/mirrorfarm|\.d\/[^/]*mirrorfarm[^/]*\.conf$|^\/etc\/alternatives\//u;
const LOCAL_COMMANDS = ["/usr/local/bin", "/usr/local/sbin"];
/** A script calls a script, which calls a program. */
const CALL_DEPTH_MAX = 3;
/** More packages than this share a directory that says nothing about them. */
const OWNERS_MAX = 2;

export class NeededPaths {
  /** The names of the packages whose files are used. */
  readonly packages = new Set<string>();
  readonly #index: PackageIndex;
  readonly #mounts: readonly Mount[];
  readonly #paths = new Map<string, NeededPath["kind"]>();
  readonly #seen = new Set<string>();
  /** Below /usr, where only dpkg knows whether they are in a package. */
  readonly #unknown: string[] = [];

  constructor(index: PackageIndex, mounts: readonly Mount[]) {
    this.#index = index;
    this.#mounts = mounts;
  }

  async addSighting({ path, type, source }: Sighting): Promise<void> {
    const { kind } = classifyPath(path);
    if (source === "unit-file" || kind === "program") return await this.addCode(path);
    if (source === "login-home") return;
    if (source !== "written" && source !== "read") await this.#addPlace(path, type);
    // Such a file may be in a directory that the application has created for today.
    else if (/^\/var\/(?:log|cache)\/[^/]+\//u.test(path))
      this.#add(path.split("/", 4).join("/"), "directory");
    else if (kind === "log") await this.#addPlace(path, type);
  }

  /** For a program, a library or a unit file. Follows the paths that a text file names. */
  async addCode(given: string, depth = 0): Promise<void> {
    if (this.#seen.has(given) || this.#seen.size >= NEEDS_MAX || !isOnOwnDisk(given, this.#mounts))
      return;
    this.#seen.add(given);
    const path = await realpath(given).catch(() => null);
    const stats = path === null ? null : await stat(path).catch(() => null);
    if (path === null || stats === null || OWN_FILE.test(path) || isSystemDirectory(path)) return;
    await this.addLinks(given);
    const { kind } = classifyPath(path);
    const isProgram =
      kind === "state" && stats.isFile() && (depth === 0 || (stats.mode & 0o111) !== 0);
    if (kind !== "program" && !isProgram && !UNIT_FILE.test(path))
      return await this.#addPlace(path, stats.isDirectory() ? "directory" : "file");
    const owners = this.#index.ownersOf(path);
    if (owners.length > 0) this.#addOwners(owners.map(({ name }) => name));
    else if (!INDEXED.test(path)) this.#unknown.push(path);
    else if (stats.isFile() || PROGRAM_FOLDER.test(path)) {
      this.#add((!UNIT_FILE.test(path) && this.#folderOf(path)) || path, "tree");
      if (depth < CALL_DEPTH_MAX) await this.addCalls(await readText(path), depth + 1);
    }
  }

  /** For the text of a script, a unit or a scheduled job. */
  async addCalls(content: string, depth = 1): Promise<void> {
    const text = `${/^#!(.*)/u.exec(content)?.[1] ?? ""}\n${withoutComments(content)}`;
    const words = wordsIn(text);
    const commands = LOCAL_COMMANDS.map(async (folder) =>
      (await readdir(folder).catch(() => []))
        .filter((name) => words.has(name))
        .map((name) => `${folder}/${name}`),
    );
    for (const path of [...absolutePathsIn(text), ...(await Promise.all(commands)).flat()])
      await this.addCode(path, depth);
  }

  async addLinks(path: string): Promise<void> {
    for (const { link, target } of await linksOn(path)) {
      const { kind } = classifyPath(link);
      const isKept =
        ["program", "state", "configuration", "log"].includes(kind) || UNIT_FILE.test(link);
      const isMade =
        OWN_FILE.test(link) || OWN_FILE.test(target) || this.#index.ownersOf(link).length > 0;
      if (
        isKept &&
        !isMade &&
        INDEXED.test(link) &&
        !/^\/(?:s?bin|lib\w*)$|\.so[.\d]*$/u.test(link)
      )
        this.#add(link, "tree");
    }
  }

  /** A local file of /etc/logrotate.d or the like. */
  addFile(path: string): void {
    this.#add(path, "tree");
  }

  async list(): Promise<NeededPath[]> {
    const rootOf = (path: string): string => PROGRAM_FOLDER.exec(path)?.[0] ?? path;
    const owners = await findOwners(this.#unknown.flatMap((path) => [path, rootOf(path)]));
    for (const path of this.#unknown.splice(0)) {
      const names = owners.get(path);
      if (names !== undefined) this.#addOwners(names);
      else if (owners.size > 0 && !owners.has(rootOf(path))) this.#add(rootOf(path), "tree");
    }
    const trees = [...this.#paths].filter(([, kind]) => kind === "tree").map(([path]) => path);
    return [...this.#paths]
      .filter(
        ([path, kind]) =>
          kind !== "tree" || !trees.some((tree) => tree !== path && isInside(path, tree)),
      )
      .map(([path, kind]) => ({ path, kind }))
      .sort((a, b) => (a.path < b.path ? -1 : 1))
      .slice(0, NEEDS_MAX);
  }

  /** Null if a package has the folder. */
  #folderOf(path: string): string | null {
    const folder =
      path.startsWith("/usr/") && !path.startsWith("/usr/local/")
        ? undefined
        : PROGRAM_FOLDER.exec(path)?.[0];
    return folder !== undefined && this.#index.ownersOf(folder).length === 0 ? folder : null;
  }

  #addOwners(names: readonly string[]): void {
    if (names.length <= OWNERS_MAX) for (const name of names) this.packages.add(name);
  }

  /** A place to which the application writes. */
  async #addPlace(path: string, type: Sighting["type"]): Promise<void> {
    const { kind } = classifyPath(path);
    const isOutput = kind === "log" || kind === "cache";
    if (type === "directory" && (isOutput || kind === "state")) this.#add(path, "directory");
    if (type === "directory" || !isOutput) return;
    this.#add(dirname(path), "directory");
    // The application could not create this file itself.
    const [file, parent] = await Promise.all(
      [path, dirname(path)].map((one) => lstat(one).catch(() => null)),
    );
    if (file?.isFile() && file.uid !== 0 && parent?.uid === 0 && !/\d{4}/u.test(basename(path)))
      this.#add(path, "empty");
  }

  #add(path: string, kind: NeededPath["kind"]): void {
    if (isSystemDirectory(path) || OWN_FILE.test(path) || !isOnOwnDisk(path, this.#mounts)) return;
    if (this.#paths.get(path) !== "tree") this.#paths.set(path, kind);
  }
}
