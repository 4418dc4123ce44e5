import { X509Certificate } from "node:crypto";
import { createSocket, type Socket } from "node:dgram";
import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod/mini";
import type { ClusterSettings, NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { Count, Id, ModuleName, NodeName, REVOKED_MAX, Sha256Hex } from "#model/contract/common.ts";
import {
  type QuorumTimers,
  type StallThresholds,
  stallThresholds,
  TIMER_PROFILES,
} from "#model/quorum/timers.ts";
import type { BootMs, ModuleId, NodeId } from "#model/shared/ids.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import type { NodeIdentity } from "../../cluster/identity/identity-store.ts";
import { isSignedBy, signingKey, signText } from "../../cluster/identity/node-signature.ts";
import type { KnownKeys } from "../../cluster/peer/known-keys.ts";
import {
  certificateRefusal,
  type ExpectedPeer,
  isRevoked,
  type RevokedKeys,
} from "../../cluster/peer/peer-certificate.ts";
import { receiveDatagrams } from "../../cluster/peer/udp-probe.ts";
import { FarmLiveness, HEARTBEAT_MS, type PeerState } from "./farm-liveness.ts";

/** Larger than a heartbeat for eight nodes and all modules of a cluster. */
const DATAGRAM_BYTES_MAX = 16_384;

const Acknowledgement = z.object({ instance: Id, sequence: Count });
const Heartbeat = z.object({
  clusterId: NodeName,
  nodeId: NodeName,
  instance: Id,
  sequence: Count,
  /** Acknowledges the newest heartbeat from each node. */
  answers: z.record(NodeName, Acknowledgement),
  /** The modules for which the sender accepts new clients. */
  taking: z.array(ModuleName).check(z.maxLength(64)),
  reloadMs: z.optional(Count),
  /** Present while a machine with one of these keys sends heartbeats. */
  revokedKeys: z.optional(z.array(Sha256Hex).check(z.maxLength(REVOKED_MAX))),
});
/** Includes the certificate, because farm nodes have no TLS connection that would present it. */
const Datagram = z.object({ text: z.string(), signature: z.string(), certificate: z.string() });

type Sender = { readonly network: string; readonly address: string };

export type FarmHeartbeatsOptions = {
  /** Called at each use, because certificates are renewed. */
  identity(): Pick<NodeIdentity, "clusterId" | "nodeId" | "keyPem" | "certificatePem" | "caPem">;
  readonly instanceId: string;
  /** UDP, the same on every node. */
  readonly port: number;
  /** The listen address of each network. The default is the node's address in the cluster settings. */
  readonly bindAddresses: ReadonlyMap<string, string>;
  nowBootMs(): BootMs;
  readonly knownKeys: KnownKeys;
  log(text: string): void;
};

/**
 * The heartbeats of farms that share a virtual IP: each node sends a signed datagram to every other
 * node twice a second. Nothing is sent while no module needs it.
 */
export class FarmHeartbeats {
  readonly #options: FarmHeartbeatsOptions;
  readonly #liveness: FarmLiveness;
  /** For each module that shares a virtual IP, whether this node accepts new clients. */
  readonly #modules = new Map<ModuleId, boolean>();
  /** The last accepted certificate of each node, which is not checked again. */
  readonly #trustedCertificates = new Map<NodeId, string>();
  /** By network. */
  readonly #sockets = new Map<string, Socket>();
  readonly #loggedErrors = new Map<string, string>();
  /** Revoked machines heard since the last heartbeat. The settings may no longer have their addresses. */
  readonly #revokedSenders = new Map<NodeId, Sender>();
  #revokedOwnKeyPem: string | null = null;
  #cluster: ClusterSettings | null = null;
  #revokedKeys: RevokedKeys = [];
  #timer: NodeJS.Timeout | null = null;
  #reloadMs: number | undefined;

  constructor(options: FarmHeartbeatsOptions) {
    this.#options = options;
    this.#liveness = new FarmLiveness(
      options.identity().nodeId,
      options.instanceId,
      () => this.thresholds.farmTimeoutMs,
    );
  }

  get #timers(): QuorumTimers {
    return TIMER_PROFILES[this.#cluster?.timers ?? "default"];
  }

  get thresholds(): StallThresholds {
    return stallThresholds(this.#timers);
  }

  /** Another node has reported this node's current key as revoked. */
  get isRevoked(): boolean {
    return this.#revokedOwnKeyPem === this.#options.identity().keyPem;
  }

  /** Applies the current membership and revocations. */
  configure({
    cluster,
    revokedKeys = [],
  }: Pick<NodeConfiguration, "cluster" | "revokedKeys">): void {
    this.#cluster = cluster;
    this.#revokedKeys = revokedKeys;
    this.#trustedCertificates.clear();
  }

  /** Sets whether this node accepts a module's new clients. A change is sent at once. */
  publish(moduleId: ModuleId, acceptsClients: boolean): void {
    if (this.#modules.get(moduleId) === acceptsClients) return;
    this.#modules.set(moduleId, acceptsClients);
    if (this.#timer === null) this.#open();
    this.#send();
  }

  /** Asks the other nodes not to reset this node's connections while its agent restarts. */
  async announceReload(): Promise<void> {
    if (this.#timer === null) return;
    this.#reloadMs = this.#timers.giveUpAfterMs;
    this.#send();
    // The next heartbeat repeats it, as one may be lost.
    await sleep(HEARTBEAT_MS);
  }

  leave(moduleId: ModuleId): void {
    this.#modules.delete(moduleId);
    if (this.#modules.size === 0) this.close();
  }

  stateOf(nodeId: NodeId, moduleId: ModuleId): PeerState {
    return this.#liveness.stateOf(nodeId, moduleId, this.#options.nowBootMs());
  }

  close(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
    for (const socket of this.#sockets.values()) socket.close();
    this.#sockets.clear();
  }

  /** Binds this node's changed addresses. */
  rebind(): void {
    if (this.#timer === null) return;
    this.close();
    this.#open();
  }

  #open(): void {
    this.#listen();
    this.#timer = setInterval(() => {
      this.#listen();
      this.#send();
    }, HEARTBEAT_MS);
  }

  /** Binds the networks that have no socket yet. An address may appear after the agent's start. */
  #listen(): void {
    const { bindAddresses, port } = this.#options;
    const self = this.#addressesOf(this.#options.identity().nodeId);
    for (const name of this.#cluster?.networks ?? []) {
      const address = bindAddresses.get(name) ?? self[name];
      if (address === undefined || this.#sockets.has(name)) continue;
      const socket = createSocket(address.includes(":") ? "udp6" : "udp4");
      this.#sockets.set(name, socket);
      receiveDatagrams(socket, (bytes, from) =>
        this.#receive(bytes, { network: name, address: from }),
      );
      socket.on("error", (error) => {
        this.#sockets.delete(name);
        socket.close();
        this.#logError(name, error.message);
      });
      socket.bind(port, address, () => this.#logError(name, ""));
    }
  }

  #logError(network: string, problem: string): void {
    if (problem !== "" && problem !== this.#loggedErrors.get(network)) {
      this.#options.log(`E farm heartbeats on ${network}: ${problem}`);
    }
    this.#loggedErrors.set(network, problem);
  }

  #addressesOf(nodeId: NodeId): Readonly<Record<string, string>> {
    return this.#cluster?.nodes.find(({ id }) => id === nodeId)?.addresses ?? {};
  }

  #send(): void {
    const { identity, nowBootMs, port } = this.#options;
    const { clusterId, nodeId, keyPem, certificatePem } = identity();
    const taking = [...this.#modules].flatMap(([id, acceptsClients]) =>
      acceptsClients ? [id] : [],
    );
    const heartbeat = this.#liveness.nextHeartbeat(taking, nowBootMs());
    const revokedKeys = this.#revokedSenders.size > 0 ? this.#revokedKeys : undefined;
    const text = JSON.stringify({ clusterId, ...heartbeat, reloadMs: this.#reloadMs, revokedKeys });
    const signature = signText(text, signingKey(keyPem));
    const bytes = Buffer.from(JSON.stringify({ text, signature, certificate: certificatePem }));
    for (const { network, address } of this.#revokedSenders.values()) {
      this.#sockets.get(network)?.send(bytes, port, address, () => undefined);
    }
    this.#revokedSenders.clear();
    for (const node of this.#cluster?.nodes ?? []) {
      if (node.id === nodeId) continue;
      for (const [name, socket] of this.#sockets) {
        const address = node.addresses[name];
        // Send errors are ignored, because the next heartbeat replaces a lost one.
        if (address !== undefined) socket.send(bytes, port, address, () => undefined);
      }
    }
  }

  #receive(bytes: Buffer, sender: Sender): void {
    const heartbeat = bytes.length > DATAGRAM_BYTES_MAX ? null : this.#authenticate(bytes, sender);
    if (heartbeat === null) return;
    this.#liveness.receive(heartbeat);
    if (heartbeat.revokedKeys === undefined || this.isRevoked) return;
    const { certificatePem, keyPem } = this.#options.identity();
    if (!isRevoked(new X509Certificate(certificatePem), heartbeat.revokedKeys)) return;
    this.#revokedOwnKeyPem = keyPem;
    this.#options.log(
      `C farm taking no new clients: ${heartbeat.nodeId} reports this node's key as revoked`,
    );
  }

  /** Null unless another member of this cluster signed it. Records a sender whose key is revoked. */
  #authenticate(bytes: Buffer, sender: Sender): z.infer<typeof Heartbeat> | null {
    const datagram = Datagram.safeParse(parseJson(bytes.toString("utf8")));
    if (!datagram.success) return null;
    const { text, signature, certificate } = datagram.data;
    const heartbeat = Heartbeat.safeParse(parseJson(text));
    if (!heartbeat.success) return null;
    const { clusterId, nodeId } = heartbeat.data;
    const isMember = this.#cluster?.nodes.some(({ id }) => id === nodeId) ?? false;
    const self = this.#options.identity();
    if (clusterId !== self.clusterId || nodeId === self.nodeId) return null;
    if (this.#trustedCertificates.get(nodeId) === certificate) {
      return isSignedBy(text, signature, certificate) ? heartbeat.data : null;
    }
    const issued = issuedCertificate(certificate, self.caPem, { clusterId, peerId: nodeId });
    if (issued === null) return null;
    if (isRevoked(issued, this.#revokedKeys)) {
      this.#revokedSenders.set(nodeId, sender);
      return null;
    }
    const isAuthenticMember = isMember && isSignedBy(text, signature, certificate);
    if (!isAuthenticMember || !this.#options.knownKeys.admit(nodeId, issued)) return null;
    this.#trustedCertificates.set(nodeId, certificate);
    return heartbeat.data;
  }
}

function issuedCertificate(
  pem: string,
  caPem: string,
  expected: ExpectedPeer,
): X509Certificate | null {
  try {
    const certificate = new X509Certificate(pem);
    return certificateRefusal(certificate, caPem, expected, []) === null ? certificate : null;
  } catch {
    return null;
  }
}
