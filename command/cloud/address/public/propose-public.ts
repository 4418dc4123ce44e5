/** Completes the decision about a public address with what only the control plane knows. It changes nothing. */

import { cloudApi } from "#model/contract/routes/cloud.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { isServing } from "#model/states/lifecycle.ts";
import type { AddressProject } from "../address-project.ts";
import {
  decidePublicAddress,
  type PublicDecision,
  type PublicFacts,
  staying,
} from "./plan-public.ts";
import { proposalOf, publicDriverOf } from "./public-driver.ts";

/** The node of an installed module whose public address has clients, or else the one that serves. */
export function holderOf(
  module: ModuleView | undefined,
): Pick<PublicFacts, "holder" | "usedPorts"> {
  const nodes = module?.nodes ?? [];
  const serving = nodes.filter(({ report }) => report !== null && isServing(report.state));
  const node = [...serving, ...nodes].find(({ report }) => report?.publicClients) ?? serving[0];
  return { holder: node?.nodeId, usedPorts: node?.report?.publicClients?.ports ?? [] };
}

/** For a module with a routed address. */
export async function isUntranslated(
  { session }: AddressProject,
  module: ModuleView | undefined,
): Promise<boolean> {
  if (!module?.nodes.some(({ report }) => report?.machine)) return false;
  const { values } = await session.api().call(moduleApi.source, { m: module.id });
  return values["link"] !== "translated";
}

export async function proposePublic(
  { session, controlPlane }: AddressProject,
  facts: PublicFacts,
): Promise<PublicDecision> {
  const decision = decidePublicAddress(facts);
  // A control plane in AWS gets its role from the project.
  if (decision.kind !== "adopted" || controlPlane.account !== undefined) return decision;
  const { address } = decision.publicAddress;
  if (address.name !== undefined) return decision;
  const driver = publicDriverOf(facts.placement, facts.module, { address, nodes: {} });
  const body = proposalOf(facts.module, driver);
  const { problems, findings } = await session.api().call(cloudApi.addressPreflight, { body });
  // The other findings may concern addresses that do not exist yet.
  const denied = findings.filter(({ outcome, topic }) => outcome !== "green" && topic === "access");
  const [obstacle] = [...problems, ...denied];
  if (obstacle === undefined) return decision;
  const cause = `the control plane cannot move it (${obstacle.text})`;
  const remedy = `give the server credentials for the driver ${driver.driver} (see docs/reference/address-drivers.md)`;
  return staying(decision, { cause, remedy }, facts.acceptsNewAddress);
}
