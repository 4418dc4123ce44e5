import { hash } from "node:crypto";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { parseUserConfig } from "#model/module/parse-user-config.ts";
import { err, ok } from "#model/shared/result.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { Database } from "../../state/stores/sqlite/database.ts";
import { sqliteBlobStore } from "../../state/stores/sqlite/sqlite-store.ts";
import { joinPieces, uploadPiece } from "../../state/uploads/archive-pieces.ts";
import { GRACE_MS } from "../../state/uploads/blob-records.ts";
import { archivesOf, withinVersionQuota } from "../../state/uploads/quota.ts";
import { type VersionedCluster, withUpload } from "../../state/versions/version-history.ts";
import { memoryControlPlane } from "../../testing/memory-control-plane.ts";
import { moduleEntry } from "../../testing/put-cluster.ts";
import { shopArchive, TestAgents } from "../../testing/test-agents.ts";
import {
  putCluster,
  putModule,
  type Upload,
  type ValidateModule,
} from "../configuration/configure.ts";
import { removeModule } from "../configuration/remove-module.ts";
import { startJob } from "../jobs/engine/start-job.ts";
import { rolloutPlan } from "../jobs/kinds/rollout/rollout.ts";
import { collectBlobs } from "./collect-blobs.ts";

const MIB = 1_048_576;
let nowMs = 1_800_000_000_000;
let database: Database;
let cp: ControlPlane;
beforeEach(async () => {
  database = new Database(":memory:", "store-1");
  cp = { ...memoryControlPlane({ nowMs: () => nowMs }), blobs: sqliteBlobStore(database) };
  for (const id of ["a", "b"])
    await putCluster(cp, id, { nodes: [{ id: "node1", addresses: {} }] }, "test");
});
afterEach(() => database.close());

const acceptAll: ValidateModule = async () => {
  const parsed = parseUserConfig('<safe><service mode="light"/></safe>');
  return parsed.ok ? ok({ mode: "light", warnings: [], config: parsed.value.config }) : err([]);
};

/** The tests identify each archive by its size. */
const install = (clusterId: string, size: number, options: Partial<Upload> = {}) =>
  putModule(cp, acceptAll, clusterId, {
    moduleId: "shop",
    bytes: new Uint8Array(size),
    nodes: null,
    seenVersion: null,
    dryRun: false,
    actor: "test",
    ...options,
  });
const stored = async (): Promise<number[]> =>
  [...((await cp.blobs.sizes?.())?.values() ?? [])].sort();

async function collect(passes: number): Promise<void> {
  for (let pass = 0; pass < passes; pass += 1) {
    nowMs += GRACE_MS;
    await Promise.all([collectBlobs(cp), collectBlobs(cp)]);
  }
}

async function createUnusedBlob(): Promise<void> {
  await install("a", 1);
  await removeModule(cp, "a", "shop", "test");
  await collect(1);
  expect(await stored()).toEqual([1]);
}

test("concurrent uploads are limited by the cluster's quota, and used or old pieces are evicted", async () => {
  const piece = (fill: number): Buffer => Buffer.alloc(4 * MIB, fill);
  const responses = await Promise.all(
    Array.from({ length: 8 }, (_, fill) => uploadPiece(cp, "a", piece(fill))),
  );
  expect(responses.flatMap((response) => (response.ok ? [] : response.error.code))).toEqual([
    "tooMany",
    "tooMany",
  ]);
  await joinPieces(cp, "a", [hash("sha256", piece(0))], new Uint8Array());
  expect((await uploadPiece(cp, "a", piece(20))).ok).toBe(true);
  expect((await uploadPiece(cp, "a", piece(21))).ok).toBe(false);
  expect((await uploadPiece(cp, "b", piece(21))).ok).toBe(true);
  await collect(3);
  expect((await uploadPiece(cp, "a", piece(21))).ok).toBe(true);
  expect(await stored()).toHaveLength(7);
  nowMs += 24 * 3_600_000;
  await collect(2);
  expect(await stored()).toEqual([]);
});

test("uninstalled archives count until they are deleted", async () => {
  for (let round = 1; round <= 6; round += 1) {
    expect((await install("a", 10 * MIB - round)).ok).toBe(true);
    await removeModule(cp, "a", "shop", "test");
  }
  expect(await install("a", 10 * MIB)).toMatchObject({ error: { remedy: "retry in 30 min" } });
  await collect(3);
  await install("a", 10 * MIB);
  expect(await stored()).toEqual([10 * MIB]);
});

test("a refused installation stores nothing", async () => {
  await install("a", 1, { seenVersion: 7 });
  await install("a", 2, { nodes: ["node9"] });
  await install("unknown", 3);
  expect(await stored()).toEqual([]);
});

test("collection keeps only earlier, active, pending and shared archives", async () => {
  await cp.blobs.put("left by an earlier release", new Uint8Array(9));
  for (const size of [1, 2]) await install("a", size);
  await cp.wanted.write("a", "shop", 0, { isWanted: true, sinceMs: 0 });
  for (const size of [3, 4]) await install("a", size);
  for (const size of [2, 5]) await install("b", size);
  await removeModule(cp, "b", "shop", "test");
  await collect(3);
  expect(await stored()).toEqual([1, 2, 4]);
});

test("a running rollout keeps its archive", async () => {
  const agents = new TestAgents(cp);
  await agents.addSite("c", "vip=10.0.0.1");
  const archive = await shopArchive("new");
  await uploadPiece(cp, "c", archive);
  const sha256 = hash("sha256", archive);
  const job = { subject: "shop", actor: "test", key: "key", dryRun: false };
  const request = { module: "shop", clusters: ["c"], pieces: [sha256] };
  await startJob(agents.deps, { ...job, kind: "rollout" }, () =>
    rolloutPlan(agents.deps, request, "test"),
  );
  await collect(3);
  expect(await cp.blobs.get(sha256)).not.toBeNull();
});

test("an installation after the collector has read the references keeps its archive", async () => {
  await createUnusedBlob();
  vi.spyOn(cp.clusters, "list").mockImplementationOnce(async (partition) => {
    const clusters = await cp.clusters.list(partition);
    await install("b", 1);
    return clusters;
  });
  await collect(3);
  expect(await stored()).toEqual([1]);
});

test("an unfinished deletion blocks that archive until the next pass completes it", async () => {
  await createUnusedBlob();
  vi.spyOn(cp.blobs, "remove").mockRejectedValueOnce(new Error("timed out"));
  await expect(collect(1)).rejects.toThrow("timed out");
  expect(await install("b", 1)).toMatchObject({ error: { code: "contended" } });
  await collect(1);
  expect(await stored()).toEqual([]);
  await install("b", 1);
  expect(await stored()).toEqual([1]);
});

test("the quota evicts the oldest versions, but never a rollback target", () => {
  let cluster: VersionedCluster = { modules: [] };
  const add = (id: string, version: number): string => {
    const archive = { sha256: `${id}${version}`, bytes: 60 * MIB };
    const entry = { ...moduleEntry(id), ...archive, version, uploadedAtMs: version };
    const next = withinVersionQuota(cluster, withUpload(cluster, entry, true));
    if (!next.ok) return next.error.code;
    cluster = next.value;
    return [...archivesOf(cluster).keys()].sort().join(" ");
  };
  for (const version of [1, 2, 3, 4]) add("a", version);
  expect(add("b", 1)).toBe("a2 a3 a4 b1");
  expect(add("b", 2)).toBe("a3 a4 b1 b2");
  expect(add("c", 1)).toBe("tooLarge");
  expect(add("a", 5)).toBe("a4 a5 b1 b2");
});
