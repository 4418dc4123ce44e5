/**
 * Inspects the application of a `ManifestScope`, and prints its `Discovery`. This is a process of its
 * own, because it reads the replicated directories, which block their readers while a node is fenced.
 */

import { lstat, readdir } from "node:fs/promises";
import { ManifestScope } from "#model/contract/protect/standby.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { Discovery } from "#model/units/standby/manifest.ts";
import { readMounts } from "../../../platform/proc/mounts.ts";
import { MOUNT_TYPE } from "../../../storage/fuse/mount-table.ts";
import { linksOn } from "../../system/host-paths.ts";
import { imageIds } from "../inspection/container-images.ts";
import { examineApplication } from "../inspection/inspect-application.ts";
import { commandPathsOf } from "../inspection/unit-settings.ts";
import { listEnabledUnits } from "./unit-files.ts";
import { listActiveUnits } from "./unit-states.ts";

const ENTRIES_MAX = 500;

/** Of the replicated paths and their first entries. */
async function ownersOf(paths: readonly string[]): Promise<{ uid: number; gid: number }[]> {
  const owners: { uid: number; gid: number }[] = [];
  for (const path of paths) {
    const names = (await readdir(path).catch(() => [])).slice(0, ENTRIES_MAX);
    for (const entry of [path, ...names.map((name) => `${path}/${name}`)]) {
      const stats = await lstat(entry).catch(() => null);
      if (stats !== null) owners.push(stats);
    }
  }
  return owners;
}

/** Unlike realpath(3), it also resolves a path whose last target is missing. */
const targetOf = async (path: string): Promise<string> =>
  (await linksOn(path)).reduce((rest, { link, target }) => target + rest.slice(link.length), path);

async function discover({ units, replicated }: ManifestScope): Promise<Discovery> {
  const mounts = readMounts().map((mount) =>
    mount.type === MOUNT_TYPE ? { ...mount, type: "ext4" } : mount,
  );
  const { inspection, needs, jobTerms, jobUsers } = await examineApplication(
    { units, add: replicated },
    { mounts, observes: false },
  );
  const { accounts, images, servesLoginUsers } = inspection;
  const owners =
    images.length > 0 || inspection.docker !== undefined ? [] : await ownersOf(replicated);
  const idsOf = (kind: "uid" | "gid"): number[] => [...new Set(owners.map((owner) => owner[kind]))];
  const keysOf = (kind: "uid" | "gid"): string[] => [
    ...new Set([
      ...accounts.filter((account) => account.kind === kind).map(({ key }) => key),
      ...idsOf(kind).map(String),
    ]),
  ];
  const [ids, enabled, running, named] = await Promise.all([
    imageIds(images),
    listEnabledUnits(),
    listActiveUnits(),
    commandPathsOf(inspection.units.map(({ unit }) => unit)),
  ]);
  return {
    ...{
      needs,
      jobTerms,
      servesLoginUsers,
      users: [...keysOf("uid"), ...jobUsers],
      groups: keysOf("gid"),
    },
    programs: [...new Set([...named, ...(await Promise.all(named.map(targetOf)))])],
    owners: { uid: idsOf("uid"), gid: idsOf("gid") },
    images: [...ids].map(([name, id]) => ({ name, id })),
    enabledUnits: enabled.map((unit) => ({
      unit,
      isRunning: running.includes(unit),
      isOwn: inspection.units.some((own) => own.unit === unit),
    })),
  };
}

try {
  console.log(
    JSON.stringify(await discover(ManifestScope.parse(JSON.parse(process.argv[2] ?? "")))),
  );
} catch (error) {
  console.error(describeError(error));
  process.exitCode = 1;
}
