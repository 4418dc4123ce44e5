/** Moves this node to a new control plane, with its key, configuration and modules. */

import { join } from "node:path";
import * as z from "zod/mini";
import { EnrolAnswer } from "#model/contract/access/enrolment.ts";
import { RECOVERY_PIECE_BYTES, type RecoveryRequest } from "#model/contract/agent/recovery.ts";
import { type ModuleEntry, PieceAnswer } from "#model/contract/cluster/configuration.ts";
import { enrolmentApi } from "#model/contract/routes/enrolment.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { ConfigurationStore } from "../configuration/configuration-store.ts";
import { readInstalledArchive } from "../configuration/installed-archive.ts";
import { ControlPlaneClient } from "../control-plane/client.ts";
import { authoritiesOf } from "../identity/authorities.ts";
import { createCertificateRequest } from "../identity/certificate-request.ts";
import { type NodeIdentity, storeIdentity } from "../identity/identity-store.ts";
import { findByToken } from "./enrol.ts";
import { type EnrolError, type KnownControlPlane, postUnsigned } from "./first-contact.ts";

type RecoverOptions = {
  readonly stateDirectory: string;
  readonly controlPlaneUrl: string;
  readonly token: string;
  warn(text: string): void;
};
type Credentials = Pick<RecoveryRequest, "token" | "nodeId">;
type StoredModule = { readonly entry: ModuleEntry; readonly archive: Buffer };

/**
 * Nothing changes on this node unless every request succeeds. The node keeps its old certificate and
 * trusts both CAs, so that it can still connect to peers that have not moved (see renewal.ts).
 */
export async function recover(
  identity: NodeIdentity,
  options: RecoverOptions,
): Promise<Result<NodeIdentity, EnrolError>> {
  const { nodeId, keyPem } = identity;
  const credentials = { token: options.token.trim(), nodeId };
  const found = await findByToken(options.controlPlaneUrl, credentials.token);
  if (!found.ok) return found;
  if (await hasControlPlane(identity)) {
    const message = `nothing to recover: the control plane at ${identity.controlPlaneUrl} still serves ${nodeId}`;
    return err({ kind: "refused", message });
  }
  const uploaded = await upload(found.value, credentials, options);
  if (!uploaded.ok) return uploaded;
  const request = { ...credentials, csr: await createCertificateRequest(keyPem, nodeId) };
  const enrolled = await postUnsigned(found.value, enrolmentApi.enrol.path, request, EnrolAnswer);
  if (!enrolled.ok) return enrolled;
  const authorities = new Set(
    [enrolled.value.caCertificate, identity.caPem].flatMap(authoritiesOf),
  );
  const moved: NodeIdentity = {
    ...identity,
    controlPlaneUrl: found.value.url.origin,
    usesPublicCa: found.value.usesPublicCa,
    caPem: `${[...authorities].join("\n")}\n`,
  };
  await storeIdentity(options.stateDirectory, moved);
  return ok(moved);
}

/** A primary may be serving on that control plane's lease, which a new one cannot renew. */
async function hasControlPlane(identity: NodeIdentity): Promise<boolean> {
  const ports = { nowMs: Date.now, bootMs: () => performance.now(), random: Math.random };
  const client = new ControlPlaneClient(identity, ports);
  const response = await client.configuration(0, 0);
  client.close();
  return response.ok;
}

async function upload(
  target: KnownControlPlane,
  credentials: Credentials,
  options: RecoverOptions,
): Promise<Result<unknown, EnrolError>> {
  const stored = new ConfigurationStore(options.stateDirectory).read();
  if (stored === null) {
    const message =
      "this node has no stored configuration: recover the other nodes, then use join --force here";
    return err({ kind: "refused", message });
  }
  const modules = stored.modules.flatMap((entry) => readModule(entry, options) ?? []);
  const archives: RecoveryRequest["archives"] = {};
  for (const { entry, archive } of modules) {
    const pieces: string[] = [];
    for (let from = 0; from < archive.length; from += RECOVERY_PIECE_BYTES) {
      const bytes = archive.toString("base64", from, from + RECOVERY_PIECE_BYTES);
      const piece = { ...credentials, bytes };
      const sent = await postUnsigned(
        target,
        enrolmentApi.uploadRecoveryPiece.path,
        piece,
        PieceAnswer,
      );
      if (!sent.ok) return sent;
      pieces.push(sent.value.sha256);
    }
    archives[entry.id] = pieces;
  }
  const configuration = { ...stored, modules: modules.map(({ entry }) => entry) };
  const request: RecoveryRequest = { ...credentials, configuration, archives };
  return await postUnsigned(target, enrolmentApi.recover.path, request, z.unknown());
}

/** The version that runs here. During a rollout, the configuration names another. */
function readModule(
  entry: ModuleEntry,
  { stateDirectory, warn }: RecoverOptions,
): StoredModule | null {
  try {
    const folder = join(stateDirectory, "modules", entry.id);
    const { version, sha256, archive } = readInstalledArchive(folder);
    if (sha256 === entry.sha256) return { entry, archive };
    return { entry: { ...entry, version, sha256, bytes: archive.length }, archive };
  } catch (error) {
    warn(`module ${entry.id} is not recovered from this node: ${describeError(error)}`);
    return null;
  }
}
