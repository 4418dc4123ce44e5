/** Reports what this node has of the things that an application needs. Changes nothing. */

import { createHash } from "node:crypto";
import { lstat, readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import {
  SUMMARY_ITEMS_MAX,
  SURVEY_ITEMS_MAX,
  type Survey,
  type SurveyQuestion,
} from "#model/contract/protect/inspection.ts";
import type { Lacking, Needs } from "#model/contract/protect/standby.ts";
import { withoutComments } from "#model/units/plan/named-paths.ts";
import { weakenedOptions } from "../../../modules/identity/node-facts.ts";
import { needByName } from "../../../modules/processes/node-units.ts";
import { isRunning, readUnits, type UnitFacts } from "../../../modules/processes/unit-facts.ts";
import { checkNewAddress } from "../../../modules/vip/check-new-address.ts";
import { readMounts } from "../../../platform/proc/mounts.ts";
import { isOnOwnDisk } from "../../system/host-paths.ts";
import { listSockets } from "../../system/listeners.ts";
import {
  findGroups,
  findUsers,
  localGroups,
  usersWithPassword,
} from "../../system/node-accounts.ts";
import { packageDatabase } from "../../system/package-database.ts";
import { readPackages } from "../../system/package-index.ts";
import { listNodeProcesses, type NodeProcess, processesOf } from "../../system/process-list.ts";
import { linesOf } from "../../system/tools.ts";
import { missingImages, podmanRestart } from "./container-images.ts";
import { lackingPackages } from "./package-facts.ts";
import { surveyJobs } from "./survey-jobs.ts";
import { surveyPaths } from "./survey-paths.ts";

export type SurveyedInventory = { summarize(replicated: string[]): Promise<Survey["inventory"]> };

export async function surveyNode(
  question: SurveyQuestion,
  inventory: SurveyedInventory,
): Promise<Survey> {
  const summary =
    question.inventoryMs &&
    Promise.race([
      inventory.summarize(question.paths.map(({ path }) => path)).catch(() => undefined),
      sleep(question.inventoryMs, undefined, { ref: false }),
    ]);
  const processes = await listNodeProcesses();
  const own = new Set(processesOf(question.units, processes));
  const others = processes.filter((entry) => !own.has(entry) && entry.unit !== "");
  const [paths, index, units, images, restart] = await Promise.all([
    surveyPaths(question.paths, others),
    readPackages("versions"),
    readUnits(question.units.filter((unit) => !unit.includes("*"))),
    missingImages(question.images),
    question.images.length > 0 ? podmanRestart() : undefined,
  ]);
  const vipError =
    question.vip && (await checkNewAddress(question.vip.address, question.vip.probes));
  const installed = index.packages.filter(({ name }) => question.packages.includes(name));
  return {
    paths,
    units: await Promise.all(
      units.filter(({ LoadState }) => LoadState === "loaded").map(describeUnit),
    ),
    packages: Object.fromEntries(installed.map(({ name, version }) => [name, version])),
    missingImages: images,
    listeners: await listenersOf(others),
    inventory: (await (summary || undefined))?.slice(0, SUMMARY_ITEMS_MAX),
    ...(question.needs && { lacking: await lackingOf(question.needs) }),
    ...(question.jobTerms && { jobs: await surveyJobs(question.jobTerms, question.units) }),
    ...(vipError ? { vipError } : {}),
    ...(restart && { podmanRestart: restart }),
    ...(await surveyAccounts(
      [...question.users, ...paths.flatMap(({ uids }) => uids.map(String))],
      [...question.groups, ...paths.flatMap(({ gids }) => gids.map(String))],
      others.filter(({ isContained }) => !isContained),
    )),
  };
}

async function lackingOf({ packages, paths }: Needs): Promise<Lacking> {
  const mounts = readMounts();
  const missing: string[] = [];
  for (const { path } of paths)
    if (isOnOwnDisk(path, mounts)) await lstat(path).catch(() => missing.push(path));
  const lacking = packageDatabase() ? await lackingPackages(packages) : null;
  return { packages: lacking?.map(({ name }) => name) ?? null, paths: missing };
}

/** Omits systemd's own sockets, which may be those of the application's socket units. */
async function listenersOf(processes: readonly NodeProcess[]): Promise<Survey["listeners"]> {
  const units = new Map(processes.filter(({ id }) => id !== 1).map(({ id, unit }) => [id, unit]));
  const sockets = await listSockets().catch(() => undefined);
  return sockets
    ?.flatMap(({ processIds, ...socket }) => {
      const by = processIds.map((id) => units.get(id)).find(Boolean);
      return by === undefined ? [] : [{ ...socket, by }];
    })
    .slice(0, SURVEY_ITEMS_MAX);
}

async function describeUnit(facts: UnitFacts): Promise<Survey["units"][number]> {
  const hash = createHash("sha256");
  // The agent's own drop-ins depend on the node's role.
  const dropIns = facts.DropInPaths.filter(
    (path) => !path.startsWith("/run/") && !path.includes("mirrorfarm"),
  );
  for (const path of [facts.FragmentPath, ...dropIns]) {
    const text = await readFile(path, "utf8").catch(() => "");
    for (const line of linesOf(withoutComments(text))) hash.update(line.trim());
  }
  return {
    unit: facts.Id,
    isRunning: isRunning(facts),
    isEnabled: facts.UnitFileState === "enabled",
    digest: hash.digest("hex").slice(0, 16),
    weakenedOptions: weakenedOptions([facts.FragmentPath, ...dropIns]),
  };
}

async function surveyAccounts(
  userKeys: readonly string[],
  groupKeys: readonly string[],
  others: readonly NodeProcess[],
): Promise<Pick<Survey, "users" | "groups">> {
  const [users, local, withPassword] = await Promise.all([
    findUsers(userKeys),
    localGroups(),
    usersWithPassword(),
  ]);
  const groupsOf = (user: string): string[] =>
    local.filter(({ members }) => members.includes(user)).map(({ name }) => name);
  const groups = await findGroups([
    ...groupKeys,
    ...users.flatMap(({ name, gid }) => [String(gid), ...groupsOf(name)]),
  ]);
  const usageOf = (
    kind: "uid" | "gid",
    id: number,
  ): { usedBy: string[]; isRestartable: boolean } => {
    const units = [
      ...new Set(others.filter((entry) => entry[kind] === id).map(({ unit }) => unit)),
    ];
    return {
      usedBy: units.slice(0, SURVEY_ITEMS_MAX),
      isRestartable: units.every((unit) => unit.endsWith(".service") && needByName(unit) === null),
    };
  };
  return {
    users: users.map((user) => ({
      ...user,
      groups: groupsOf(user.name),
      hasPassword: withPassword.includes(user.name),
      ...usageOf("uid", user.id),
    })),
    groups: groups.map(({ name, id }) => ({ name, id, ...usageOf("gid", id) })),
  };
}
