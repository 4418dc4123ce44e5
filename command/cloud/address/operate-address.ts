/** `address update` and `address destroy`. */

import { confirmDanger, confirmPlan } from "../../shared/confirm.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import type { Session } from "../../shared/session.ts";
import { plain } from "../../shared/terminal.ts";
import { AddressProject } from "./address-project.ts";
import { changeAddresses, changeOrRevert } from "./change-addresses.ts";
import { endpointLine } from "./describe-addresses.ts";
import { type AddressOptions, parseAddressOptions } from "./options.ts";
import { withoutModule } from "./plan-addresses.ts";
import { proposeAddresses, type WantedAddress } from "./propose-addresses.ts";
import { currentHolder } from "./public/assign-public.ts";
import { undoTexts } from "./public/describe-public.ts";
import { holderOf } from "./public/propose-public.ts";

type Options = AddressOptions & {
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly confirm?: string;
};

const notFound = ({ directory }: AddressProject, module: string): CliError =>
  new CliError(
    EXIT.notFound,
    `${directory} has no cloud address of ${plain(module)}`,
    "check the name, or name the project of mirrorfarm protect --cloud-address with --directory",
  );

/** An installed module gets its first cloud address here if its clients use a node's public one. */
async function withoutAddress(project: AddressProject, name: string): Promise<WantedAddress> {
  const { modules } = await project.session.api().snapshot();
  const module = modules.find(({ id }) => id === name);
  const { holder: nodeId, usedPorts: ports } = holderOf(module);
  if (nodeId === undefined || ports.length === 0) throw notFound(project, name);
  return { name, origin: { nodeId, ports } };
}

export async function updateAddress(
  session: Session,
  name: string,
  options: Options,
): Promise<void> {
  const { terminal } = session;
  const request = parseAddressOptions(options, true);
  const project = await AddressProject.open(session, request);
  const saved = project.applied?.modules.find((module) => module.name === name);
  const wanted = saved ?? (await withoutAddress(project, name));
  const next = await proposeAddresses(project, wanted, request);
  if (options.dryRun) return terminal.err("Dry run: nothing has been changed.");
  if (!options.yes) await confirmPlan(terminal);
  const command = `mirrorfarm --cluster ${project.cluster} address update ${name} --directory '${project.directory}'`;
  const endpoints = await changeOrRevert(project, next, command);
  for (const endpoint of endpoints.filter((one) => one.module === name)) {
    terminal.out(session.json ? JSON.stringify({ endpoint }) : endpointLine(endpoint));
  }
}

export async function destroyAddress(
  session: Session,
  name: string,
  options: Options,
): Promise<void> {
  const { yes = false, confirm = null } = options;
  const project = await AddressProject.open(session, parseAddressOptions(options, true));
  if (!project.hasModule(name)) throw notFound(project, name);
  const requireUnused = async (): Promise<void> => {
    if (!(await project.isInUse(name))) return;
    throw new CliError(
      EXIT.refused,
      `${name} is installed or being protected, and its clients use the address`,
      `first run mirrorfarm module uninstall ${name}, or cancel its job`,
    );
  };
  await requireUnused();
  const consequence = `This deletes the cloud address of ${name}, with its firewall rules. The VMs keep running.`;
  const following = project.applied?.modules.find((one) => one.name === name)?.publicAddress;
  const holder =
    following && project.applied ? await currentHolder(session, project.applied) : undefined;
  const consequences = [consequence, ...(following ? undoTexts(following, holder).map(plain) : [])];
  await confirmDanger(session.terminal, name, consequences, { yes, confirm });
  await requireUnused();
  const next = withoutModule(project.applied, name);
  await changeAddresses(project, next);
  const remaining = next?.modules.map((module) => module.name) ?? [];
  const rest =
    remaining.length === 0
      ? "Nothing is billed for it any more."
      : `The project keeps the resources of ${remaining.join(", ")}.`;
  session.terminal.out(
    session.json
      ? JSON.stringify({ destroyed: name, remaining })
      : `The cloud address of ${name} is deleted. ${rest}`,
  );
}
