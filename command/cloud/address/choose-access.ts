/** Decides which clients reach which ports of a module. Pure. */
import { refused } from "./locate-nodes.ts";

export type ClientsByPort = ReadonlyMap<number, readonly string[]>;

export type AccessFacts = {
  /** The ports on which the application listens. */
  readonly listening: readonly number[];
  /** The module's present address; empty if it has none. */
  readonly saved: ClientsByPort;
  /** By the VM's own rules. */
  admitted(port: number): readonly string[];
};

type Named = {
  readonly ports: readonly number[] | undefined;
  readonly clients: readonly string[] | undefined;
};

export const distinctLists = (lists: Iterable<readonly string[]>): (readonly string[])[] => [
  ...new Map([...lists].map((list) => [list.toSorted().join(), list])).values(),
];

/** A client reaches a port only if it already does, or if the user has named it for that port. */
export function chooseAccess(
  { listening, saved, admitted }: AccessFacts,
  { ports, clients }: Named,
): ClientsByPort {
  const [shared = [], ...differing] = distinctLists(saved.values());
  const clientsOf = (port: number): readonly string[] => {
    const own = saved.get(port) ?? admitted(port);
    return own.length === 0 && ports !== undefined && differing.length === 0 ? shared : own;
  };
  const candidates = ports ?? (listening.length > 0 ? listening : [...saved.keys()]);
  if (candidates.length === 0) {
    throw refused(
      "the application listens on no TCP port that a cloud address could reach",
      "make it listen on 0.0.0.0, or name the ports with --ports",
    );
  }
  const open = candidates.filter((port) => clientsOf(port).length > 0);
  const closed = candidates.filter((port) => !open.includes(port));
  const isNamed = clients !== undefined && (ports !== undefined || candidates.length === 1);
  if (isNamed) return new Map(candidates.map((port) => [port, clients]));
  if (open.length === 0 || (ports !== undefined && closed.length > 0)) {
    throw refused(
      `the VM's own firewall rules admit no private client to TCP ${closed.join(", ")}`,
      "name the ports and their clients with --ports and --clients",
    );
  }
  if (clients !== undefined && distinctLists(open.map(clientsOf)).length > 1) {
    throw refused(
      `the ports ${open.join(", ")} have different clients, so --clients is ambiguous`,
      "name all ports with --ports, which closes any other, and gives each these clients",
    );
  }
  return new Map(open.map((port) => [port, clients ?? clientsOf(port)]));
}
