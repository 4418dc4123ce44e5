/** The sockets and routes of this network namespace (proc_net(5)). */
import { isIPv6 } from "node:net";
import { descriptorLinks } from "./descriptors.ts";
import { readLink } from "./links.ts";
import { readProc, readProcAsync } from "./read.ts";

export const CONNTRACK_TABLE = "/proc/net/nf_conntrack";
const TCP_TABLES = ["net/tcp", "net/tcp6"];
export const TCP_ESTABLISHED = "01";
export const TCP_LISTEN = "0A";

/** A connection's inode is 0 until it is accepted. */
type TcpSocket = { port: number; state: string; hasInput: boolean; inode: number };

/** Parses only the lines that contain `text`, because a busy server has many. */
function parseSockets(tables: readonly string[], text: string): TcpSocket[] {
  const lines = tables.join("").split("\n");
  return lines
    .filter((line) => line.includes(text))
    .map((line) => {
      const [, local = "", , state = "", queues = "", , , , , inode] = line.trim().split(/\s+/);
      const port = Number.parseInt(local.slice(-4), 16);
      return { port, state, hasInput: !queues.endsWith(":00000000"), inode: Number(inode) };
    });
}

export async function socketsOnPort(localPort: number): Promise<TcpSocket[]> {
  const suffix = `:${localPort.toString(16).toUpperCase().padStart(4, "0")}`;
  const tables = await Promise.all(TCP_TABLES.map((name) => readProcAsync(name)));
  return parseSockets(tables, suffix).filter(({ port }) => port === localPort);
}

/** The TCP port on which a process listens, if any. */
export function listeningPort(processId: number): number | null {
  const tables = TCP_TABLES.map((name) => readProc(name));
  const listeners = parseSockets(tables, ` ${TCP_LISTEN} `);
  const ports = new Map(listeners.map(({ inode, port }) => [`socket:[${inode}]`, port]));
  for (const link of descriptorLinks(processId)) {
    const port = ports.get(readLink(link));
    if (port !== undefined) return port;
  }
  return null;
}

/** Whether the ARP table of the process's network namespace has the address. */
export const hasNeighbour = (processId: number, address: string): boolean =>
  readProc(`${processId}/net/arp`).includes(`\n${address} `);

/** Only fib_trie has the IPv4 tables other than `main`. The IPv6 routes lose their counters. */
export const routeTables = (hasVersion6: boolean): string =>
  readProc("net/route") +
  readProc("net/fib_trie") +
  (hasVersion6 ? readProc("net/ipv6_route").replace(/(?: \w{8}){3}(?= +\S+$)/gm, "") : "");

/** Default routes in /proc/net, by destination and mask; IPv6 prints its metric in hexadecimal. */
const IPV4_DEFAULT = /^(?<name>\S+)\t0{8}(?:\t\w+){4}\t(?<metric>\d+)\t0{8}\t/gm;
const IPV6_DEFAULT = /^0{32} 00(?: \w+){3} (?<metric>\w+)(?: \w+){3} +(?<name>\S+)$/gm;

/** Lowest metric first. */
export function defaultRouteInterfaces(address: string): readonly string[] {
  const routes = isIPv6(address)
    ? readProc("net/ipv6_route").matchAll(IPV6_DEFAULT)
    : readProc("net/route").matchAll(IPV4_DEFAULT);
  return (
    [...routes]
      .map(({ groups }) => ({
        name: groups?.["name"] ?? "",
        metric: Number.parseInt(groups?.["metric"] ?? "", isIPv6(address) ? 16 : 10),
      }))
      .sort((one, other) => one.metric - other.metric)
      .map(({ name }) => name)
      // The kernel lists unreachable IPv6 routes under the loopback interface.
      .filter((name) => name !== "lo")
  );
}
