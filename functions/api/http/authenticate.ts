/** Authenticates users by API key or cookie, and nodes by signature. */

import {
  PUBLIC_KEY_HEADER,
  parseSigner,
  SIGNATURE_HEADERS,
} from "#model/contract/access/signature.ts";
import { parseRun, RUN_HEADER } from "#model/contract/agent/agent-run.ts";
import {
  commonProtocol,
  incompatibilityText,
  PROTOCOL_HEADER,
  parseProtocolRange,
  protocolRangeText,
} from "#model/contract/agent/protocol.ts";
import { type ApiFailure, failure, malformedRequest } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { Incumbents } from "../../access/nodes/incumbents.ts";
import type { SignatureVerifier } from "../../access/nodes/request-signature.ts";
import { isRevoked } from "../../access/nodes/revocation.ts";
import type { Users } from "../../access/users/users.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { formerKeysOf } from "../../witness/arbiter/former-keys.ts";
import type { IncomingCall } from "./app.ts";
import type { Caller } from "./caller.ts";
import type { Cookies } from "./cookies.ts";

type Authenticate = (call: IncomingCall) => Promise<Result<Caller, ApiFailure>>;

const ANONYMOUS = { kind: "nobody" } as const;

/** For the operator listener. A cookie authorizes changes only in same-origin requests. */
export const authenticateUsers =
  (users: Users, cookies: Cookies): Authenticate =>
  async ({ method, header }) => {
    const bearer = /^Bearer ([A-Za-z0-9_-]{20,200})$/.exec(header("authorization") ?? "")?.[1];
    if (header("authorization") !== undefined) {
      const user = bearer === undefined ? null : await users.bySecret(bearer);
      if (user !== null) return ok({ kind: "person", ...user });
      return err(failure("notSignedIn", "invalid or revoked API key"));
    }
    const cookie = cookies.read(header, "session");
    const user = cookie === null ? null : await users.sessions.byCookie(cookie);
    if (user === null) return ok(ANONYMOUS);
    const hasOriginHeader =
      header("origin") !== undefined || header("sec-fetch-site") !== undefined;
    // The browser guard has validated these headers. A browser that sends neither is too old to
    // trust.
    if (method !== "GET" && !hasOriginHeader) {
      return err(failure("originRefused", "cannot verify the request's origin"));
    }
    return ok({ kind: "person", ...user });
  };

/**
 * Distinguishes a revoked key from an unknown one. A revoked node stops accepting farm clients,
 * whereas a node that is merely unknown, for example after a restore, must keep serving.
 */
async function explainRejection(
  cp: Pick<ControlPlane, "clusters" | "records">,
  header: IncomingCall["header"],
  rejection: ApiFailure,
): Promise<ApiFailure> {
  const signer = parseSigner(header(SIGNATURE_HEADERS.node) ?? "");
  const publicKey = header(PUBLIC_KEY_HEADER);
  if (rejection.code !== "badSignature" || signer === null || publicKey === undefined)
    return rejection;
  // A key is also retired when another machine joins as its node.
  const formerKeys = await formerKeysOf(cp.records, signer.clusterId, signer.nodeId);
  return formerKeys.includes(publicKey) || (await isRevoked(cp, signer.clusterId, publicKey))
    ? failure("keyRevoked", "this node's key is revoked", "join it again with a new token")
    : rejection;
}

/** For the agent listener. If two machines share a node's key, only the incumbent is accepted. */
export const authenticateNodes =
  (
    cp: Pick<ControlPlane, "clusters" | "records">,
    verifier: SignatureVerifier,
    incumbents: Incumbents,
  ): Authenticate =>
  async ({ method, path, body, header }) => {
    if (header(SIGNATURE_HEADERS.signature) === undefined) return ok(ANONYMOUS);
    const versions = parseProtocolRange(header(PROTOCOL_HEADER) ?? protocolRangeText());
    if (versions === null || commonProtocol(versions) === null) {
      const nodeName = header(SIGNATURE_HEADERS.node) ?? "this node";
      const reason =
        versions === null
          ? "invalid protocol version header"
          : incompatibilityText(nodeName, versions);
      return err(failure("otherRelease", reason));
    }
    const read = await body();
    if (!read.ok) return read;
    const signer = await verifier.verify({
      method,
      path,
      body: read.value,
      header: (name) => header(SIGNATURE_HEADERS[name === "timeMs" ? "time" : name]) ?? null,
    });
    if (!signer.ok) return err(await explainRejection(cp, header, signer.error));
    const text = header(RUN_HEADER);
    if (text === undefined) return ok({ kind: "node", ...signer.value });
    const run = parseRun(text);
    if (run === null) return err(malformedRequest(`the header ${RUN_HEADER} is malformed`));
    const { clusterId, nodeId } = signer.value;
    const admitted = await incumbents.admit(clusterId, nodeId, run);
    return admitted.ok ? ok({ kind: "node", ...signer.value }) : admitted;
  };
