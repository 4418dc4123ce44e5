import type { X509Certificate } from "node:crypto";
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import type { NodeId, UnixMs } from "#model/shared/ids.ts";
import { PersistentMap } from "../../platform/persistent-map.ts";
import { keyHashOf } from "./peer-certificate.ts";

/**
 * The key that each other node last proved with an unexpired certificate. That key stays valid after
 * the expiry, because only the control plane can renew a certificate and nodes must outlast it.
 */
export class KnownKeys {
  readonly #nowMs: () => UnixMs;
  readonly #keys: PersistentMap;

  constructor(nowMs: () => UnixMs, path?: string) {
    this.#nowMs = nowMs;
    this.#keys = new PersistentMap(path);
  }

  /** Call only once the certificate's issuer, its name and the possession of its key are verified. */
  admit(nodeId: NodeId, certificate: X509Certificate): boolean {
    const key = keyHashOf(certificate);
    if (this.#nowMs() < certificate.validToDate.getTime()) this.#keys.set(nodeId, key);
    return this.#keys.get(nodeId) === key;
  }

  /** A revoked key is forgotten, because the control plane lists only the latest revocations. */
  follow({ cluster, revokedKeys = [] }: Pick<NodeConfiguration, "cluster" | "revokedKeys">): void {
    this.#keys.keep(
      (nodeId, key) => cluster.nodes.some(({ id }) => id === nodeId) && !revokedKeys.includes(key),
    );
  }
}
