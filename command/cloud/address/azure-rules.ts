/** Decides what Azure's internal load balancer needs beside the operator's resources. Pure. */
import { refused } from "./locate-nodes.ts";

export type SecurityRule = {
  readonly name: string;
  readonly priority: number;
  readonly direction: string;
  readonly access: string;
  readonly sourceAddressPrefix?: string | null | undefined;
  readonly destinationPortRange?: string | null | undefined;
};

const RULES = ["clients", "peers", "probe"];
const PRIORITY = { min: 100, max: 4096 };
const EVERY_SOURCE = ["*", "0.0.0.0/0", "VirtualNetwork", "AzureLoadBalancer"];

/**
 * Takes the last free priorities before the group's general denial. A rule that denies a certain
 * port or source earlier therefore still applies.
 */
export function prioritiesIn(
  group: string,
  rules: readonly SecurityRule[],
  prefix: string,
): Record<string, number> {
  const inbound = rules.filter(({ direction }) => direction === "Inbound");
  const denials = inbound.filter(
    ({ access, sourceAddressPrefix, destinationPortRange }) =>
      access === "Deny" &&
      EVERY_SOURCE.includes(sourceAddressPrefix ?? "") &&
      ["*", "0-65535"].includes(destinationPortRange ?? ""),
  );
  const limit = Math.min(PRIORITY.max + 1, ...denials.map(({ priority }) => priority));
  let free = limit;
  const priorityOf = (rule: string): number => {
    const own = inbound.find(({ name }) => name === `${prefix}-${rule}`);
    if (own !== undefined && own.priority < limit) return own.priority;
    do free -= 1;
    while (inbound.some(({ priority }) => priority === free));
    if (free >= PRIORITY.min) return free;
    throw refused(
      `${group} has fewer than ${RULES.length} free priorities before its rule ${limit}, which denies all traffic`,
      "give that rule a higher number",
    );
  };
  return Object.fromEntries(RULES.map((rule) => [rule, priorityOf(rule)]));
}

export type Egress = {
  readonly hasPublicAddress: boolean;
  readonly hasNatGateway: boolean;
  /** A public load balancer of the operator translates the VM's connections. */
  readonly hasOutboundRule: boolean;
  /** The subnet has no default outbound access. */
  readonly isPrivateSubnet: boolean;
  readonly routes: readonly { readonly addressPrefix: string; readonly nextHopType: string }[];
};

/** Whether any of the VM's traffic leaves through default outbound access. */
export function reliesOnDefaultOutbound({ routes, ...egress }: Egress): boolean {
  if (Object.values(egress).some(Boolean)) return false;
  const isDiverted = routes.some(({ addressPrefix }) => addressPrefix === "0.0.0.0/0");
  return !isDiverted || routes.some(({ nextHopType }) => nextHopType === "Internet");
}
