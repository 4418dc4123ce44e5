/** Reads what a machine's network plan needs to know of this node. */
import { networkInterfaces } from "node:os";
import * as z from "zod/mini";
import type { MachineSpec } from "#model/machine/machine-spec.ts";
import {
  CONTAINER_PREFIXES,
  isVersion6,
  LINK_SLOTS,
  linkAddresses,
  type NetworkNames,
  type NodeNetwork,
  type Route,
  withoutLength,
} from "#model/machine/network/network-plan.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { defaultRouteInterfaces, routeTables } from "../../../platform/proc/network.ts";
import { chooseInterface } from "../../vip/choose-interface.ts";
import { runIn } from "./namespaces.ts";

const ROUTES_MAX = 256;
const DEFAULT_MTU = 1500;
export const CONTAINER_INTERFACE = new RegExp(`^(?:${CONTAINER_PREFIXES.join("|")})`, "u");
/** For documentation, so only a default route leads there. */
const FAR_ADDRESS = { 4: "203.0.113.254", 6: "2001:db8:ffff::1" };

const RouteListing = z.array(
  z.object({
    type: z.optional(z.string()),
    dst: z.string(),
    table: z.optional(z.string()),
    gateway: z.optional(z.string()),
    dev: z.optional(z.string()),
    nexthops: z.optional(z.array(z.object({ gateway: z.optional(z.string()), dev: z.string() }))),
  }),
);

const ipRoute = async (version: 4 | 6, ...words: string[]): Promise<z.infer<typeof RouteListing>> =>
  RouteListing.parse(
    JSON.parse((await runIn(null, "ip", `-${version}`, "-json", "route", ...words)) || "[]"),
  );

/** A VPN may have a table of its own. Of several default routes, the kernel's choice comes first. */
async function listRoutes(version: 4 | 6): Promise<z.infer<typeof RouteListing>> {
  const all = await ipRoute(version, "show", "table", "all");
  const main = all.filter(({ table }) => table === undefined);
  const others = all.filter(({ table }) => table !== undefined);
  const chosen = others.some(({ dst }) => dst === "default")
    ? await ipRoute(version, "get", FAR_ADDRESS[version]).catch(() => [])
    : [];
  return [
    ...chosen.map((route) => ({ ...route, dst: "default" })),
    ...main,
    ...others.filter(({ dst }) => dst !== "default"),
  ];
}

/** The preferred route to each destination, with its interface. */
export async function readRoutes(version: 4 | 6): Promise<(Route & { readonly device: string })[]> {
  const listing = await listRoutes(version);
  const [everywhere, host] = version === 4 ? ["0.0.0.0/0", 32] : ["::/0", 128];
  const routes = listing.flatMap((route) => {
    const { dev, gateway = null } = route.nexthops?.[0] ?? route;
    const to = route.dst === "default" ? everywhere : route.dst.replace(/^[^/]*$/u, `$&/${host}`);
    const isUsable =
      route.type === undefined && dev !== undefined && !CONTAINER_INTERFACE.test(dev);
    return isUsable && !to.startsWith("fe80:") ? [{ to, via: gateway, device: dev }] : [];
  });
  return [...Map.groupBy(routes, ({ to }) => to).values()]
    .flatMap((same) => same.slice(0, 1))
    .slice(0, ROUTES_MAX);
}

/** The interface of the first virtual IP, or else of the default route. */
export const interfaceOf = (
  { virtualAddresses: [address] }: MachineSpec,
  isRouted: boolean,
): string =>
  (address === undefined ? null : chooseInterface(address, isRouted)) ??
  defaultRouteInterfaces("0.0.0.0")[0] ??
  "lo";

/** Changes with the routes and resolvers that `observeNode` reads, and starts no program. */
export const routingStamp = ({ virtualAddresses }: MachineSpec): string =>
  routeTables(virtualAddresses.some(isVersion6)) + readOrEmpty("/etc/resolv.conf");

/** The first whose addresses no other interface has. */
function freeSlot({ link, tunnelId }: NetworkNames): number {
  const others = Object.entries(networkInterfaces()).flatMap(([name, all = []]) =>
    name === link ? [] : all.map(({ address }) => address),
  );
  const slots = Array.from({ length: LINK_SLOTS }, (_, index) => (tunnelId + index) % LINK_SLOTS);
  return slots.find((slot) => !others.includes(linkAddresses(slot).node)) ?? 0;
}

export async function observeNode(
  spec: MachineSpec,
  names: NetworkNames,
  known: Pick<NodeNetwork, "interfaceName" | "delivery" | "peerAddress">,
): Promise<NodeNetwork> {
  const { interfaceName } = known;
  const { virtualAddresses, formerAddress } = spec;
  const view = networkInterfaces();
  const versions = virtualAddresses.some(isVersion6) ? ([4, 6] as const) : ([4] as const);
  const routes = (await Promise.all(versions.map(readRoutes)))
    .flat()
    .filter(({ to }) => !virtualAddresses.includes(withoutLength(to)));
  const resolvers = [
    ...readOrEmpty("/etc/resolv.conf").matchAll(/^nameserver\s+([\d.]+)\s*$/gmu),
  ].map(([, server = ""]) => server);
  return {
    ...known,
    mtu: Math.min(
      Number(readOrEmpty(`/sys/class/net/${interfaceName}/mtu`)) || DEFAULT_MTU,
      65_535,
    ),
    addresses: (view[interfaceName] ?? [])
      .filter(
        ({ address, internal }) =>
          !internal && !virtualAddresses.includes(address) && !address.startsWith("fe80:"),
      )
      .flatMap(({ cidr }) => cidr ?? []),
    routes: routes.flatMap(({ device, to, via }) => (device === interfaceName ? { to, via } : [])),
    otherDestinations: routes.flatMap(({ device, to }) => (device === interfaceName ? [] : to)),
    hasFormerAddress: Object.values(view)
      .flat()
      .some((one) => one?.address === withoutLength(formerAddress)),
    resolvers: resolvers.length > 0 ? resolvers : ["127.0.0.1"],
    slot: freeSlot(names),
  };
}
