/** Gathers the evidence about running units. Stops, signals and changes nothing. */

import { existsSync } from "node:fs";
import { hostname, networkInterfaces } from "node:os";
import { basename } from "node:path";
import {
  type Inspection,
  type InspectionQuestion,
  type Listener,
  SURVEY_ITEMS_MAX,
} from "#model/contract/protect/inspection.ts";
import { classifyPath } from "#model/protect/classify-path.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { absolutePathsIn, mentions } from "#model/units/plan/named-paths.ts";
import { isFixedId } from "#model/units/plan/plan-accounts.ts";
import { selectPaths } from "#model/units/plan/select-paths.ts";
import { DOCKER_CLIENT } from "../../../modules/processes/unit-refusal.ts";
import { ProgramTimeout } from "../../../platform/exec-file.ts";
import { type Mount, readMounts } from "../../../platform/proc/mounts.ts";
import type { UnitSettings } from "../../../platform/systemd/unit-properties.ts";
import { findInstallations } from "../../diagnostics/find-installations.ts";
import { listSockets, parseListen } from "../../system/listeners.ts";
import { findUsers, loginUsers } from "../../system/node-accounts.ts";
import { type InstalledPackage, readPackages } from "../../system/package-index.ts";
import { listNodeProcesses, type NodeProcess, processesOf } from "../../system/process-list.ts";
import { findApplicationUnits, isSharedPackage } from "./application-units.ts";
import { ConfigurationScan } from "./configuration-scan.ts";
import { imagesOf } from "./container-images.ts";
import { type FoundNeeds, findNeeds } from "./find-needs.ts";
import { DOCKER, DOCKER_TOOLS, inspectDocker } from "./inspect-docker.ts";
import {
  addNamedPaths,
  addPackagePaths,
  describePackages,
  familyOf,
  ownershipOf,
  pluginsOf,
  servedPackages,
  servicesOf,
} from "./package-evidence.ts";
import { inspectProcesses, observe } from "./process-evidence.ts";
import { Sightings } from "./sightings.ts";
import { argumentsOf, pathsOfUnit, programsOf } from "./unit-settings.ts";

/** SMTP, POP3 and IMAP. Their servers use the system's mailboxes without naming them. */
const MAIL_PORTS = [25, 110, 143, 993, 995];
/** A configuration file may include another, which names the data. */
const SCAN_ROUNDS = 3;
const PACKAGE_ROLE = /-(?:server|daemon|core|common|base|bin)$/u;
/** Units run their programs as helpers, so their versions say nothing about the data. */
const BASE_PACKAGES = ["bash", "dash", "coreutils", "util-linux", "systemd"];
const MIRROR_TEMPLATES = ["postgresql", "mariadb", "redis"] as const;

type Question = Pick<InspectionQuestion, "units" | "add">;
type LiveEvidence = Awaited<ReturnType<typeof readLiveEvidence>>;
/** `family` adds the siblings of `own`, and `all` their plug-ins too. */
type Owners = Readonly<Record<"ofPrograms" | "own" | "family" | "all", InstalledPackage[]>>;

const bounded = <T>(items: Iterable<T>): T[] => [...items].slice(0, SURVEY_ITEMS_MAX);

export async function inspectApplication(question: InspectionQuestion): Promise<Inspection> {
  const { inspection, needs } = await examineApplication(question, {
    mounts: readMounts(),
    observes: true,
  });
  return { ...inspection, needs };
}

/** `observes`: also watch which files the processes open meanwhile. */
export async function examineApplication(
  question: Question,
  { mounts, observes }: { readonly mounts: readonly Mount[]; readonly observes: boolean },
): Promise<FoundNeeds & { inspection: Inspection }> {
  // Each step adds sightings and gaps, and the later ones depend on the earlier sightings.
  const live = await readLiveEvidence(question, new Sightings(mounts), observes);
  const owners = findOwners(live, question.add);
  const serviceUsers = await addConventionalPaths(live, owners);
  const servesLoginUsers = await addLoginPaths(live, owners.own);
  const { ownership, served } = await followConfiguration(live, owners.all);

  const { index, application, sightings, gaps, texts, users, programs, docker } = live;
  if (sightings.isTruncated) gaps.push("the application uses too many paths to list them all");
  if (users.length > SURVEY_ITEMS_MAX && servesLoginUsers) {
    gaps.push(`only ${SURVEY_ITEMS_MAX} of ${users.length} login users were considered`);
  }
  const packages = describePackages({
    main: [...application.packages, ...owners.ofPrograms],
    sibling: [...familyOf(index, [...application.packages, ...owners.own]), ...served],
    library: [...live.libraries].flatMap((path) => index.ownersOf(path)),
  });
  const isAdministrator = (name: string): boolean =>
    users.some((login) => login.isAdministrator && login.name === name);
  const found = await findNeeds({
    index,
    sightings,
    packages,
    units: live.names,
    libraries: [...live.libraries],
    programs: docker === undefined ? programs : [...programs, ...DOCKER_TOOLS],
    jobTerms: {
      users: serviceUsers
        .filter(({ id, name }) => !isFixedId(id) && !isAdministrator(name))
        .map(({ name }) => name),
      paths: selectedPaths(live, ownership).map(({ path }) => path),
      programs: owners.family.flatMap(({ files }) =>
        files.flatMap((path) => /^\/usr\/s?bin\/(.+)/u.exec(path)?.[1] ?? []),
      ),
    },
  });
  const allText = [...texts.values()].join("\n");
  const inspection: Inspection = {
    hostname: hostname(),
    units: bounded(application.units),
    sightings: sightings.list,
    ownership,
    listeners: bounded(live.sockets).map((socket) => ({
      ...socket,
      isConfigured: mentions(allText, String(socket.port)),
    })),
    packages: bounded(packages),
    programs: bounded(programs.filter((path) => index.ownersOf(path).length === 0)),
    images: bounded(live.images),
    accounts: bounded(accountsOf(application.settings, live.processes)),
    servesLoginUsers,
    loginUsers: bounded(users),
    mentions: bounded(mentionsIn(texts)),
    installations: live.installations,
    docker,
    gaps,
  };
  return { inspection, ...found };
}

/** Reads the units, their processes and their containers. */
async function readLiveEvidence(question: Question, sightings: Sightings, observes: boolean) {
  const [index, everyProcess, users] = await Promise.all([
    readPackages("files"),
    listNodeProcesses(),
    loginUsers(),
  ]);
  const application = await findApplicationUnits(question.units, index, everyProcess);
  const { units, settings } = application;
  const names = units.map(({ unit }) => unit);
  const processes = processesOf(names, everyProcess);
  const contained = processes.filter(({ isContained }) => isContained);
  const failures: string[] = [];
  const optional = <T>(work: Promise<T[]>): Promise<T[]> =>
    work.catch((error) => {
      if (error instanceof ProgramTimeout) throw error;
      failures.push(describeError(error).slice(0, 500));
      return [];
    });
  const observed = [...names, ...contained.map(({ unit }) => unit)];
  const [unobserved, running, sockets, images, installations] = await Promise.all([
    processes.length === 0 || !observes ? [] : observe(observed, sightings),
    inspectProcesses(processes, sightings),
    listenersOf(processes, settings, units),
    optional(imagesOf(contained.map(({ id }) => id))),
    optional(installationsOf(names)),
  ]);

  for (const path of question.add) await sightings.add(path, "added", path);
  const hasDocker = units.some(({ unit, isRunning }) => unit === DOCKER && isRunning);
  const hasClientUnit = settings.some((unit) => DOCKER_CLIENT.test(unit("ExecStart").join(" ")));
  const docker = hasDocker ? { ...(await inspectDocker(sightings)), hasClientUnit } : undefined;
  const texts = new Map(running.commandLines);
  for (const unit of settings) {
    const [name = ""] = unit("Id");
    for (const { path, source, by } of pathsOfUnit(unit)) await sightings.add(path, source, by);
    texts.set(name, argumentsOf(unit).join("\n"));
    for (const path of argumentsOf(unit).flatMap(absolutePathsIn)) {
      await sightings.add(path, "argument", name);
    }
  }
  return {
    index,
    users,
    application,
    names,
    processes,
    sockets,
    images,
    installations,
    docker,
    sightings,
    texts,
    gaps: [...unobserved, ...failures],
    hasContainers: contained.length > 0,
    programs: [...new Set([...settings.flatMap(programsOf), ...running.programs])],
    libraries: running.libraries,
    isShared: (owner: InstalledPackage) => isSharedPackage(owner, names, everyProcess),
  };
}

function findOwners(live: LiveEvidence, added: readonly string[]): Owners {
  const { index, isShared } = live;
  const ofPrograms = live.programs
    .flatMap((path) => index.ownersOf(path))
    .filter(({ name }) => !BASE_PACKAGES.includes(name));
  const own = ownPackages(live, ofPrograms).filter((owner) => !isShared(owner));
  const family = familyOf(index, own);
  // A plug-in reads its configuration only at the start, so no other source names it.
  const { plugins, sharedPaths } = pluginsOf(index, family, live.libraries, isShared);
  for (const path of sharedPaths.filter((path) => !added.includes(path)))
    live.gaps.push(
      `${path} configures a plug-in, but is left out because another service uses it too`,
    );
  return { ofPrograms, own, family, all: [...family, ...plugins] };
}

/** Adds the paths that the names of units, packages and service users imply. Returns those users. */
async function addConventionalPaths(live: LiveEvidence, { own, family, all }: Owners) {
  const { index, application, sightings } = live;
  const uids = accountsOf(application.settings, live.processes).filter(
    ({ kind }) => kind === "uid",
  );
  const serviceUsers = (await findUsers(uids.map(({ key }) => key))).filter(({ id }) => id !== 0);
  const hasOtherInstance = application.packages.some((owner) => !own.includes(owner));
  const names = [
    ...unitNamesOf(live),
    ...own.flatMap(({ name, source }) => [name, name.replace(PACKAGE_ROLE, ""), source]),
    ...(own.length > 0 ? serviceUsers.map(({ name }) => name) : []),
  ];
  if (!hasOtherInstance) await addNamedPaths(names, sightings);
  await addPackagePaths(all, unitAndProgramNamesOf(live), sightings);
  for (const { name, home } of hasOtherInstance ? [] : serviceUsers) {
    // Shared accounts, such as www-data or daemon, say nothing about this application.
    const isShared =
      index.ownersOf(home).length > 0 && !family.some(({ files }) => files.includes(home));
    if (!isShared) await sightings.add(home, "home", name);
  }
  return serviceUsers;
}

/** Adds the mail spool and the homes. Returns whether the application serves login users. */
async function addLoginPaths(live: LiveEvidence, own: Owners["own"]): Promise<boolean> {
  const { sockets, sightings } = live;
  const mail = sockets.find(
    ({ protocol, port }) => protocol === "tcp" && MAIL_PORTS.includes(port),
  );
  if (mail !== undefined) await sightings.add("/var/mail", "mail-spool", mail.by);
  const pamNames = [...unitAndProgramNamesOf(live), ...own.map(({ source }) => source)];
  const usesPam =
    // A server may load a module for PAM that nothing uses.
    ([...live.libraries].some((path) => basename(path).startsWith("libpam.so")) &&
      pamNames.some((name) => existsSync(`/etc/pam.d/${name}`))) ||
    own.some(({ files }) => files.some((path) => path.startsWith("/etc/pam.d/")));
  const isPrivileged = live.processes.some(
    ({ uid, name }) => uid === 0 && name !== "runuser" && name !== "su",
  );
  if (!isPrivileged || live.hasContainers || (!usesPam && mail === undefined)) return false;
  for (const { name, home } of live.users) await sightings.add(home, "login-home", name);
  return true;
}

/** Adds the paths that the configuration names, and finds the other packages that they belong to. */
async function followConfiguration(live: LiveEvidence, owners: Owners["all"]) {
  const { index, sightings, isShared } = live;
  const scan = new ConfigurationScan(sightings);
  let ownership = await ownershipOf(index, owners, sightings);
  let served: InstalledPackage[] = [];
  // The paths in a container's configuration are not paths of the host.
  for (let round = 0; round < SCAN_ROUNDS && !live.hasContainers; round += 1) {
    await scan.scan(selectedPaths(live, ownership));
    served = servedPackages(index, sightings).filter(
      (owner) => !owners.includes(owner) && !isShared(owner),
    );
    ownership = await ownershipOf(index, [...owners, ...served], sightings);
  }
  for (const [path, text] of scan.texts) live.texts.set(path, text);
  if (scan.isTruncated) live.gaps.push("there are too many configuration files to read them all");
  return { ownership, served };
}

const selectedPaths = ({ sightings, users }: LiveEvidence, ownership: Inspection["ownership"]) =>
  selectPaths({ sightings: sightings.list, ownership, loginUsers: users }).paths;

const unitNamesOf = ({ application }: LiveEvidence): string[] =>
  application.units
    .filter(({ relation }) => relation !== "related")
    .map(({ unit }) => unit.replace(/(?:@.*)?\.\w+$/u, ""));

const unitAndProgramNamesOf = (live: LiveEvidence): string[] => [
  ...unitNamesOf(live),
  ...live.programs.map((path) => basename(path)),
];

/**
 * The packages whose directories belong to the application. A local unit that is given no file runs
 * its server with the package's default paths.
 */
function ownPackages(
  { application: { packages }, sightings, hasContainers }: LiveEvidence,
  programPackages: readonly InstalledPackage[],
): InstalledPackage[] {
  const isConfigured = sightings.list.some(
    ({ path, type, source }) =>
      source === "argument" && type === "file" && classifyPath(path).reason === undefined,
  );
  if (packages.length > 0 || isConfigured || hasContainers) return [...packages];
  return [...new Set(programPackages)].filter((owner) =>
    servicesOf(owner).some((unit) => unit.startsWith(owner.name.replace(/-.*/u, ""))),
  );
}

function accountsOf(
  settings: readonly UnitSettings[],
  processes: readonly NodeProcess[],
): Inspection["accounts"] {
  const found = new Map<string, Inspection["accounts"][number]>();
  const add = (kind: "uid" | "gid", key: string, by: string): void => {
    if (!found.has(`${kind} ${key}`)) found.set(`${kind} ${key}`, { kind, key, by });
  };
  for (const unit of settings.filter((candidate) => candidate("DynamicUser")[0] !== "yes")) {
    const [name = ""] = unit("Id");
    for (const user of unit("User")) add("uid", user, name);
    for (const group of unit("Group")) add("gid", group, name);
  }
  for (const { uid, gid, name } of processes.filter(({ isContained }) => !isContained)) {
    add("uid", String(uid), name);
    add("gid", String(gid), name);
  }
  return [...found.values()];
}

async function listenersOf(
  processes: readonly NodeProcess[],
  settings: readonly UnitSettings[],
  units: Inspection["units"],
): Promise<Omit<Listener, "isConfigured">[]> {
  const essential = units.filter(({ isAuxiliary }) => !isAuxiliary).map(({ unit }) => unit);
  const serving = processesOf(essential, processes);
  const held = (await listSockets()).flatMap(({ processIds, ...socket }) => {
    const holder = [...serving, ...processes].find(({ id }) => processIds.includes(id));
    if (holder === undefined) return [];
    return [{ ...socket, by: holder.name, isAuxiliary: !serving.includes(holder) }];
  });
  const isListening = (unit: UnitSettings): boolean =>
    units.some((one) => one.isRunning && unit("Id").includes(one.unit));
  const activated = settings.filter(isListening).flatMap((unit) =>
    unit("Listen")
      .flatMap(parseListen)
      .map((socket) => ({
        ...socket,
        by: unit("Id").join(),
        isAuxiliary: !essential.includes(unit("Id").join()),
      })),
  );
  return [...held, ...activated];
}

async function installationsOf(units: readonly string[]): Promise<Inspection["installations"]> {
  const installations: Inspection["installations"] = [];
  for (const template of MIRROR_TEMPLATES) {
    const found = (await findInstallations(template)).filter(({ values }) =>
      units.includes(`${values["service"]}.service`),
    );
    if (found.length > 0) installations.push({ template, found });
  }
  return installations;
}

function mentionsIn(texts: ReadonlyMap<string, string>): Inspection["mentions"] {
  const addresses = Object.values(networkInterfaces())
    .flatMap((entries) => entries ?? [])
    .filter(({ internal }) => !internal)
    .map(({ address }) => address);
  return [hostname(), ...addresses].flatMap((text) =>
    [...texts].filter(([, content]) => mentions(content, text)).map(([by]) => ({ text, by })),
  );
}
