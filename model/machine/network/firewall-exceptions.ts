/**
 * The rules that let a machine's packets pass the node's firewall. A drop in any table is final, so
 * each of its chains needs them. The machine has a firewall of its own.
 */
import * as z from "zod/mini";
import { isForwardedByNode, isLoopback, LINK_PREFIX, type NetworkPlan } from "./network-plan.ts";

export const LINKS = `${LINK_PREFIX}*`;
export const FIREWALLD = "firewalld";

const Chain = z.object({
  family: z.string(),
  table: z.string(),
  name: z.string(),
  type: z.optional(z.string()),
  hook: z.optional(z.string()),
});
export type Chain = z.infer<typeof Chain>;

/** The output of `nft --json list chains`. */
export const ChainListing = z.object({ nftables: z.array(z.object({ chain: z.optional(Chain) })) });

export type Hook = "forward" | "input";

export const hooksToPass = (plan: NetworkPlan): Hook[] => [
  ...(isForwardedByNode(plan) ? ["forward" as const] : []),
  ...(plan.resolvers.some(isLoopback) ? ["input" as const] : []),
];

export const filtersAt = (
  hooks: readonly string[],
  { family, table, type, hook = "" }: Chain,
): boolean =>
  type === "filter" &&
  hooks.includes(hook) &&
  /^(?:ip6?|inet)$/u.test(family) &&
  !table.startsWith("mirrorfarm");

export function nftExceptions({ family, table, name, hook }: Chain): string[] {
  const insert = `insert rule ${family} ${table} ${name}`;
  if (hook === "forward")
    return ["i", "o"].map((side) => `${insert} ${side}ifname "${LINKS}" accept`);
  return family === "ip6" ? [] : [`${insert} iifname "${LINKS}" ip daddr 127.0.0.0/8 accept`];
}

/** As `iptables -S` prints them, after `-A`. */
export const legacyExceptions = (hook: Hook): string[] =>
  hook === "forward"
    ? ["i", "o"].map((side) => `FORWARD -${side} ${LINK_PREFIX}+ -j ACCEPT`)
    : [`INPUT -d 127.0.0.0/8 -i ${LINK_PREFIX}+ -j ACCEPT`];

/** firewalld owns its table, so it gets a zone for the links and a policy for the traffic to them. */
export const firewalldFiles = (zone: string, links: string): Record<string, string> => ({
  [`/etc/firewalld/zones/${zone}.xml`]: `<zone target="ACCEPT"><short>Mirrorfarm's machines</short><interface name="${links}"/></zone>\n`,
  [`/etc/firewalld/policies/${zone}-in.xml`]: `<policy target="ACCEPT"><ingress-zone name="ANY"/><egress-zone name="${zone}"/></policy>\n`,
});
