import { expect, test } from "vitest";
import type { Grants } from "#model/contract/access/grants.ts";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { Risk } from "#model/contract/status/fleet.ts";
import { ok } from "#model/shared/result.ts";
import { updateIndex } from "../../hosts/server/fleet-work.ts";
import { ClusterRecord, EVERYWHERE, ReportRecord } from "../../state/records.ts";
import { memoryControlPlane } from "../../testing/memory-control-plane.ts";
import { clusterName, putReports, seedFleet } from "../../testing/test-fleet.ts";
import { report } from "../../testing/test-report.ts";
import { beginIndexPass, indexEntries, invalidateRow, readHead } from "./fleet-index.ts";
import { fleetPage } from "./fleet-page.ts";

const ALL: Grants = { "*": "viewer" };

async function fleet(size: number) {
  const clock = { atMs: 1_000_000, nowMs: () => clock.atMs };
  const cp = memoryControlPlane(clock);
  await seedFleet(cp, size);
  return { cp, clock };
}

test("pages list every cluster once, worst first, with totals", async () => {
  const { cp } = await fleet(60);
  await putReports(cp, clusterName(41), "WAIT", "WAIT");
  await putReports(cp, clusterName(7), "ALONE", "STOP");
  await updateIndex(cp);
  const ids: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await fleetPage(cp, ALL, { cursor });
    expect(page.totals).toEqual({ Down: 1, Unprotected: 1, Protected: 58 });
    ids.push(...page.clusters.map(({ id }) => id));
    cursor = page.next ?? undefined;
  } while (cursor !== undefined);
  expect(ids.slice(0, 3)).toEqual([41, 7, 0].map(clusterName));
  expect([ids.length, new Set(ids).size]).toEqual([60, 60]);
  expect((await fleetPage(cp, ALL, { search: " SITE-0001" })).matches).toBe(10);
  expect((await fleetPage(cp, ALL, { search: "sho", health: "Down" })).matches).toBe(1);
  expect((await fleetPage(cp, ALL, { module: "sho" })).matches).toBe(0);
});

test.each([2, 30])("a user with %i grants sees and counts only those clusters", async (count) => {
  const { cp } = await fleet(60);
  await putReports(cp, clusterName(59), "WAIT", "WAIT");
  await updateIndex(cp);
  const names = [...Array.from({ length: count }, (_, index) => clusterName(index)), "deleted"];
  const grants = Object.fromEntries(names.map((name) => [name, "admin" as const]));
  const page = await fleetPage(cp, grants, {});
  expect(page.totals).toEqual({ Protected: count });
  expect(JSON.stringify(page)).not.toContain(clusterName(59));
  expect((await fleetPage(cp, grants, { search: "59" })).clusters).toEqual([]);
});

test("clusters that stop reporting become Unknown, even if the sweep has stopped", async () => {
  const { cp, clock } = await fleet(30);
  await updateIndex(cp);
  const healths = async (limit: number) => [
    ...new Set((await fleetPage(cp, ALL, { limit })).clusters.map(({ health }) => health)),
  ];
  expect(await healths(25)).toEqual(["Protected"]);
  clock.atMs += 20_000;
  expect(await healths(25)).toEqual(["Unknown"]);
  clock.atMs += 180_000;
  expect(await healths(1000)).toEqual(["Unknown"]);
  expect((await fleetPage(cp, ALL, {})).isStale).toBe(true);
  await updateIndex(cp);
  expect(await fleetPage(cp, ALL, {})).toMatchObject({ isStale: false, totals: { Unknown: 30 } });
});

test("the index is built for existing clusters, follows deletions, and is removed for a small fleet", async () => {
  const { cp } = await fleet(120);
  expect((await fleetPage(cp, ALL, {})).isStale).toBe(true);
  await updateIndex(cp);
  expect(await fleetPage(cp, ALL, {})).toMatchObject({ isStale: false, matches: 120 });
  await cp.clusters.remove(EVERYWHERE, clusterName(0), 1);
  expect((await fleetPage(cp, ALL, {})).totals).toEqual({ Protected: 119 });
  for (let index = 3; index < 120; index += 1) {
    await cp.clusters.remove(EVERYWHERE, clusterName(index), 1);
  }
  await updateIndex(cp);
  expect([await readHead(cp), await indexEntries(cp).list(EVERYWHERE)]).toEqual([null, []]);
  expect((await fleetPage(cp, ALL, {})).totals).toEqual({ Protected: 2 });
});

test("the Lambda sweep rebuilds a row that was invalidated or whose nodes stopped reporting", async () => {
  const { cp, clock } = await fleet(30);
  const sweep = async () => {
    const pass = await beginIndexPass(cp, 30);
    for (const { value } of await cp.clusters.list(EVERYWHERE)) await pass.refresh(value, false);
    await pass.finish();
    return (await readHead(cp))?.value.totals;
  };
  expect(await sweep()).toEqual({ Protected: 30 });
  await cp.addresses.write(clusterName(29), "shop", 0, {
    driver: "aws-route",
    address: null,
    wantedNode: "node1",
    epoch: 1,
    state: "failed",
    text: "denied",
    sinceMs: 0,
  });
  await invalidateRow(cp, clusterName(29));
  expect(await sweep()).toEqual({ Protected: 29, Unprotected: 1 });
  clock.atMs += 20_000;
  expect(await sweep()).toEqual({ Unknown: 30 });
});

const BACKUP_SETTINGS = {
  moduleId: "shop",
  repository: { url: "/backups", key: "key" },
  enabledAtMs: 1,
  everyMs: 3_600_000,
  keep: "7d",
  isAppendOnly: false,
};
const LAST_BACKUP = { id: "0123abcd", takenOn: "node2", bytes: 1, addedBytes: 1 };

test("a row shows the worst backup and rehearsal of its mirrors, and the index follows them", async () => {
  const { cp, clock } = await fleet(30);
  clock.atMs = 30 * 86_400_000;
  const id = clusterName(29);
  const atMs = clock.atMs - 60_000;
  await cp.clusters.change(EVERYWHERE, id, (cluster) =>
    ok(ClusterRecord.parse({ ...cluster, backups: [BACKUP_SETTINGS] })),
  );
  const rowWith = async (secondary: Partial<ModuleReport>, risk?: Risk) => {
    await putReports(cp, id, "PRIM", "SECOND");
    await cp.reports.change(id, "node2", (record) =>
      ok(
        ReportRecord.parse({
          ...record,
          report: { ...report("SECOND", secondary), agentVersion: "0.6.0" },
        }),
      ),
    );
    const pass = await beginIndexPass(cp, 30);
    for (const { value } of await cp.clusters.list(EVERYWHERE)) await pass.refresh(value, false);
    await pass.finish();
    return (await fleetPage(cp, ALL, { version: "0.6.0", risk, limit: 100 })).clusters[0]
      ?.safeguards;
  };
  const rehearsed = (ageMs: number) => ({
    rehearsal: { mode: "on", proof: { atMs: clock.atMs - ageMs, isRehearsal: true } },
  });
  const backup = {
    enabledAtMs: 1,
    last: { ...LAST_BACKUP, atMs },
    attempt: null,
    verification: null,
  };
  expect(await rowWith({ backup, ...rehearsed(60_000) })).toMatchObject({
    versions: ["0.0.0", "0.6.0"],
    backup: { state: "current", atMs },
    rehearsal: { state: "current", atMs },
  });
  expect((await fleetPage(cp, ALL, {})).riskTotals).toEqual({
    risks: { backup: 29, rehearsal: 29, alerts: 30 },
    doctor: 30,
    versions: { "0.0.0": 30, "0.6.0": 1 },
  });
  expect(await rowWith({ backup }, "backup")).toBeUndefined();
  expect((await rowWith({}, "backup"))?.backup).toEqual({ state: "late", atMs: null });
  expect((await rowWith(rehearsed(15 * 86_400_000), "rehearsal"))?.rehearsal?.state).toBe("late");
  const problems = [{ code: "rehearsalFailed", impact: "failover", text: "exit 1" } as const];
  expect((await rowWith({ ...rehearsed(0), problems }, "rehearsal"))?.rehearsal?.state).toBe(
    "failed",
  );
  clock.atMs += 200_000;
  const stale = await fleetPage(cp, ALL, { limit: 100 });
  expect(stale.clusters.filter(({ safeguards }) => safeguards !== undefined)).toEqual([]);
});
