/**
 * The plaintext handshake of a replication connection: session id, protocol version, capabilities,
 * and a random value from each end. All later data is encrypted with per-connection keys.
 *
 * The random values are needed because one session key serves many connections, and a nonce reused
 * under one key breaks AES-GCM. The key derivation also covers both hellos, both node names, the
 * module and the purpose. A downgraded, reflected or redirected hello therefore yields mismatched
 * keys. In the third message the client proves that it has the keys, so that a third party cannot
 * displace an established connection.
 */

import { createHash, hkdfSync } from "node:crypto";
import {
  type StreamCapability,
  streamCapabilities,
  streamMask,
} from "#model/contract/agent/capabilities.ts";
import {
  commonProtocol,
  isSupportedProtocol,
  SUPPORTED_PROTOCOLS,
} from "#model/contract/agent/protocol.ts";
import type { ModuleId, NodeId } from "#model/shared/ids.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { hasZstd } from "../../platform/linux/zstd.ts";
import { WireReader } from "./wire.ts";

/** Optional formats, which are sent only if both hellos list them. */
const OWN_MASK = streamMask(hasZstd ? ["compression"] : []);

const MAGIC = Buffer.from("MFRP");
const RANDOM_BYTES = 32;
const SESSION_BYTES = 16;
export const CLIENT_HELLO_BYTES = 4 + 1 + 1 + 1 + 1 + 4 + SESSION_BYTES + RANDOM_BYTES;
export const CLIENT_PROOF_BYTES = 32;
export const SERVER_HELLO_BYTES = 4 + 1 + 1 + 2 + 4 + RANDOM_BYTES;

/** What the connection is for; each has its own keys. */
export const PURPOSES = ["live", "resync", "comparison"] as const;
export type Purpose = (typeof PURPOSES)[number];

export type ClientHello = {
  readonly purpose: Purpose;
  readonly versionMin: number;
  readonly versionMax: number;
  /** Those that this end has too. */
  readonly capabilities: readonly StreamCapability[];
  readonly sessionId: Buffer;
  readonly random: Buffer;
};
export type ServerHello = {
  readonly version: number;
  /** Those that this end has too. */
  readonly capabilities: readonly StreamCapability[];
  readonly random: Buffer;
};
export type HelloError =
  | { readonly kind: "badHello"; readonly reason: string }
  /** The other end does not have the session's key (yet). */
  | { readonly kind: "unknownSession" }
  | { readonly kind: "noCommonVersion" };

const STATUS = { accepted: 0, unknownSession: 1, noCommonVersion: 2 } as const;

export type HelloContext = {
  readonly sessionKey: Uint8Array;
  readonly moduleId: ModuleId;
  readonly clientId: NodeId;
  readonly serverId: NodeId;
};
export type ConnectionKeys = {
  readonly toServer: Buffer;
  readonly toClient: Buffer;
  /** Sent before any record, to prove that the client has the session key. */
  readonly clientProof: Buffer;
};

export function encodeClientHello(
  purpose: Purpose,
  sessionId: Uint8Array,
  random: Uint8Array,
): Buffer {
  const head = Buffer.from([
    SUPPORTED_PROTOCOLS.oldest,
    SUPPORTED_PROTOCOLS.newest,
    PURPOSES.indexOf(purpose),
    0,
  ]);
  return Buffer.concat([MAGIC, head, uint32(OWN_MASK), sessionId, random]);
}

export function decodeClientHello(bytes: Buffer): Result<ClientHello, HelloError> {
  const from = new WireReader(bytes);
  const magic = from.raw(MAGIC.length);
  const [versionMin, versionMax] = [from.u8(), from.u8()];
  const purpose = PURPOSES[from.u8()];
  const reserved = from.u8();
  const capabilities = streamCapabilities(from.u32() & OWN_MASK);
  const [sessionId, random] = [from.raw(SESSION_BYTES), from.raw(RANDOM_BYTES)];
  if (!from.isValid || !from.isAtEnd || !magic.equals(MAGIC)) return bad("invalid handshake");
  if (reserved !== 0 || purpose === undefined) return bad("unknown connection purpose");
  return ok({ purpose, versionMin, versionMax, capabilities, sessionId, random });
}

export const commonVersion = ({ versionMin, versionMax }: ClientHello): number | null =>
  commonProtocol({ oldest: versionMin, newest: versionMax });

export function encodeServerHello(
  version: number,
  capabilities: readonly StreamCapability[],
  random: Uint8Array,
): Buffer {
  const head = Buffer.from([STATUS.accepted, version, 0, 0]);
  return Buffer.concat([MAGIC, head, uint32(streamMask(capabilities)), random]);
}

export function encodeRefusal(kind: "unknownSession" | "noCommonVersion"): Buffer {
  return Buffer.concat([MAGIC, Buffer.from([STATUS[kind]]), Buffer.alloc(SERVER_HELLO_BYTES - 5)]);
}

export function decodeServerHello(bytes: Buffer): Result<ServerHello, HelloError> {
  const from = new WireReader(bytes);
  const magic = from.raw(MAGIC.length);
  const [status, version] = [from.u8(), from.u8()];
  from.u16();
  const capabilities = streamCapabilities(from.u32() & OWN_MASK);
  const random = from.raw(RANDOM_BYTES);
  if (!from.isValid || !from.isAtEnd || !magic.equals(MAGIC)) return bad("invalid handshake");
  if (status === STATUS.unknownSession) return err({ kind: "unknownSession" });
  if (status === STATUS.noCommonVersion) return err({ kind: "noCommonVersion" });
  if (status !== STATUS.accepted) return bad("unknown handshake status");
  if (!isSupportedProtocol(version)) return err({ kind: "noCommonVersion" });
  return ok({ version, capabilities, random });
}

/** The two keys of one connection (HKDF, RFC 5869); both ends work them out from both hellos. */
export function connectionKeys(
  context: HelloContext,
  clientHello: Uint8Array,
  serverHello: Uint8Array,
): ConnectionKeys {
  const transcript = createHash("sha256").update(clientHello).update(serverHello).digest();
  const { clientId, serverId, moduleId, sessionKey } = context;
  const key = (direction: string): Buffer => {
    const info = JSON.stringify(["mirrorfarm stream 1", moduleId, clientId, serverId, direction]);
    return Buffer.from(hkdfSync("sha256", sessionKey, transcript, info, 32));
  };
  return {
    toServer: key("to server"),
    toClient: key("to client"),
    clientProof: key("proof of the client"),
  };
}

const bad = (reason: string): Result<never, HelloError> => err({ kind: "badHello", reason });

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}
