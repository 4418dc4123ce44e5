/** What a module of the template `machine` declares, read from its variables. */

import type { MachineFacts } from "../contract/status/machine.ts";
import { parseIpv4, parseIpv6 } from "../module/address.ts";
import type { ModuleConfig } from "../module/config.ts";
import { parseDiskSize } from "./disk-size.ts";

export type MachineSpec = {
  readonly moduleId: string;
  readonly name: string;
  readonly unit: string;
  readonly image: string;
  /** For a new machine. */
  readonly source: string;
  /** Empty: chosen from the source's size. */
  readonly size: string;
  /** The disk does not grow by itself beyond this size. Empty: the nodes' room is the limit. */
  readonly sizeMax: string;
  readonly virtualAddresses: readonly string[];
  /** The address of the node that the machine came from, with its prefix length; or empty. */
  readonly formerAddress: string;
  readonly interfaceName: string;
  /** Empty: derived from the module's name and first address. */
  readonly mac: string;
  /** Only `auto` uses the machine's own MAC address. With `masquerade` and `translated`, it connects from the node's address. */
  readonly link: string;
  readonly tcpPorts: readonly number[];
  readonly udpPorts: readonly number[];
  readonly sshPort: number;
  readonly shutdownTimeout: string;
};

export type Variables = Readonly<Record<string, string | undefined>>;

const SSH = 22;
const INTERFACE_CHARS_MAX = 15;
const UNICAST_MAC = /^[\da-f][02468ace](?::[\da-f]{2}){5}$/u;

const isIPv4 = (text: string): boolean => parseIpv4(text) !== null;
const isIPv6 = (text: string): boolean => parseIpv6(text) !== null;

export function specOf(moduleId: string, variables: Variables): MachineSpec {
  const value = (name: string): string => variables[name] ?? "";
  const ports = (name: string): number[] => value(name).match(/\d+/gu)?.map(Number) ?? [];
  return {
    moduleId,
    name: value("NAME"),
    unit: `${value("SERVICES")}.service`,
    image: value("MACHINE_IMAGE"),
    source: value("SOURCE"),
    size: value("SIZE"),
    sizeMax: value("SIZE_MAX"),
    virtualAddresses: [value("VIP"), value("VIP6")].filter((address) => address !== ""),
    formerAddress: value("ADDRESS"),
    interfaceName: value("INTERFACE"),
    mac: value("MAC").toLowerCase(),
    link: value("MACHINE_LINK"),
    tcpPorts: ports("SERVICE_PORTS"),
    udpPorts: ports("UDP_PORTS"),
    sshPort: Number(value("SSH_PORT")),
    shutdownTimeout: value("SHUTDOWN_TIMEOUT"),
  };
}

export const specIn = (moduleId: string, { user }: Pick<ModuleConfig, "user">): MachineSpec =>
  specOf(moduleId, Object.fromEntries(user?.vars.map(({ name, value }) => [name, value]) ?? []));

/** The TCP ports that must listen in the machine. */
export const insidePortsOf = ({ tcpPorts, sshPort, virtualAddresses }: MachineSpec): number[] =>
  tcpPorts.map((port) => (port === sshPort && virtualAddresses.length === 0 ? SSH : port));

/** The parameters that have no effect on a machine that has its disk. Another image is a new disk. */
export const creationParameters = (keepsImage: boolean): readonly ("name" | "source" | "size")[] =>
  keepsImage ? ["name", "source", "size"] : ["name"];

/** An agent that does not report the disk may have one. */
export const mayHaveDisk = (machine: MachineFacts | undefined): boolean =>
  machine !== undefined && machine.hasDisk !== false;

/** Clearing one is harmless. */
export const changedCreationParameters = (before: MachineSpec, after: MachineSpec): string[] =>
  creationParameters(before.image === after.image).filter(
    (name) => after[name] !== "" && after[name] !== before[name],
  );

/** Null if the parameters are valid. */
export function whyInvalid(spec: MachineSpec): string | null {
  const [first = "0.0.0.0", second] = spec.virtualAddresses;
  const [, former = ""] = /^([^/]*)(?:\/(?:3[0-2]|[12]?\d))?$/u.exec(spec.formerAddress) ?? [];
  if (!isIPv4(first) && !isIPv6(first)) return "parameter vip must be an IP address";
  if (second !== undefined && !(isIPv4(first) && isIPv6(second)))
    return "with vip6, parameter vip must be an IPv4 address, and vip6 an IPv6 address";
  if (spec.formerAddress !== "" && !isIPv4(former))
    return "parameter address must be an IPv4 address, such as 10.0.0.11/24";
  if (spec.interfaceName.length > INTERFACE_CHARS_MAX)
    return `parameter interface must have at most ${INTERFACE_CHARS_MAX} characters`;
  if (spec.mac !== "" && !UNICAST_MAC.test(spec.mac))
    return "parameter mac must be a unicast MAC address, such as 02:00:00:12:34:56";
  if (spec.source !== "" && !spec.source.startsWith("/"))
    return "parameter source must be an absolute path on the node";
  const sizes = [spec.size, spec.sizeMax].filter((size) => size !== "").map(parseDiskSize);
  return sizes.find((size) => !size.ok)?.error ?? null;
}
