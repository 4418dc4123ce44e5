/** The names that a machine's network has on every node. */
import { hash } from "node:crypto";
import type { MachineSpec } from "#model/machine/machine-spec.ts";
import { LINK_PREFIX, type NetworkNames } from "#model/machine/network/network-plan.ts";

const digest = (text: string): string => hash("sha256", `${text}\n`).slice(0, 10);

/** A locally administered unicast address. */
export const macFrom = (seed: string): string => `02${digest(seed).replace(/../gu, ":$&")}`;

export const macBytes = (mac: string): Uint8Array => Buffer.from(mac.replaceAll(":", ""), "hex");

export const linkOf = (moduleId: string): string => LINK_PREFIX + digest(moduleId);

/** No module's name has a space. */
export const standaloneLinkOf = (moduleId: string): string => linkOf(`standalone ${moduleId}`);

export const namesOf = ({
  moduleId,
  mac,
  virtualAddresses,
  formerAddress,
}: MachineSpec): NetworkNames => ({
  link: linkOf(moduleId),
  mac: mac || macFrom(`${moduleId} ${virtualAddresses[0] ?? formerAddress}`),
  tunnelId: Number.parseInt(digest(moduleId).slice(0, 6), 16),
});
