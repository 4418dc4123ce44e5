/** `cluster create --cloud`: writes a project, applies it, and registers the result. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Provisioning, Registration } from "#model/contract/cluster/provisioning.ts";
import { cloudApi } from "#model/contract/routes/cloud.ts";
import { areEqual } from "#model/shared/equal.ts";
import { confirmPlan } from "../shared/confirm.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { checkAccount } from "./checks/check-account.ts";
import type { Inspection } from "./checks/findings.ts";
import {
  type Choices,
  type ChosenApplication,
  changedOption,
  choose,
  hasFarm,
  hasMirror,
  loginsOf,
} from "./choices.ts";
import {
  deploy,
  isUndeployed,
  removedAttempt,
  requireOwnStack,
  requireUsable,
} from "./deploy-project.ts";
import { toolFor } from "./deploy-tools.ts";
import { estimateText } from "./estimate.ts";
import { omitsOption, recordAttempt } from "./first-attempt.ts";
import { Project } from "./operate/project.ts";
import { saveProjectCopy } from "./operate/project-copy.ts";
import { requireSameProject } from "./operate/same-project.ts";
import type { CloudOptions, Milestone, SettingOptions } from "./options.ts";
import { type Application, readApplication, sha256 } from "./own-modules.ts";
import {
  ADMIN_PASSWORD_FILE,
  CA_FILE,
  normalizeInstallScript,
  PASSWORD_FILE,
  readChoices,
  readSettings,
  updateControlPlane,
  writeProject,
  writeSettings,
} from "./project-files.ts";
import { nullIfMissing, register, requireSameNodes } from "./register-cluster.ts";
import { chooseSettings, defaultSettings, earliestSettings, type Settings } from "./settings.ts";
import { readSshKey } from "./ssh-key.ts";
import { registrationsIn } from "./stack-outputs.ts";
import { removeUnfinished } from "./unfinished-cluster.ts";

/** Describes how the options differ from a project's. */
function difference(
  directory: string,
  saved: Choices,
  options: CloudOptions,
  application: ChosenApplication,
): string | undefined {
  const changed = changedOption(saved, options, application);
  if (changed !== undefined) return changed;
  const apply = (current: Settings, given: SettingOptions): Settings =>
    chooseSettings(saved, !hasFarm(saved), current, given);
  const current =
    readSettings(directory) ?? apply(earliestSettings(saved), { clients: saved.clients ?? "none" });
  return areEqual(apply(current, options), current) ? undefined : "with other settings";
}

type Request = {
  readonly session: Session;
  readonly name: string;
  readonly directory: string;
  readonly options: CloudOptions;
  readonly controlPlane: Provisioning;
};

function check(
  { session, options, controlPlane }: Request,
  choices: Choices,
  settings: Settings,
): Promise<Inspection> {
  const { environment } = session;
  const subject = {
    choices,
    settings,
    environment,
    controlPlane: new URL(controlPlane.url).hostname,
  };
  return checkAccount(session, subject, options.checks !== false);
}

/** Keeps the files of `saved`, with the user's edits, if only settings differ. */
async function writeNewProject(
  request: Request,
  application: Application & ChosenApplication,
  saved: Choices | null,
): Promise<Choices> {
  const { session, name, directory, options, controlPlane } = request;
  const keeps =
    saved !== null &&
    readSettings(directory) !== null &&
    changedOption(saved, options, application) === undefined &&
    !omitsOption(directory, options);
  const wanted = keeps
    ? saved
    : choose(name, options, application, session.environment, controlPlane.region);
  const settingsOf = (choices: Choices): Settings =>
    chooseSettings(
      choices,
      !hasFarm(choices),
      (keeps && readSettings(directory)) || defaultSettings(choices),
      options,
    );
  const sshKey = keeps ? null : readSshKey(session, options);
  const isOffline = options.writeOnly !== undefined && wanted.subnets === undefined;
  const found = isOffline ? {} : await check(request, wanted, settingsOf(wanted));
  const choices = keeps ? saved : { ...wanted, ...found };
  const settings = settingsOf(choices);
  if (keeps) writeSettings(directory, settings);
  else await writeProject(directory, { choices, settings, application, sshKey });
  const { clients, publicClients } = settings;
  const outer =
    publicClients.length === 0 ? "" : `, and a public one for ${publicClients.join(", ")}`;
  const kept =
    saved === null || keeps ? "" : "; its previous main file and install.sh now end in .old";
  session.terminal.err(
    `wrote ${directory}, with a private endpoint for ${clients.join(", ")}${outer}${kept}`,
  );
  for (const text of advice(choices, settings, controlPlane)) session.terminal.err(text);
  return choices;
}

function advice(
  choices: Choices,
  { publicClients }: Settings,
  { addressRoles }: Provisioning,
): string[] {
  const { cloud, routedAddress, template = "the service" } = choices;
  const lines = publicClients.includes("0.0.0.0/0")
    ? [`warning: ${template} will be open to the whole internet`]
    : [];
  if (cloud !== "aws" || !hasMirror(choices)) return lines;
  if (routedAddress === undefined)
    return [
      ...lines,
      "After a failover, the load balancer needs 10 to 60 s. For clients in the VPC, --routed-address needs 1 to 5 s.",
    ];
  return [
    ...lines,
    "After a failover, the routed address needs 1 to 5 s, instead of a load balancer's 10 to 60 s. It moves only while the control plane can call AWS, and is not reachable through VPC peering.",
    ...(addressRoles.length === 0
      ? [
          "warning: the self-hosted control plane needs AWS credentials: see mirrorfarm address permissions",
        ]
      : []),
  ];
}

/** `isNew`: the control plane does not know the cluster yet. */
async function prepareProject(
  session: Session,
  name: string,
  directory: string,
  options: CloudOptions,
): Promise<{ choices: Choices; isNew: boolean }> {
  const api = session.api(name);
  const controlPlane = await api.call(cloudApi.provisioning);
  const request = { session, name, directory, options, controlPlane };
  const saved = readChoices(directory);
  if (saved !== null && saved.cluster !== name) {
    throw new CliError(
      EXIT.conflict,
      `${directory} belongs to cluster ${saved.cluster}`,
      "choose another directory",
    );
  }
  if (saved !== null) new Project(session, directory, saved).requireNotDestroyed();
  const read = await readApplication(options);
  const application = {
    ...read,
    installSha256: read.script === undefined ? undefined : sha256(read.script),
  };
  if (saved === null) {
    // Invalid options are reported first.
    const choices = choose(name, options, application, session.environment, controlPlane.region);
    chooseSettings(choices, !hasFarm(choices), defaultSettings(choices), options);
  }
  requireUsable(session, controlPlane);
  const isNew = (await nullIfMissing(api.snapshot())) === null;
  if (saved === null) {
    if (!isNew) {
      throw new CliError(
        EXIT.conflict,
        `cluster ${name} already exists`,
        "to continue its creation, name its project with --directory",
      );
    }
    const choices = await writeNewProject(request, application, null);
    updateControlPlane(directory, controlPlane);
    return { choices, isNew };
  }
  updateControlPlane(directory, controlPlane);
  normalizeInstallScript(directory);
  if (!isNew) await requireSameProject(new Project(session, directory, saved));
  const changed = difference(directory, saved, options, application);
  const isOpen =
    isNew &&
    (changed !== undefined || options.writeOnly === undefined) &&
    (await isUndeployed(new Project(session, directory, saved)));
  if (changed === undefined && !(isOpen && omitsOption(directory, options))) {
    const settings = readSettings(directory);
    if (isOpen && settings !== null) await check(request, saved, settings);
    return { choices: saved, isNew };
  }
  if (isOpen) return { choices: await writeNewProject(request, application, saved), isNew };
  throw new CliError(
    EXIT.conflict,
    `${directory} was written ${changed}`,
    `change sizes and clients with mirrorfarm cluster update; for anything else, edit its ${saved.cloud === "aws" ? "app.cjs" : "main.tf"} and repeat the original command`,
  );
}

/** False if the control plane's cluster of that name has other nodes, or cannot be read. */
const isRegistered = ({ session }: Project, registration: Registration): Promise<boolean> =>
  session
    .api()
    .snapshot()
    .then((snapshot) => requireSameNodes(session.api(), registration, snapshot))
    .then(
      () => true,
      () => false,
    );

/** The files with which clients connect. */
function loginLines(directory: string, choices: Choices): string[] {
  const logins = loginsOf(choices);
  const line = (text: string, file: string): string[] =>
    existsSync(join(directory, file)) ? [`${text} ${join(directory, file)}`] : [];
  const lines = [
    ...logins.flatMap(({ description }) => line(`${description}, password in`, PASSWORD_FILE)),
    ...logins.flatMap(({ admin }) =>
      admin ? line(`Administrator ${admin}, password in`, ADMIN_PASSWORD_FILE) : [],
    ),
    ...logins.flatMap(() => line("Verify TLS with", CA_FILE)),
  ];
  return [...new Set(lines)];
}

export async function createInCloud(
  session: Session,
  name: string,
  options: CloudOptions,
): Promise<void> {
  const { terminal } = session;
  const directory = options.writeOnly ?? options.directory ?? `mirrorfarm-${name}`;
  if (directory === "" || directory.startsWith("-")) {
    throw new CliError(
      EXIT.usage,
      `invalid directory "${directory}": use a path such as mirrorfarm-${name}`,
    );
  }
  const { choices, isNew } = await prepareProject(session, name, directory, options).catch(
    (error: unknown) => {
      if (!(error instanceof Error && "syscall" in error)) throw error;
      throw new CliError(EXIT.failed, `cannot prepare ${directory}: ${error.message}`);
    },
  );
  const settings = isNew ? readSettings(directory) : null;
  const showEstimate = (): void => void (settings && terminal.err(estimateText(choices, settings)));
  if (options.writeOnly !== undefined) {
    showEstimate();
    terminal.out(
      session.json
        ? JSON.stringify({ directory })
        : `apply ${directory}, then pass its outputs to mirrorfarm cluster register`,
    );
    return;
  }
  recordAttempt(directory, isNew ? options : null);
  const tool = toolFor(choices, directory, session);
  const project = new Project(session, directory, choices);
  await requireOwnStack(project, options);
  await tool.plan();
  showEstimate();
  if (options.yes !== true) {
    await confirmPlan(session.terminal);
    await requireOwnStack(project, options);
  }
  // Another command may have created the cluster since `isNew` was read, as during the prompt.
  const isFirst = isNew && (await isUndeployed(project, tool));
  const outputs = await deploy(project, tool, isFirst);
  recordAttempt(directory, null);
  const reached = new Set<Milestone>();
  const onMilestone = (milestone: Milestone): void => void reached.add(milestone);
  for (const registration of registrationsIn(outputs, name)) {
    try {
      await register(session, registration, { ...options, directory, onMilestone });
    } catch (error) {
      const mayRemove = isFirst && error instanceof CliError && !terminal.signal.aborted;
      if (mayRemove && (await removeUnfinished(project, tool, error, options, reached))) {
        recordAttempt(directory, options);
        throw removedAttempt(error);
      }
      if (isNew)
        terminal.err(
          `the cluster's resources exist and are billed; to give up, run mirrorfarm cluster destroy ${name}`,
        );
      if (await isRegistered(project, registration))
        await saveProjectCopy(session, name, directory);
      throw error;
    }
    await saveProjectCopy(session, name, directory);
  }
  if (!session.json) for (const line of loginLines(directory, choices)) terminal.out(line);
}
