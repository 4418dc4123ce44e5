/** The listening TCP and UDP sockets of the node's network namespace. */
import { linesOf, query } from "./tools.ts";

export type NodeSocket = {
  readonly protocol: "tcp" | "udp";
  readonly address: string;
  readonly port: number;
  readonly processIds: readonly number[];
};

/** Parses `ss -Hlntup`, which writes `*` for a socket that accepts both IPv4 and IPv6. */
export function parseSockets(output: string): NodeSocket[] {
  return linesOf(output).flatMap((line) => {
    const [protocol, , , , local = ""] = line.split(/\s+/u);
    const [, host = "", port] = /^(.*):(\d+)$/u.exec(local) ?? [];
    if ((protocol !== "tcp" && protocol !== "udp") || port === undefined) return [];
    const address = host.replace(/%.*$|[[\]]/gu, "").replace(/^::ffff:(?=\d+\.)/u, "");
    const processIds = [...line.matchAll(/,pid=(\d+),/gu)].map(([, id]) => Number(id));
    return [{ protocol, address, port: Number(port), processIds }];
  });
}

export const listSockets = async (): Promise<NodeSocket[]> =>
  parseSockets(await query("ss", ["-Hlntup"]));

/** Parses a socket unit's `Listen` property, such as `[::]:4369 (Stream)`. */
export function parseListen(value: string): Omit<NodeSocket, "processIds">[] {
  const [, host = "", port, type] = /^([^/@]*):(\d+) \((Stream|Datagram)\)$/u.exec(value) ?? [];
  if (port === undefined) return [];
  const address = host === "[::]" ? "*" : host.replace(/[[\]]/gu, "");
  return [{ protocol: type === "Stream" ? "tcp" : "udp", address, port: Number(port) }];
}
