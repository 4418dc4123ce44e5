/** Finds what an application needs besides its data. */

import { readdir } from "node:fs/promises";
import { basename } from "node:path";
import type { InspectedPackage } from "#model/contract/protect/inspection.ts";
import type { JobTerms } from "#model/contract/protect/standby.ts";
import { NEEDS_MAX, type Needs } from "#model/contract/protect/standby.ts";
import { choosePackages } from "#model/standby/choose-packages.ts";
import { isHeld, isPeriodic } from "#model/standby/cron-jobs.ts";
import { applicationJobs, readCrontabs, readText } from "./crontabs.ts";
import { NeededPaths } from "./needed-paths.ts";
import { readPackageFacts } from "./package-database.ts";
import type { PackageIndex } from "./package-index.ts";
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

/** The node's own services read an application's files in these. */
const SHARED_FOLDERS = ["/etc/logrotate.d", "/etc/tmpfiles.d", "/etc/pam.d"];
/** Where an interpreter's own installer puts its libraries, such as python3.11 or node_modules. */
const LOCAL_LIBRARIES = "/usr/local/lib";

const namesIn = (folder: string): Promise<string[]> => readdir(folder).catch(() => []);

/** `jobUsers` run the application's cron jobs. */
export type FoundNeeds = { needs: Needs; jobTerms: JobTerms; jobUsers: string[] };

export async function findNeeds(evidence: NeedEvidence): Promise<FoundNeeds> {
  const { index, sightings, units, programs, libraries } = evidence;
  const found = new NeededPaths(index, sightings.mounts);
  const isPackaged = (path: string): boolean => index.ownersOf(path).length > 0;
  for (const path of [...programs, ...libraries]) await found.addCode(path);
  for (const unit of units) await found.addLinks(`/etc/systemd/system/${unit}`);
  for (const path of sightings.linkedPaths) await found.addLinks(path);
  for (const sighting of sightings.list) await found.addSighting(sighting);
  for (const name of await namesIn(LOCAL_LIBRARIES)) {
    if (programs.some((path) => name.replace(/_modules$/u, "") === basename(path)))
      await found.addCode(`${LOCAL_LIBRARIES}/${name}`);
  }
  const places = await found.list();
  const own = places.filter(({ kind }) => kind === "tree").map(({ path }) => path);
  const jobTerms = { ...evidence.jobTerms, paths: [...evidence.jobTerms.paths, ...own] };
  const stems = units.map((unit) => unit.replace(/(?:@.*)?\.\w+$/u, ""));
  for (const folder of SHARED_FOLDERS) {
    for (const name of await namesIn(folder)) {
      const path = `${folder}/${name}`;
      if (isPackaged(path) || /\.dpkg-|~$/u.test(name)) continue;
      const text = folder === "/etc/pam.d" ? "" : await readText(path);
      const isNamed = stems.includes(name.replace(/\.conf$/u, ""));
      if (isNamed || places.some((place) => text.includes(`${place.path}/`))) found.addFile(path);
    }
  }
  const users: string[] = [];
  for (const crontab of await readCrontabs()) {
    const jobs = await applicationJobs(crontab, jobTerms, isPackaged);
    for (const { command, user } of jobs.filter((job) => isPeriodic(job) && !isHeld(job))) {
      users.push(user);
      await found.addCalls(command);
    }
  }
  const [jobCount, jobUsers] = [users.length, [...new Set(users)]];
  if (jobCount > 0) await found.addCode("/usr/sbin/cron");
  const paths = await found.list();
  const used = index.packages
    .filter(
      ({ name }) => found.packages.has(name) && !evidence.packages.some((one) => one.name === name),
    )
    .map(({ name, version }): InspectedPackage => ({ name, version, role: "library" }));
  const packages = choosePackages([...evidence.packages, ...used], await readPackageFacts(index));
  return {
    needs: { packages: packages.slice(0, NEEDS_MAX), paths, jobCount, jobTerms },
    jobTerms,
    jobUsers,
  };
}
