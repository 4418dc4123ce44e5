/** Reads an application's configuration files, and adds the paths that they name. */
import { readdir } from "node:fs/promises";
import { basename, join } from "node:path";
import type { SightingSource } from "#model/contract/protect/inspection.ts";
import { classifyPath, isSystemDirectory, parentOf } from "#model/protect/classify-path.ts";
import { absolutePathsIn, withoutComments, wordsIn } from "#model/units/plan/named-paths.ts";
import type { SelectedPath } from "#model/units/plan/select-paths.ts";
import { readRegularFile } from "../../../platform/safe-path.ts";
import type { Sightings } from "./sightings.ts";

const FILES_MAX = 600;
const FILE_BYTES_MAX = 256 * 1024;
const DEPTH_MAX = 5;
/** Not in effect: samples, backups and schemas. */
const INACTIVE =
  /(?:\.(?:proto|sample|example|dist|default|orig|bak|old|schema|out|md|html?|lib)|README.*|-files|-available|\.d\.ts)$/u;
/** Outside /etc, a name is the only sign that a file is configuration. */
const CONFIGURATION_NAME =
  /(?:\.(?:conf|cfg|cf|cnf|ini|ya?ml|toml|properties|env|xml|json)|config)$/u;
/** Matches no name. Part of a data directory is often moved to another disk behind a link. */
const ONLY_LINKS = /^$/u;
/** Compiled tables and public keys, which are named through the file that they derive from. */
const DERIVED = [".db", ".cdb", ".lmdb", ".pub", "-cert.pub"];
const GIVEN: readonly SightingSource[] = ["argument", "environment-file"];

export class ConfigurationScan {
  /** By path, without comments. */
  readonly texts = new Map<string, string>();
  isTruncated = false;
  readonly #visited = new Set<string>();
  readonly #sightings: Sightings;

  constructor(sightings: Sightings) {
    this.#sightings = sightings;
  }

  /** Skips what it has read before, so it can be repeated to follow includes. */
  async scan(paths: readonly SelectedPath[]): Promise<void> {
    for (const { path, type, source } of [...this.#sightings.list]) {
      const isKept = classifyPath(path).reason === undefined;
      if (type === "file" && GIVEN.includes(source) && isKept) await this.#readFile(path, true);
    }
    for (const { path, type, role, sources } of paths) {
      if (type === "file") await this.#readFile(path, false);
      else if (role === "configuration") await this.#readDirectory(path, DEPTH_MAX, /./u);
      else if (sources.includes("working-directory")) {
        await this.#readDirectory(path, 2, CONFIGURATION_NAME);
      } else await this.#readDirectory(path, 1, ONLY_LINKS);
    }
  }

  #visit(path: string): boolean {
    if (this.#visited.has(path)) return false;
    if (this.#visited.size < FILES_MAX) return Boolean(this.#visited.add(path));
    this.isTruncated = true;
    return false;
  }

  async #readDirectory(directory: string, depth: number, names: RegExp): Promise<void> {
    if (depth === 0 || !this.#visit(directory)) return;
    for (const entry of await readdir(directory, { withFileTypes: true }).catch(() => [])) {
      const path = join(directory, entry.name);
      if (INACTIVE.test(entry.name) || classifyPath(path).reason !== undefined) continue;
      if (entry.isDirectory()) {
        if (depth > 2 || /^(?:conf|config|etc)$/u.test(entry.name)) {
          await this.#readDirectory(path, depth - 1, names);
        }
      } else if (entry.isSymbolicLink()) {
        const target = await this.#sightings.add(path, "linked", path);
        const isRead = target?.type === "file" && classifyPath(target.path).reason === undefined;
        if (isRead && names.test(entry.name)) await this.#readFile(target.path, false);
      } else if (names.test(entry.name)) await this.#readFile(path, false);
    }
  }

  async #readFile(path: string, hasRelativePaths: boolean): Promise<void> {
    if (!this.#visit(path)) return;
    const raw = await readRegularFile(path, FILE_BYTES_MAX).then(String, () => "\0");
    // Scripts name the paths of every case that they handle.
    if (raw.includes("\0") || raw.startsWith("#!") || raw.startsWith("-----BEGIN")) return;
    const text = withoutComments(raw);
    this.texts.set(path, text);
    for (const named of absolutePathsIn(text)) {
      const found = await this.#sightings.add(named, "named", path);
      if (found?.type !== "file" || !isSystemDirectory(parentOf(found.path))) continue;
      for (const suffix of DERIVED) await this.#sightings.add(named + suffix, "named", path);
    }
    const directory = parentOf(path);
    if (!hasRelativePaths || isSystemDirectory(directory)) return;
    const words = new Set([...wordsIn(text)].map((word) => word.replace(/^\.\/|\/.*/gu, "")));
    for (const name of await readdir(directory).catch(() => [])) {
      if (words.has(name) && name !== basename(path)) {
        await this.#sightings.add(join(directory, name), "named", path);
      }
    }
  }
}
