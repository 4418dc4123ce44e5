/**
 * Keeps the units of a retired copy from starting. Each has a drop-in whose condition names the
 * module's marker file. This needs no Mirrorfarm, and removing the marker lifts it for all of them.
 */
import { existsSync, globSync, mkdirSync, readdirSync, rmdirSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { isInside } from "#model/module/directory.ts";
import type { ModuleId } from "#model/shared/ids.ts";
import { retiredPath } from "#model/states/retirement.ts";
import { syncDirectory, writeFileDurably } from "../../platform/atomic-file.ts";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";

/** Differs from `mirrorfarm-`, which marks the units of an installed module. */
const PREFIX = "mirrorfarm.retired-";
const DIRECTORY_LABEL = "# replicated: ";
const PODMAN_BOOT = "podman-restart.service";
/** That unit starts other containers too, so it skips only the ids that a marker lists. */
const SKIP_CONTAINERS = `[Service]
ExecStart=
ExecStart=/bin/sh -c 'podman ps --all --quiet --no-trunc --filter restart-policy=always | grep -vxF "$$(cat ${retiredPath("*")} 2>/dev/null)" | xargs -r podman start'
`;

type DropIn = { readonly path: string; readonly unit: string; readonly moduleId: ModuleId };

export class RetiredUnits {
  readonly #root: string;
  readonly #folder: string;

  constructor(root = "/") {
    this.#root = root;
    this.#folder = join(root, "etc/systemd/system");
  }

  get isEmpty(): boolean {
    return this.#dropIns(PREFIX, "*").length === 0;
  }

  /** The units that units.sh has claimed: those that a module runs, or those that it has superseded. */
  claims(kind: "serving" | "superseded", moduleId: ModuleId = "*"): readonly DropIn[] {
    return this.#dropIns("mirrorfarm-", moduleId).filter((claim) =>
      readOrEmpty(claim.path).includes(`=/run/mirrorfarm-${claim.moduleId}.${kind}\n`),
    );
  }

  /** The units that the module's marker keeps from starting. */
  unitsOf(moduleId: ModuleId): string[] {
    if (!existsSync(join(this.#root, retiredPath(moduleId)))) return [];
    return this.#dropIns(PREFIX, moduleId).flatMap(({ path, unit }) =>
      readOrEmpty(path) === SKIP_CONTAINERS ? [] : unit,
    );
  }

  /** Durable when it returns. Adds to a retirement that is still in force. `directories` are for `reinstateCopy`. */
  retire(
    moduleId: ModuleId,
    units: readonly string[],
    containers: readonly string[],
    notice: string,
    directories: readonly string[] = [],
  ): void {
    const marker = join(this.#root, retiredPath(moduleId));
    if (!existsSync(marker)) this.reinstateModule(moduleId);
    const labelled = directories.map((path) => DIRECTORY_LABEL + path);
    write(marker, `${[notice, ...containers, ...labelled].join("\n")}\n`);
    const pathOf = (unit: string): string =>
      join(this.#folder, `${unit}.d`, `${PREFIX}${moduleId}.conf`);
    for (const unit of units)
      write(pathOf(unit), `[Unit]\nConditionPathExists=!${retiredPath(moduleId)}\n`);
    if (containers.length > 0) write(pathOf(PODMAN_BOOT), SKIP_CONTAINERS);
  }

  /** A template stands for its instances too. Returns false if none of the units was retired. */
  reinstate(units: readonly string[]): boolean {
    const found = this.#dropIns(PREFIX, "*").filter(
      ({ unit }) => units.includes(unit) || units.includes(unit.replace(/@.*\./, "@.")),
    );
    for (const { path } of found) remove(path);
    for (const moduleId of new Set(found.map((dropIn) => dropIn.moduleId))) {
      if (this.#dropIns(PREFIX, moduleId).every(({ unit }) => unit === PODMAN_BOOT))
        this.reinstateModule(moduleId);
    }
    return found.length > 0;
  }

  /** Lifts the retirements of files that a module replicates again. Returns false if there are none. */
  reinstateCopy(directories: readonly string[]): boolean {
    const overlaps = (old: string): boolean =>
      directories.some((path) => isInside(old, path) || isInside(path, old));
    const isReplicated = (line: string): boolean =>
      line.startsWith(DIRECTORY_LABEL) && overlaps(line.slice(DIRECTORY_LABEL.length));
    const found = this.#dropIns(PREFIX, "*").filter(({ moduleId }) =>
      readOrEmpty(join(this.#root, retiredPath(moduleId)))
        .split("\n")
        .some(isReplicated),
    );
    for (const { moduleId } of found) this.reinstateModule(moduleId);
    return found.length > 0;
  }

  /** Returns false if the module had no retired units. */
  reinstateModule(moduleId: ModuleId): boolean {
    rmSync(join(this.#root, retiredPath(moduleId)), { force: true });
    const found = this.#dropIns(PREFIX, moduleId);
    for (const { path } of found) remove(path);
    return found.length > 0;
  }

  #dropIns(prefix: string, moduleId: string): readonly DropIn[] {
    return globSync(`*.d/${prefix}${moduleId}.conf`, { cwd: this.#folder }).map((path) => ({
      path: join(this.#folder, path),
      unit: basename(dirname(path), ".d"),
      moduleId: basename(path, ".conf").slice(prefix.length),
    }));
  }
}

function write(path: string, content: string): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
  writeFileDurably(path, content, 0o644);
  syncDirectory(dirname(dirname(path)));
}

function remove(path: string): void {
  rmSync(path, { force: true });
  if (readdirSync(dirname(path)).length === 0) rmdirSync(dirname(path));
}
