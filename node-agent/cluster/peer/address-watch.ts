import { createSocket } from "node:dgram";
import { newProblem } from "#model/problems/problem.ts";
import { areEqual } from "#model/shared/equal.ts";
import type { NodeId } from "#model/shared/ids.ts";
import type { ProblemList } from "../../platform/reports/problem-list.ts";
import type { Endpoints } from "./endpoints.ts";

const MISSING = "nodeAddressMissing";

export type AddressWatchPorts = {
  readonly nodeId: NodeId;
  readonly problems: Pick<ProblemList, "set" | "clear">;
  isLocal(address: string): Promise<boolean>;
  /** Moves the open sockets to these addresses. */
  rebind(endpoints: Endpoints): void;
  /** The networks have changed: replaces this agent with one that opens sockets on them. */
  reload(): void;
  log(text: string): void;
};

/** Reports configured addresses that this machine lacks, and follows their changes. */
export class AddressWatch {
  readonly #ports: AddressWatchPorts;
  #bound: Endpoints | null = null;
  #desired: Endpoints | null = null;
  #isRebindDue = false;
  #hasReloaded = false;

  constructor(ports: AddressWatchPorts) {
    this.#ports = ports;
  }

  /** Call only once the configuration is stored: the next agent starts from the stored one. */
  follow(endpoints: Endpoints): Promise<void> {
    const { local, peers } = this.#bound ?? endpoints;
    // A peer's link opens with the first configuration that names the peer.
    const linked = [...endpoints.peers].map(
      ([id, shared]) => [id, peers.get(id) ?? shared] as const,
    );
    this.#bound = { local, peers: new Map(linked) };
    if (!areEqual((this.#desired ?? endpoints).local, endpoints.local)) this.#isRebindDue = true;
    this.#desired = endpoints;
    return this.check();
  }

  /** Call periodically: an interface can gain or lose an address at any time. */
  async check(): Promise<void> {
    const bound = this.#bound;
    const desired = this.#desired;
    if (bound === null || desired === null) return;
    const { isLocal, rebind, reload } = this.#ports;
    const found = await Promise.all(desired.local.map(({ localAddress }) => isLocal(localAddress)));
    if (desired !== this.#desired) return;
    const missing = desired.local.filter((_, index) => !found[index]);
    this.#report(missing[0], desired);
    // A mistyped address must not cost this node the sockets that still work.
    const isUsable = missing.every((one) => bound.local.some((old) => areEqual(old, one)));
    if (this.#hasReloaded || !isUsable || desired.local.length === 0) return;
    if (!hasSameNetworks(bound, desired)) {
      this.#hasReloaded = true;
      reload();
    } else if (this.#isRebindDue) {
      this.#isRebindDue = false;
      this.#bound = { ...bound, local: desired.local };
      rebind(desired);
    }
  }

  #report(missing: Endpoints["local"][number] | undefined, { local }: Endpoints): void {
    const { nodeId, problems, log } = this.#ports;
    if (missing === undefined) {
      problems.clear(MISSING);
      return;
    }
    const { name, localAddress } = missing;
    const text = `configured address ${localAddress} (network ${name}) is not on this machine`;
    // Address drivers route clients to the first network; the others are redundant paths.
    const key = missing === local[0] ? MISSING : "nodeAddressMissing: redundant network";
    const problem = newProblem(key, text, { nodeId, network: name });
    if (problems.set(problem)) log(`C agent ${text}: ${problem.remedy}`);
  }
}

function hasSameNetworks(bound: Endpoints, desired: Endpoints): boolean {
  const names = (networks: Endpoints["local"]) => networks.map(({ name }) => name);
  const hasSockets = [...desired.peers].every(([id, shared]) =>
    shared.every(({ name }) => names(bound.peers.get(id) ?? []).includes(name)),
  );
  return hasSockets && areEqual(names(bound.local), names(desired.local));
}

/** Asks the kernel by binding a socket; nothing is sent. */
export function isLocalAddress(address: string): Promise<boolean> {
  const socket = createSocket(address.includes(":") ? "udp6" : "udp4");
  return new Promise<boolean>((resolve) => {
    socket.once("error", (cause: NodeJS.ErrnoException) => resolve(cause.code !== "EADDRNOTAVAIL"));
    socket.bind(0, address, () => resolve(true));
  }).finally(() => socket.close());
}
