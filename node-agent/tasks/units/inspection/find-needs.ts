/**
 * Finds the packages and paths that an application uses besides its data. Every sync applies these.
 * The comparison does not depend on them: a difference that they miss is still named.
 */

import { realpath, stat } from "node:fs/promises";
import { dirname } from "node:path";
import type { InspectedPackage } from "#model/contract/protect/inspection.ts";
import {
  type JobTerms,
  NEEDS_MAX,
  type NeededPath,
  type Needs,
} from "#model/contract/protect/standby.ts";
import { isInside } from "#model/module/directory.ts";
import { classifyPath, isSystemDirectory } from "#model/protect/classify-path.ts";
import { absolutePathsIn, withoutComments } from "#model/units/plan/named-paths.ts";
import { choosePackages } from "#model/units/standby/choose-packages.ts";
import { isHeld, isPeriodic } from "#model/units/standby/cron-jobs.ts";
import { areaOf, LOCAL_UNITS, treeOf } from "#model/units/standby/inventory.ts";
import { isOnOwnDisk, linksOn } from "../../system/host-paths.ts";
import { findOwners } from "../../system/package-database.ts";
import type { PackageIndex } from "../../system/package-index.ts";
import { applicationJobs, filesIn, readCrontabs, readText } from "./crontabs.ts";
import { readPackageFacts } from "./package-facts.ts";
import type { Sightings } from "./sightings.ts";

export type NeedEvidence = {
  readonly index: PackageIndex;
  readonly sightings: Sightings;
  readonly units: readonly string[];
  readonly programs: readonly string[];
  readonly libraries: readonly string[];
  readonly packages: readonly InspectedPackage[];
  readonly jobTerms: JobTerms;
};

/** `jobUsers` run the application's cron jobs. */
export type FoundNeeds = { needs: Needs; jobTerms: JobTerms; jobUsers: string[] };

const UNIT_FILE = /^\/etc\/(?:containers\/)?systemd\/|\/lib\/systemd\/system\//u;
const LINK_KINDS = ["state", "configuration", "log"];
/** More packages than this share a directory that says nothing about them. */
const OWNERS_MAX = 2;

export async function findNeeds(evidence: NeedEvidence): Promise<FoundNeeds> {
  const { index, sightings, units } = evidence;
  const [found, used, seen] = [
    new Map<string, NeededPath["kind"]>(),
    new Set<string>(),
    new Set<string>(),
  ];
  const isPackaged = (path: string): boolean => index.ownersOf(path).length > 0;
  const add = (path: string, kind: NeededPath["kind"]): void => {
    if (!isSystemDirectory(path) && !path.includes("mirrorfarm") && found.get(path) !== "tree")
      found.set(path, kind);
  };
  // The index lacks most files of /usr.
  const unknown: string[] = [];
  const addCode = async (given: string, isCalled = false): Promise<void> => {
    if (seen.has(given) || seen.size >= NEEDS_MAX || !isOnOwnDisk(given, sightings.mounts)) return;
    seen.add(given);
    const path = await realpath(given).catch(() => "/");
    const stats = await stat(path).catch(() => null);
    const isSoftware = areaOf(path) === "software" && !path.startsWith("/var/");
    const isProgram = stats?.isFile() && (!isCalled || (stats.mode & 0o111) !== 0);
    if (!isProgram && !(isSoftware && treeOf(path).split("/").length > 3)) return;
    for (const { link } of await linksOn(given))
      if (!isPackaged(link) && /^\/(?!etc\/alternatives|usr\/(?:s?bin|lib))[^/]+\//u.test(link))
        add(link, "tree");
    const owners = index.ownersOf(path);
    if (owners.length <= OWNERS_MAX) for (const { name } of owners) used.add(name);
    if (owners.length > 0) return;
    const root =
      isSoftware && !UNIT_FILE.test(path) && !isPackaged(treeOf(path)) ? treeOf(path) : path;
    if (/^\/usr\/(?!local\/)/u.test(path)) unknown.push(root);
    else add(root, "tree");
    for (const called of absolutePathsIn(withoutComments(await readText(path))))
      await addCode(called, true);
  };
  for (const path of [...evidence.programs, ...evidence.libraries]) await addCode(path);
  for (const unit of units) {
    await addCode(`${LOCAL_UNITS}/${unit}`);
    const name = unit.replace(/(?:@.*)?\.\w+$/u, "");
    for (const path of [`/etc/pam.d/${name}`, `/etc/tmpfiles.d/${name}.conf`]) await addCode(path);
  }
  // Another service's rules could delete the standby's files.
  const isUsed = (named: string): boolean =>
    !isSystemDirectory(named) && sightings.list.some(({ path }) => isInside(path, named));
  for (const path of await filesIn("/etc/tmpfiles.d"))
    if (absolutePathsIn(withoutComments(await readText(path))).some(isUsed)) await addCode(path);
  for (const path of sightings.linkedPaths)
    for (const { link } of await linksOn(path))
      if (!isPackaged(link) && LINK_KINDS.includes(classifyPath(link).kind)) add(link, "tree");
  for (const { path, type, source } of sightings.list) {
    const { kind } = classifyPath(path);
    const isOutput = kind === "log" || kind === "cache";
    const isGiven = !["written", "read", "login-home"].includes(source);
    if (
      source === "unit-file" ||
      kind === "program" ||
      (isGiven && path.startsWith("/opt/") && type === "file")
    )
      await addCode(path);
    else if (isGiven && (isOutput || (kind === "state" && type === "directory")))
      add(type === "directory" ? path : dirname(path), "directory");
    // Such a file may be in a directory that the application has created for today.
    else if (/^\/var\/(?:log|cache)\/[^/]+\//u.test(path)) add(treeOf(path), "directory");
  }
  const own = [...found].flatMap(([path, kind]) => (kind === "tree" ? path : []));
  const jobTerms = { ...evidence.jobTerms, paths: [...evidence.jobTerms.paths, ...own] };
  const users: string[] = [];
  for (const crontab of await readCrontabs()) {
    const jobs = await applicationJobs(crontab, jobTerms, isPackaged);
    for (const { command, user } of jobs.filter((job) => isPeriodic(job) && !isHeld(job))) {
      users.push(user);
      for (const path of ["/usr/sbin/cron", ...absolutePathsIn(command)]) await addCode(path, true);
    }
  }
  const owners = await findOwners(unknown);
  for (const path of unknown) {
    const names = owners.get(path) ?? [];
    if (names.length === 0) add(path, "tree");
    else if (names.length <= OWNERS_MAX) for (const name of names) used.add(name);
  }
  const libraries = index.packages
    .filter(({ name }) => used.has(name) && !evidence.packages.some((one) => one.name === name))
    .map(({ name, version }): InspectedPackage => ({ name, version, role: "library" }));
  const packages = choosePackages(
    [...evidence.packages, ...libraries],
    await readPackageFacts(index),
  );
  const paths = [...found].sort().map(([path, kind]) => ({ path, kind }));
  return {
    needs: {
      packages: packages.slice(0, NEEDS_MAX),
      paths: paths.slice(0, NEEDS_MAX),
      jobCount: users.length,
      jobTerms,
    },
    jobTerms,
    jobUsers: [...new Set(users)],
  };
}
