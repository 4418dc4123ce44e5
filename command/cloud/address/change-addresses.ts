/** Brings the cloud and the cluster's settings to a project's next state. Each step can be repeated. */

import type { ClusterRequest, Endpoint } from "#model/contract/cluster/configuration.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import { plain } from "../../shared/terminal.ts";
import { lockProject } from "../operate/project-lock.ts";
import { nullIfMissing } from "../register-cluster.ts";
import type { AddressProject } from "./address-project.ts";
import {
  type Addresses,
  type AddressStack,
  type CloudNode,
  publicAddressOf,
  withCreatedIps,
} from "./addresses.ts";
import {
  endpointsOf,
  withAddresses,
  withoutAddresses,
  withoutPublicAddresses,
} from "./cluster-changes.ts";
import { attachOwn, giveBack, reserveEphemeral } from "./public/assign-public.ts";
import { proposalOf, publicDriverOf } from "./public/public-driver.ts";
import { requireMovable } from "./require-movable.ts";
import { terraformStack } from "./terraform-stack.ts";

const UNDOING = "Undoing the changes in the cloud";

const stackOf = async (project: AddressProject, addresses: Addresses): Promise<AddressStack> =>
  addresses.cloud === "aws"
    ? new (await import("./aws-stack.ts")).AwsStack(project, addresses)
    : terraformStack(project, addresses);

/** The resources of a deleted cluster must still be removable. */
async function configure(
  { session }: AddressProject,
  change: (cluster: Parameters<typeof withAddresses>[0]) => ClusterRequest | null,
): Promise<void> {
  const snapshot = await nullIfMissing(session.api().snapshot());
  if (snapshot === null) return;
  const { settings, version: seenVersion } = snapshot.cluster;
  const request = change({ settings, installed: snapshot.modules.map(({ id }) => id) });
  if (request !== null)
    await session.api().call(clusterApi.configure, { body: { ...request, seenVersion } });
}

/** Azure: behind the internal load balancer, these VMs reach the control plane only with a public address. */
const dependentNodes = (state: Addresses): CloudNode[] =>
  publicAddressOf(state) ? state.nodes.filter(({ needsOutbound }) => needsOutbound) : [];

/** Returns `planned` with the addresses that the stack has created. */
async function applyStack(project: AddressProject, stack: AddressStack, planned: Addresses) {
  const { applied, earlier, session } = project;
  await project.recordAttempt(planned);
  await reserveEphemeral(session, planned);
  // A VM that an earlier state has given an outbound rule can take an address only after losing the rule.
  // An attempt with a public address adds no such rule, and may have ended before the VM had its address.
  const settled = earlier
    .filter((state) => state === applied || !publicAddressOf(state))
    .flatMap(({ nodes }) => nodes.map(({ machine }) => machine));
  const joining = dependentNodes(planned).filter(({ machine }) => !settled.includes(machine));
  if (joining.length > 0) await stack.advance?.("apply", "azurerm_public_ip.following");
  await attachOwn(session, planned, joining);
  const { outputs, created } = await stack.apply(earlier);
  const next = withCreatedIps(planned, created);
  // Before the control plane can assign them, so that an undo knows them.
  if (Object.keys(created).length > 0) await project.recordAttempt(next);
  await attachOwn(session, next, dependentNodes(next));
  return { next, outputs };
}

/** Returns the VMs' public addresses that `next` does not need. Nothing may move them any more. */
async function releasePublic(project: AddressProject, stack: AddressStack, next: Addresses | null) {
  const { earlier, session } = project;
  if (next === null && earlier.flatMap(dependentNodes).length > 0)
    await stack.advance?.(
      "destroy",
      "azurerm_network_interface_backend_address_pool_association.node",
    );
  for (const state of earlier.toReversed()) await giveBack(session, state, next);
}

async function deploy(project: AddressProject, stack: AddressStack, planned: Addresses) {
  const { applied } = project;
  const { next, outputs } = await applyStack(project, stack, planned);
  for (const { name, routedAddress, publicAddress } of next.modules) {
    const output = outputs[name];
    if (output === undefined) throw new CliError(EXIT.failed, `the project's output lacks ${name}`);
    const isNew = !applied?.modules.some((module) => module.routedAddress === routedAddress);
    if (routedAddress !== undefined && isNew)
      await requireMovable(project, {
        addressDriver: output.driver,
        addressSettings: output.settings ?? undefined,
      });
    if (publicAddress !== undefined && !(applied && publicAddressOf(applied))) {
      const driver = publicDriverOf(next, name, publicAddress, output.settings ?? {});
      await requireMovable(project, proposalOf(name, driver));
    }
  }
  await configure(project, (cluster) => withAddresses(cluster, next, outputs));
  return { applied: next, endpoints: next.modules.flatMap((one) => endpointsOf(one, outputs)) };
}

/** `next` is null to delete everything. Returns the endpoints of all modules. */
export async function changeAddresses(
  project: AddressProject,
  next: Addresses | null,
): Promise<Endpoint[]> {
  const { earlier } = project;
  const subject = next ?? earlier.at(-1);
  if (subject === undefined) return [];
  const stack = await stackOf(project, subject);
  project.requireUnchanged();
  await project.requireStillCurrent();
  project.writeCode(subject);
  using _lock = lockProject(project.directory);
  project.requireUnchanged();
  await stack.prepare();
  const leaving = earlier
    .flatMap(({ modules }) => modules.map(({ name }) => name))
    .filter((name) => !next?.modules.some((module) => module.name === name));
  // First, because the control plane would restore a deleted route.
  await configure(project, (cluster) => withoutAddresses(cluster, leaving));
  const onlyPrivate = next?.modules.flatMap((one) => (one.publicAddress ? [] : one.name)) ?? [];
  await configure(project, (cluster) => withoutPublicAddresses(cluster, onlyPrivate));
  try {
    await releasePublic(project, stack, next);
    if (next === null) await stack.destroy(earlier);
    const deployed = next && (await deploy(project, stack, next));
    await project.save({ applied: deployed?.applied ?? null, attempts: [] });
    return deployed?.endpoints ?? [];
  } catch (error) {
    // Terraform's state has changed.
    await project.save({});
    throw error;
  }
}

/** Returns to `previous` after `error`, and returns the error to report. `command` is the manual way. */
export async function revertAfter(
  error: unknown,
  project: AddressProject,
  previous: Addresses | null,
  command: string,
): Promise<unknown> {
  const { terminal } = project.session;
  try {
    terminal.signal.throwIfAborted();
    terminal.err(UNDOING);
    await changeAddresses(project, previous);
  } catch (cause) {
    const reason = terminal.signal.aborted ? "" : ` (${plain(describeError(cause))})`;
    terminal.err(
      `warning: resources of this attempt may remain, and are billed${reason}. Remove them with: ${command}`,
    );
    return error;
  }
  terminal.err(
    `Nothing of this attempt remains in the cloud. It failed above the line "${UNDOING}".`,
  );
  // The exit status must not say that the attempt is still running.
  return error instanceof CliError && error.status === EXIT.stillRunning
    ? new CliError(EXIT.failed, error.message, error.remedy)
    : error;
}

/** Like `changeAddresses`, but leaves the cloud as it was if the change fails. */
export async function changeOrRevert(
  project: AddressProject,
  next: Addresses,
  command: string,
): Promise<Endpoint[]> {
  const { applied, revision } = project;
  try {
    return await changeAddresses(project, next);
  } catch (error) {
    const hasBegun = project.revision !== revision;
    throw hasBegun ? await revertAfter(error, project, applied, command) : error;
  }
}
