import { expect, test } from "vitest";
import { openControlPlane } from "../../state/control-plane.ts";
import type { RecordStore } from "../../state/ports.ts";
import { pagedEventLog } from "../../state/stores/paged/paged-event-log.ts";
import { memoryRecordStore } from "../../state/stores/testing/memory-store.ts";
import { memoryControlPlane } from "../../testing/memory-control-plane.ts";
import { TestAgents } from "../../testing/test-agents.ts";

const DAY_MS = 86_400_000;
const CHECKPOINT = { partition: "failover-events/prod", id: "newest" };

/** A failover ten days ago, and 3,200 events since, in the log that Lambda uses. */
async function oldCluster() {
  const store = memoryRecordStore("store-1");
  const pagesRead: string[] = [];
  const records: RecordStore = {
    ...store,
    read(key) {
      if (key.id.startsWith("page/")) pagesRead.push(key.id);
      return store.read(key);
    },
  };
  const log = pagedEventLog(records, 50_000);
  const cp = openControlPlane({ ...memoryControlPlane(), records, log });
  const agents = new TestAgents(cp);
  await agents.addSite("prod", "vip=10.0.0.50\n");
  const own = { severity: "I", text: "", actor: "test", offsetErrMs: 0, moduleId: "shop" } as const;
  const failOver = (epoch: number, atMs: number) => {
    const data = { epoch, epochBefore: epoch - 1, fromNode: "node1", toNode: "node2" };
    return cp.events.append("prod", [
      { ...own, kind: "epochChanged", atMs, data },
      { ...own, kind: "serviceUp", nodeId: "node2", atMs: atMs + 700 },
    ]);
  };
  await failOver(2, Date.now() - 10 * DAY_MS);
  const routine = { ...own, kind: "scriptEnded", atMs: Date.now() - DAY_MS };
  await cp.events.append("prod", Array(3_200).fill(routine));
  /** `deps` is a new process each time. */
  const lastFailover = async () => {
    pagesRead.length = 0;
    const parts = await agents.deps.live.changes("prod", 0);
    return parts?.find((part) => part.part === "module")?.lastFailover;
  };
  return { store, pagesRead, failOver, lastFailover };
}

test("a new process shows the last failover without reading the log again", async () => {
  const { store, pagesRead, failOver, lastFailover } = await oldCluster();
  const first = await lastFailover();
  expect(first).toMatchObject({ id: "shop-2", serviceDownMs: 700 });
  expect(await lastFailover()).toEqual(first);
  expect(pagesRead).toEqual([]);
  expect(JSON.parse((await store.read(CHECKPOINT))?.text ?? "").events).toHaveLength(2);
  await failOver(3, Date.now());
  expect(await lastFailover()).toMatchObject({ id: "shop-3", serviceDownMs: 700 });
  expect(pagesRead).toEqual([]);
});

test("with an unreadable checkpoint, the last failover comes from the log", async () => {
  const { store, pagesRead, lastFailover } = await oldCluster();
  await store.write(CHECKPOINT, 0, "{}");
  expect(await lastFailover()).toMatchObject({ id: "shop-2" });
  expect(pagesRead.length).toBeGreaterThanOrEqual(100);
  await lastFailover();
  expect(pagesRead).toEqual([]);
});
