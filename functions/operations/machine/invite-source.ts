/** Connects a server that is not a node to the node into which it is to move. */
import * as z from "zod/mini";
import { machineDeliveryOf } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure, inField, invalidField } from "#model/contract/errors.ts";
import {
  SourceInvitation,
  type SourceRequest,
  SourceState,
} from "#model/contract/protect/machine.ts";
import { virtualAddressesOf } from "#model/module/vips.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { storedConfig } from "../configuration/configure.ts";
import { machineRefusal } from "../configuration/release-refusal.ts";
import { clusterActionRefusal } from "../configuration/support-refusal.ts";
import { requireAnswer } from "../inspection/ask-node.ts";
import type { InspectionTarget } from "../inspection/installed-modules.ts";
import { clusterConflict } from "../jobs/engine/job-store.ts";

export const receivingNode = ({ cluster }: InspectionTarget, node: string | undefined): string =>
  node ?? cluster.settings.nodes[0]?.id ?? "node1";

/** Null if a machine of this name can take the server's address. */
export function sourceRefusal(
  { cluster: { settings } }: InspectionTarget,
  { address, isCloudVm }: SourceRequest,
  moduleId = "",
): ApiFailure | null {
  const owner = settings.nodes.find(({ addresses }) => Object.values(addresses).includes(address));
  if (owner !== undefined)
    return invalidField(
      "address",
      `${address} is the address of ${owner.id}`,
      `use --node ${owner.id} instead of --from`,
    );
  if (isCloudVm || machineDeliveryOf(settings, moduleId) === "arp") return null;
  const remedy = "for a cloud VM, give its ID to --from, and add --cloud";
  return failure(
    "conflict",
    `a machine can take ${address} only with the address driver arp`,
    remedy,
  );
}

async function holderRefusal(
  { cp, validateModule, cluster }: InspectionTarget,
  address: string,
): Promise<ApiFailure | null> {
  for (const { id, sha256 } of cluster.modules) {
    const config = await storedConfig(cp, validateModule, sha256);
    if (config?.ok && virtualAddressesOf(config.value).some(({ addr }) => addr === address))
      return inField(
        "address",
        failure(
          "conflict",
          `${address} is already the virtual IP of ${id}`,
          "see mirrorfarm status",
        ),
      );
  }
  return null;
}

export async function inviteSource(
  target: InspectionTarget,
  request: SourceRequest,
): Promise<Result<SourceInvitation, ApiFailure>> {
  const { address, isCloudVm } = request;
  const [{ cp, cluster }, node] = [target, receivingNode(target, request.node)];
  // A running job needs the node's port.
  const refusal =
    sourceRefusal(target, request) ??
    (await clusterActionRefusal(cp, cluster.settings.id, "protect")) ??
    (await machineRefusal(cp, cluster.settings.id, [node])) ??
    (await clusterConflict(cp, cluster.settings.id)) ??
    (await holderRefusal(target, address));
  if (refusal !== null) return err(refusal);
  const answer = z.pick(SourceInvitation, { command: true });
  const found = await requireAnswer(target, node, {
    question: { kind: "invite", address, isCloudVm },
    answer,
  });
  return found.ok ? ok({ node, ...found.value }) : found;
}

export const readSource = (
  target: InspectionTarget,
  { address, node }: SourceRequest,
): Promise<Result<SourceState, ApiFailure>> =>
  requireAnswer(target, receivingNode(target, node), {
    question: { kind: "source", address },
    answer: SourceState,
  });
