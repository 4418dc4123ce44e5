/**
 * The public URLs at which nodes may trust this control plane. The CA signs only URLs that an admin
 * used to enrol nodes, because anyone can route requests here under another host name.
 */
import { PublicEndpoint, publicEndpointStatement } from "#model/contract/agent/public-endpoint.ts";
import type { RecordStore } from "../../state/ports.ts";
import type { CertificateAuthority } from "./certificate-authority.ts";

/** The stored name of the public endpoints' partition. */
const PARTITION = "web-doors";

export class PublicEndpoints {
  readonly #records: RecordStore;
  readonly #ca: CertificateAuthority;

  constructor(records: RecordStore, ca: CertificateAuthority) {
    this.#records = records;
    this.#ca = ca;
  }

  /** Call only for an admin. The signature is stored, so lookups need no signing operation. */
  async authorize(url: string): Promise<void> {
    if ((await this.find(url)) !== null) return;
    const signature = Buffer.from(await this.#ca.sign(publicEndpointStatement(url))).toString(
      "base64",
    );
    const endpoint: PublicEndpoint = { url, caCertificate: this.#ca.certificatePem, signature };
    // A conflict is harmless: the other writer stored an equivalent record.
    await this.#records.write({ partition: PARTITION, id: url }, 0, JSON.stringify(endpoint));
  }

  async find(url: string): Promise<PublicEndpoint | null> {
    const known = await this.#records.read({ partition: PARTITION, id: url });
    return known === null ? null : PublicEndpoint.parse(JSON.parse(known.text));
  }
}
