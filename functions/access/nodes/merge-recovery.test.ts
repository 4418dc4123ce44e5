import { expect, test } from "vitest";
import type { ModuleEntry, NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import type { ClusterRecord } from "../../state/records.ts";
import { moduleEntry } from "../../testing/put-cluster.ts";
import { mergeRecovery } from "./merge-recovery.ts";

const entry = (id: string, version: number, nodes: string[]): ModuleEntry => ({
  ...moduleEntry(id),
  version,
  sha256: String(version).repeat(64),
  nodes,
});

const configuration = (version: number, modules: ModuleEntry[]): NodeConfiguration => ({
  version,
  cluster: {
    id: "prod",
    networks: ["default"],
    nodes: ["a", "b", "c"].map((id) => ({ id, addresses: {} })),
    timers: version === 9 ? "tolerant" : "default",
    addressDriver: "arp",
  },
  modules,
  caCertificates: [],
  revokedKeys: ["f".repeat(64)],
});

/** Node b missed an upgrade of `db` and the removal of `gone`. Node a does not run `web`. */
const STORED = {
  a: configuration(9, [entry("db", 2, ["a", "b"])]),
  b: configuration(7, [
    entry("db", 1, ["a", "b"]),
    entry("gone", 1, ["a", "b"]),
    entry("web", 1, ["b", "c"]),
  ]),
};
const EMPTY: ClusterRecord = {
  settings: STORED.b.cluster,
  modules: [],
  version: 1,
  createdAtMs: 0,
};

const upload = (current: ClusterRecord, node: "a" | "b"): ClusterRecord =>
  mergeRecovery(current, node, STORED[node], 0);

test.each([
  ["a", "b"],
  ["b", "a"],
] as const)("the newest configuration wins when %s arrives before %s", (first, second) => {
  const merged = upload(upload(EMPTY, first), second);
  expect(merged.settings.timers).toBe("tolerant");
  expect(merged.modules).toMatchObject([
    { id: "db", version: 2, rollout: ["a", "b"] },
    { id: "web", version: 1 },
  ]);
  expect(merged.removed).toBeUndefined();
  expect(merged.revoked).toHaveLength(1);
});

test("a late node does not undo an operator's changes", () => {
  const recovered = upload(EMPTY, "b");
  const modules = [entry("new", 1, ["a", "b"])];
  const edited = { ...recovered, modules, removed: ["db"], version: recovered.version + 1 };
  expect(upload(edited, "a")).toMatchObject({ modules, settings: { timers: "default" } });
});
