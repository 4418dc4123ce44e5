/** Identifies a module's processes, and the paths that its units declare. */
import { basename } from "node:path";
import { isInside } from "#model/module/directory.ts";
import type { UsedFile } from "#model/units/paths/path-problems.ts";
import { absolutePathsIn } from "#model/units/plan/named-paths.ts";
import type { Containment } from "../../../modules/processes/containment.ts";
import { unitCgroups } from "../../../modules/processes/unit-cgroups.ts";
import { unitProcessIds } from "../../../modules/processes/unit-processes.ts";
import { scopesOf } from "../../../modules/processes/unit-scopes.ts";
import { SCRIPT_VARIABLE } from "../../../modules/scripts/script-runner.ts";
import { readEnvironment, readProcess } from "../../../platform/proc/process-table.ts";
import { isAmong } from "../../system/process-list.ts";
import {
  argumentsOf,
  pathsOfUnit,
  readUnitSettings,
  sourcesOf,
} from "../inspection/unit-settings.ts";

/** A checker or a stop script is not the application. A server may have erased its environment. */
const OTHER_SCRIPT = new RegExp(`(?:^|\\0)${SCRIPT_VARIABLE}=(?!start_|prestart)`, "u");

const FOREIGN_MAX = 1_024;
const WAITING_READS_MAX = 16;
const VERDICTS_MAX = 1_024;

type Source = { readonly units: readonly string[]; readonly containment: Containment };
type OwnDirectory = UsedFile & { readonly isWritten: boolean };

export class ModuleProcesses {
  /** Read by systemd, or perhaps before the watch began. */
  givenFiles: readonly UsedFile[] = [];
  #directories: readonly OwnDirectory[] = [];
  #units: readonly string[] = [];
  #containment: Containment | null = null;
  #services: string | null = null;
  /** Cgroups that are known not to be the module's. */
  readonly #foreign = new Set<string>();
  readonly #source: () => Source;
  #lastRead: Promise<unknown> = Promise.resolve();
  #waitingReads = 0;
  readonly #verdicts = new Map<number, boolean>();

  constructor(source: () => Source) {
    this.#source = source;
  }

  /** Finds the units again, because containers, sessions and instances come and go. */
  update(): void {
    const { units, containment } = this.#source();
    // A cgroup has the unit's real name, and the module may use an alias.
    const running = unitCgroups(units).map((path) => basename(path));
    this.#units = [...new Set([...units, ...running, ...scopesOf(units)])].sort();
    this.#containment = containment;
    // Process ids are reused.
    this.#verdicts.clear();
  }

  /** A start may follow a change of the units. */
  invalidate(): void {
    this.#services = null;
    this.#foreign.clear();
  }

  /** Returns false, without asking systemd, if the services are the same as before. */
  async readDeclarations(): Promise<boolean> {
    const services = this.#units.filter((unit) => /^[^*]+\.service$/u.test(unit));
    if (services.join() === this.#services) return false;
    const given: UsedFile[] = [];
    const directories: OwnDirectory[] = [];
    for (const settings of await readUnitSettings(services)) {
      const [by = ""] = settings("Id");
      const environment = pathsOfUnit(settings).filter((it) => it.source === "environment-file");
      for (const { path } of environment) given.push({ path, by });
      for (const path of argumentsOf(settings).flatMap(absolutePathsIn)) given.push({ path, by });
      for (const name of sourcesOf(settings, "StateDirectory")) {
        for (const parent of ["/var/lib", "/var/lib/private"])
          directories.push({ path: `${parent}/${name}`, by, isWritten: true });
      }
      for (const name of [
        ...sourcesOf(settings, "ConfigurationDirectory"),
        by.replace(/\.service$/u, ""),
      ])
        directories.push({ path: `/etc/${name}`, by, isWritten: false });
    }
    this.#services = services.join();
    this.givenFiles = given;
    this.#directories = directories;
    return true;
  }

  processIds(): number[] {
    return [...unitProcessIds(this.#units), ...(this.#containment?.processIds() ?? [])];
  }

  /**
   * `scripts` also holds the checkers: see `isFromStartScript`. While scripts start the module's
   * units, the scripts' own checks and tools do not count.
   */
  partOf(cgroup: string, runsScripts: boolean): "units" | "scripts" | null {
    const isInUnit = (): boolean => cgroup.split("/").some((name) => isAmong(name, this.#units));
    if (!isInUnit() && !this.#foreign.has(cgroup)) {
      if (this.#foreign.size >= FOREIGN_MAX) this.#foreign.clear();
      this.update();
      if (!isInUnit()) this.#foreign.add(cgroup);
    }
    if (isInUnit()) return "units";
    if (runsScripts && this.#units.length > 0) return null;
    return cgroup !== "/" && this.#containment?.cgroupPath?.endsWith(cgroup) ? "scripts" : null;
  }

  /**
   * Reading an environment waits for the process's mmap_lock, which a page fault on a fenced mount
   * can hold. The reads therefore use one thread of the pool, and never the event loop.
   */
  isFromStartScript(processId: number): boolean | Promise<boolean> {
    const known = this.#verdicts.get(processId);
    return known ?? (this.#waitingReads < WAITING_READS_MAX && this.#readEnvironment(processId));
  }

  async #readEnvironment(processId: number): Promise<boolean> {
    this.#waitingReads += 1;
    const read = this.#lastRead.then(() => readEnvironment(processId));
    this.#lastRead = read;
    const text = await read;
    this.#waitingReads -= 1;
    if (text === null || (text === "" && !readProcess(processId)?.hasEmptyEnvironment))
      return false;
    const verdict = !OTHER_SCRIPT.test(text);
    if (this.#verdicts.size < VERDICTS_MAX) this.#verdicts.set(processId, verdict);
    return verdict;
  }

  hasOwnDirectories(isWrite: boolean): boolean {
    return this.#directories.some(({ isWritten }) => isWritten === isWrite);
  }

  /** The unit to which an access is attributed if its process has exited before the poll. */
  unitOwning(path: string, isWrite: boolean): string | null {
    const matches = (own: OwnDirectory): boolean =>
      own.isWritten === isWrite && isInside(path, own.path);
    return this.#directories.find(matches)?.by ?? null;
  }
}
