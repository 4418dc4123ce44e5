/**
 * Transfers archives in pieces, because a module can exceed Lambda's payload limit. Piece names are
 * scoped by cluster, so a hash gives no access to another cluster's files.
 */

import { createHash } from "node:crypto";
import { ARCHIVE_BYTES_MAX, PIECE_BYTES_MAX } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { ControlPlane } from "../control-plane.ts";
import type { BlobStore } from "../ports.ts";
import { admitUpload, releasePieces } from "./admit-upload.ts";
import { GRACE_MS, retainBlob } from "./blob-records.ts";

const hash = (value: string | Uint8Array): string =>
  createHash("sha256").update(value).digest("hex");
const nameOf = (clusterId: string, sha256: string): string => hash(`piece/${clusterId}/${sha256}`);

/** Returns the hash by which the client refers to the piece. */
export async function storePiece(
  blobs: BlobStore,
  clusterId: string,
  bytes: Uint8Array,
): Promise<string> {
  const sha256 = hash(bytes);
  await blobs.put(nameOf(clusterId, sha256), bytes);
  return sha256;
}

/** Keeps the piece if the cluster's quota allows it. */
export async function uploadPiece(
  cp: ControlPlane,
  clusterId: string,
  bytes: Uint8Array,
): Promise<Result<{ sha256: string }, ApiFailure>> {
  const name = nameOf(clusterId, hash(bytes));
  const admitted = await admitUpload(cp, clusterId, "piece", name, bytes.length);
  return admitted.ok ? ok({ sha256: await storePiece(cp.blobs, clusterId, bytes) }) : admitted;
}

/** Bypasses the quota, because a recovery must upload all of a node's modules at once. */
export async function storeUnchargedPiece(
  cp: ControlPlane,
  clusterId: string,
  bytes: Uint8Array,
): Promise<Result<{ sha256: string }, ApiFailure>> {
  const name = nameOf(clusterId, hash(bytes));
  const retained = await retainBlob(cp, name, bytes.length, cp.clock.nowMs() + GRACE_MS);
  return retained.ok ? ok({ sha256: await storePiece(cp.blobs, clusterId, bytes) }) : retained;
}

/** Concatenates the uploaded pieces and `last`. */
export async function joinPieces(
  cp: ControlPlane,
  clusterId: string,
  hashes: readonly string[],
  last: Uint8Array,
): Promise<Result<Uint8Array, ApiFailure>> {
  const pieces: Uint8Array[] = [];
  for (const sha256 of hashes) {
    const piece = await cp.blobs.get(nameOf(clusterId, sha256));
    if (piece === null)
      return err(failure("notFound", `archive part ${sha256} not found`, "upload that part first"));
    pieces.push(piece);
  }
  await releasePieces(
    cp,
    clusterId,
    hashes.map((sha256) => nameOf(clusterId, sha256)),
  );
  const archive = Buffer.concat([...pieces, last]);
  if (archive.length <= ARCHIVE_BYTES_MAX) return ok(archive);
  return err(failure("tooLarge", `the module exceeds the limit of ${ARCHIVE_BYTES_MAX} bytes`));
}

/** Returns one piece starting at `from`, or the entire archive if `from` is undefined. */
export const pieceFrom = (archive: Uint8Array, from: number | undefined): Uint8Array<ArrayBuffer> =>
  new Uint8Array(from === undefined ? archive : archive.subarray(from, from + PIECE_BYTES_MAX));
