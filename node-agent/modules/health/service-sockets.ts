/** Reads a service's listeners and established connections, which show clients that send nothing. */
import { isIPv6, SocketAddress } from "node:net";
import type { ServiceSockets } from "#model/health/client-evidence.ts";
import { ALL_ADDRESSES, type PortScope } from "#model/module/port-scope.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { runProgram } from "../../platform/exec-file.ts";
import { CONNTRACK_TABLE } from "../../platform/proc/network.ts";
import { socketFilter } from "../vip/port-filters.ts";

const LIMITS = { timeout: 5_000, maxBuffer: 2 ** 20 };
/** State, Recv-Q, Send-Q, local address and port, peer address, timer, and a line of TCP details. */
const SOCKET = /^(\S+) +(\d+) +(\d+) +(\S+):(\d+) +(\S+):\S+(.*)\n(\t.*)?/gm;
/** More than a login and a first query. */
const BUSY_SEGMENTS_MIN = 16;
/** Covers the time from a block to the first failed probe. */
const BUSY_IDLE_MS_MAX = 6_000;
const RETRANSMITTING = /timer:\(on,[^,]*,[1-9]/;
/** The state, the client, its destination and port, and the source of the replies. */
const TRACKED = /(\w+) src=(\S+) dst=(\S+) sport=\d+ dport=(\d+) .*?src=(\S+) .*ASSURED/g;
const WILDCARDS = ["*", "0.0.0.0", "::"];

/** Each tool prints IPv6 and IPv4-mapped addresses in its own way. */
export function canonicalAddress(text: string): string {
  const address = text.replace(/[[\]]|%.*/g, "").replace(/^::ffff:(?=\d+\.)/, "");
  return isIPv6(address) ? new SocketAddress({ address, family: "ipv6" }).address : address;
}

const isInScope = ({ kind, addresses }: PortScope, address: string): boolean =>
  !/^(127\.|::1$)/.test(address) &&
  addresses.map(canonicalAddress).includes(address) === (kind === "only");

/** ss omits a value of zero. */
const isBusy = (details: string): boolean =>
  Number(/data_segs_in:(\d+)/.exec(details)?.[1] ?? 0) >= BUSY_SEGMENTS_MIN &&
  Number(/lastrcv:(\d+)/.exec(details)?.[1] ?? 0) <= BUSY_IDLE_MS_MAX;

const enterOf = (namespace: string | undefined): string[] =>
  namespace === undefined ? [] : ["nsenter", `--net=${namespace}`];

/** `isOpenLocally` is the only evidence of a listener behind NAT, such as a container's. */
export async function readServiceSockets(
  ports: readonly number[],
  scope: PortScope,
  isOpenLocally: boolean,
  namespace?: string,
): Promise<Result<ServiceSockets, string>> {
  const own = await readListeners(ports, scope, enterOf(namespace), isOpenLocally);
  if (!own.ok || !isOpenLocally || own.value.connected.length > 0) return own;
  return ok({ ...own.value, connected: await forwardedClients(ports, scope) });
}

/** The clients of the last minute: a closed connection stays in TIME-WAIT, or in conntrack for longer. */
export async function recentClientsIn(
  namespace: string,
  ports: readonly number[],
): Promise<string[]> {
  const [program = "", ...enter] = enterOf(namespace);
  const pattern = `tcp .* dport=(${ports.join("|")}) .*ASSURED`;
  const [sockets, tracked] = await Promise.all([
    runProgram(
      program,
      [
        ...enter,
        "ss",
        "-Htn",
        "state",
        "connected",
        "exclude",
        "syn-recv",
        socketFilter(ports, ALL_ADDRESSES),
      ],
      LIMITS,
    ),
    runProgram(program, [...enter, "grep", "-E", pattern, CONNTRACK_TABLE], LIMITS),
  ]);
  const clients = [...sockets.stdout.matchAll(SOCKET)].map(([, , , , , , to = ""]) => to);
  return [
    ...clients,
    ...[...tracked.stdout.matchAll(TRACKED)].map(([, , client = ""]) => client),
  ].map(canonicalAddress);
}

/** `enter` is a command that runs its arguments in another network namespace. */
async function readListeners(
  ports: readonly number[],
  scope: PortScope,
  enter: readonly string[],
  isOpenLocally = false,
): Promise<Result<ServiceSockets, string>> {
  const filter = socketFilter(ports, ALL_ADDRESSES);
  const [program = "", ...args] = [
    ...enter,
    "ss",
    "-Htnoi",
    "state",
    "listening",
    "state",
    "established",
    filter,
  ];
  const { error, stdout } = await runProgram(program, args, LIMITS);
  // A truncated list is enough, because the listeners come first.
  if (error !== null && stdout === "") return err(`ss failed (${error.code ?? error.signal})`);
  const isFull = new Map<number, boolean>();
  const connected: string[] = [];
  const busy: string[] = [];
  const elsewhere: { readonly port: number; readonly address: string }[] = [];
  for (const [
    ,
    state,
    unread,
    backlog,
    from = "",
    port,
    to = "",
    timer = "",
    details = "",
  ] of stdout.matchAll(SOCKET)) {
    const local = canonicalAddress(from);
    if (!WILDCARDS.includes(local) && !isInScope(scope, local)) {
      if (state === "LISTEN") elsewhere.push({ port: Number(port), address: local });
      continue;
    }
    if (from !== to && isBusy(details)) busy.push(canonicalAddress(to));
    if (state === "LISTEN") {
      isFull.set(Number(port), isFull.get(Number(port)) || Number(unread) > Number(backlog));
    } else if (unread === "0" && from !== to && !RETRANSMITTING.test(timer)) {
      connected.push(canonicalAddress(to));
    }
  }
  if (!isOpenLocally && ports.some((port) => !isFull.has(port))) {
    const boundTo = elsewhere.flatMap(({ port, address }) => (isFull.has(port) ? [] : [address]));
    return ok({ listener: "closed", connected, boundTo });
  }
  return ok({
    listener: [...isFull.values()].includes(true) ? "full" : "accepting",
    connected,
    busy,
  });
}

/** A container's sockets are in another namespace, but the node tracks the connections for NAT. */
async function forwardedClients(ports: readonly number[], scope: PortScope): Promise<string[]> {
  const pattern = `ESTABLISHED .* dport=(${ports.join("|")}) .*src=`;
  let listing = await runProgram("grep", ["-E", pattern, CONNTRACK_TABLE], LIMITS);
  // The kernel was built without CONFIG_NF_CONNTRACK_PROCFS.
  if (listing.error?.code === 2)
    listing = await runProgram(
      "conntrack",
      ["-L", "-p", "tcp", "--state", "ESTABLISHED", "--dst-nat"],
      LIMITS,
    );
  return [...listing.stdout.matchAll(TRACKED)].flatMap(
    ([, , client = "", to = "", port, server]) => {
      const isOwn = ports.includes(Number(port)) && isInScope(scope, canonicalAddress(to));
      return isOwn && server !== to && client !== to ? [canonicalAddress(client)] : [];
    },
  );
}
