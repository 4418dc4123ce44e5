import { expect, test } from "vitest";
import type { ReplicationFacts } from "#model/contract/agent/report.ts";
import { assert } from "#model/shared/assert.ts";
import { ok } from "#model/shared/result.ts";
import { memoryControlPlane } from "../../testing/memory-control-plane.ts";
import { clusterName, seedFleet } from "../../testing/test-fleet.ts";
import { predecessorOf } from "./predecessor.ts";

const NOON = Date.UTC(2026, 0, 1, 12);
const HOUR = 3_600_000;
const IDLE = { attached: false, lagMs: 0, backlogBytes: 0, resync: null, trees: [] };

test.each([
  ["a few seconds", true, 5000, 0],
  ["an hour", false, HOUR, 0],
  ["its clock's error", true, HOUR, -HOUR],
])(
  "if the peer's copy is newer than the primary's last report by %s, that report is used: %s",
  async (_, isUsed, delayMs, offsetMs) => {
    const cp = memoryControlPlane({ nowMs: () => NOON });
    await seedFleet(cp, 1);
    await cp.incumbents.write(clusterName(0), "node1", 0, { generation: 1, run: null });
    const report = (nodeId: string, receivedAtMs: number, fields: Partial<ReplicationFacts>) =>
      cp.reports.change(clusterName(0), nodeId, (stored) => {
        assert(stored !== null, "the fleet has reported");
        const modules = stored.report.modules.map((module) => ({
          ...module,
          quorum: module.quorum && { ...module.quorum, historyId: "history-1" },
          replication: { ...IDLE, ...fields },
        }));
        return ok({ ...stored, receivedAtMs, offsetMs, report: { ...stored.report, modules } });
      });
    await report("node1", NOON, { identities: { "/data": "identity" } });
    await report("node2", NOON + 2 * HOUR, { currentAtMs: NOON + delayMs });
    const predecessor = await predecessorOf(cp, clusterName(0), "node1");
    expect(predecessor?.modules[0]?.lastServed !== undefined).toBe(isUsed);
  },
);
