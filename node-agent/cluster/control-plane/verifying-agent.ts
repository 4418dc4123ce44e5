/** Verification of the control plane's certificate that a wrong clock does not break. */
import type { X509Certificate } from "node:crypto";
import type { AgentOptions, RequestOptions } from "node:https";
import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import { CONTROL_PLANE_DNS_NAME } from "#model/contract/access/enrolment.ts";
import { PersistentMap } from "../../platform/persistent-map.ts";
import { isIssuedBy } from "../identity/authorities.ts";
import { ProxyAwareAgent } from "./proxy-agent.ts";

const DATE_ERRORS = ["CERT_HAS_EXPIRED", "CERT_NOT_YET_VALID"];

/** By host, the fingerprint of the last public certificate that passed OpenSSL's verification. */
let verified = new PersistentMap();

export function rememberServersIn(path: string): void {
  verified = new PersistentMap(path);
}

/** Ignores dates: the certificate's key never leaves the process that also holds the CA's key. */
function pinnedRefusal(certificate: X509Certificate, caPem: string): string | null {
  if (!isIssuedBy(certificate, caPem)) return "the certificate is not signed by this cluster's CA";
  const name = certificate.checkHost(CONTROL_PLANE_DNS_NAME, {
    subject: "never",
    wildcards: false,
  });
  return name === undefined ? `the certificate was not issued to ${CONTROL_PLANE_DNS_NAME}` : null;
}

/** Ignores the dates of only the certificate that was last verified for this host. */
export function publicRefusal(
  host: string,
  fingerprint: string,
  error: string | null,
): string | null {
  if (error === null) {
    verified.set(host, fingerprint);
    return null;
  }
  const text = `invalid certificate for ${host} (${error})`;
  if (!DATE_ERRORS.includes(error)) return text;
  return verified.get(host) === fingerprint ? null : `${text}: check this machine's clock`;
}

/** Trusts the cluster CA, or without one the public CAs. */
export class VerifyingAgent extends ProxyAwareAgent {
  readonly #caPem: string | null;

  constructor(caPem: string | null, options: AgentOptions) {
    // A resumed session would present no certificate.
    super({ ...options, rejectUnauthorized: false, maxCachedSessions: 0 });
    this.#caPem = caPem;
  }

  override createConnection(options: RequestOptions): Duplex {
    const socket = super.createConnection(options);
    if (!(socket instanceof TLSSocket)) throw new Error("expected a TLS socket");
    // This runs before the request is sent.
    return socket.prependOnceListener("secureConnect", () => {
      const refusal = this.#refusal(socket, options.host ?? "");
      if (refusal !== null) socket.destroy(new Error(refusal));
    });
  }

  #refusal(socket: TLSSocket, host: string): string | null {
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined) return "no certificate presented";
    if (this.#caPem !== null) return pinnedRefusal(certificate, this.#caPem);
    const error = socket.authorized ? null : String(socket.authorizationError);
    return publicRefusal(host, certificate.fingerprint256, error);
  }
}
