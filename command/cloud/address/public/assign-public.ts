/** The changes to the VMs' public addresses that neither a stack nor the control plane makes. Each can be repeated. */

import { describeError } from "#model/shared/describe-error.ts";
import { CliError, EXIT } from "../../../shared/exit.ts";
import type { Session } from "../../../shared/session.ts";
import { plain } from "../../../shared/terminal.ts";
import {
  type Addresses,
  type CloudNode,
  ipsOf,
  isSameIp,
  type PublicIp,
  publicAddressOf,
} from "../addresses.ts";
import type { PublicIpApi } from "./public-ip-api.ts";

const APIS = {
  aws: () => import("./aws-ips.ts"),
  azure: () => import("./azure-ips.ts"),
  gcp: () => import("./gcp-ips.ts"),
};

const open = async (session: Session, state: Addresses): Promise<PublicIpApi> =>
  (await APIS[state.cloud]()).publicIpApi(session, state);

const failure =
  (action: string, remedy = "check your sign-in and its permissions, then repeat this command") =>
  (error: unknown): never => {
    if (error instanceof CliError && error.status !== EXIT.failed) throw error;
    throw new CliError(EXIT.failed, plain(`cannot ${action}: ${describeError(error)}`), remedy);
  };

export async function reserveEphemeral(session: Session, next: Addresses): Promise<void> {
  for (const node of next.nodes) {
    const ip = publicAddressOf(next)?.nodes[node.id]?.before;
    if (!ip?.isEphemeral) continue;
    await (await open(session, next)).reserve?.(node, ip).catch(failure(`reserve ${ip.host}`));
  }
}

/** Gives those of `nodes` that have no public address their own. */
export async function attachOwn(
  session: Session,
  next: Addresses,
  nodes: readonly CloudNode[],
): Promise<void> {
  for (const node of nodes) {
    const own = publicAddressOf(next)?.nodes[node.id]?.own;
    if (own === undefined) continue;
    const api = await open(session, next);
    const attach = async (): Promise<void> => {
      if ((await api.addressOf(node)) === null) await api.attach(node, own);
    };
    await attach().catch(failure(`give ${node.id} its own public address`));
  }
}

/** The node that has the module's public address now. */
export async function currentHolder(
  session: Session,
  state: Addresses,
): Promise<string | undefined> {
  const address = publicAddressOf(state)?.address;
  if (address === undefined) return undefined;
  const api = await open(session, state);
  for (const node of state.nodes) {
    const current = await api
      .addressOf(node)
      .catch(failure(`read the public address of ${node.id}`));
    if (current && isSameIp(current, address)) return node.id;
  }
  return undefined;
}

/** Each VM of `state` that `next` leaves out gets the address that it had. One that still has it is not touched. */
export async function giveBack(
  session: Session,
  state: Addresses,
  next: Addresses | null,
): Promise<void> {
  const [before, after] = [publicAddressOf(state), next ? publicAddressOf(next) : undefined];
  if (before === undefined) return;
  const kept = after === undefined ? [] : ipsOf(after);
  const isKept = (ip: PublicIp): boolean => kept.some((one) => isSameIp(one, ip));
  const leaving = state.nodes.filter(({ id, machine }) => after?.nodes[id]?.machine !== machine);
  if (leaving.length === 0) return;
  const api = await open(session, state);
  const lacking: [CloudNode, PublicIp][] = [];
  const changes: { node: CloudNode; current: PublicIp | null; wanted: PublicIp | undefined }[] = [];
  const restoring = (node: CloudNode) => failure(`restore the public address of ${node.id}`);
  for (const node of leaving) {
    const original = before.nodes[node.id]?.before;
    const wanted = original && !isKept(original) ? original : undefined;
    const current = await api.addressOf(node).catch(restoring(node));
    if (current === undefined || (current && wanted && isSameIp(current, wanted))) continue;
    // The operator has given the VM another address since.
    if (current && !ipsOf(before).some((ip) => isSameIp(ip, current))) continue;
    changes.push({ node, current, wanted });
  }
  // Clients keep their address unless the cloud has just allowed an attachment.
  const isShared = (ip: PublicIp | null): boolean => ip !== null && isSameIp(ip, before.address);
  const spare = changes.find(({ current }) => !isShared(current));
  const spareIp = spare?.current ?? (spare && before.nodes[spare.node.id]?.own);
  if (spare && spareIp && changes.some(({ current }) => isShared(current))) {
    if (spare.current) await api.detach(spare.node).catch(restoring(spare.node));
    const remedy = `${spare.node.id} has no public address until you repeat this command with that permission`;
    await api
      .attach(spare.node, spareIp)
      .catch(failure(`give ${spare.node.id} an address`, remedy));
    spare.current = spareIp;
  }
  const errors: unknown[] = [];
  try {
    for (const { node, current, wanted } of changes) {
      if (current) await api.detach(node).catch(restoring(node));
      if (wanted) lacking.push([node, wanted]);
    }
  } catch (error) {
    errors.push(error);
  }
  // Also after an error, because a VM without an address may have no outbound access.
  for (const [node, ip] of lacking) {
    const remedy = "repeat this command; if that address is gone, first give the VM another";
    try {
      await api.attach(node, ip).catch(failure(`give ${ip.host} back to ${node.id}`, remedy));
    } catch (error) {
      errors.push(error);
      const own = before.nodes[node.id]?.own;
      if (own === undefined || isKept(own) || isSameIp(own, ip)) continue;
      await api.attach(node, own).catch((cause: unknown) => {
        const text = `warning: ${node.id} may have no public address: ${describeError(cause)}`;
        session.terminal.err(plain(text));
      });
    }
  }
  if (errors.length > 0) throw errors[0];
  for (const ip of Object.values(before.nodes).flatMap((node) => node.before ?? [])) {
    if (!ip.isEphemeral || isKept(ip)) continue;
    await api.unreserve?.(ip).catch((error: unknown) => {
      const text = `warning: ${ip.host} stays reserved as ${ip.id}: ${describeError(error)}`;
      session.terminal.err(plain(text));
    });
  }
}
