/** The export's requests, through a proxy that counts them. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { expect, test } from "vitest";
import { exportPage, PAGE_BYTES_MAX } from "../../../functions/operations/fleet/export-page.ts";
import { memoryControlPlane } from "../../../functions/testing/memory-control-plane.ts";
import { clusterName, seedFleet } from "../../../functions/testing/test-fleet.ts";
import { FleetRig } from "../testing/fleet-rig.ts";

test("an export takes a few requests, and a plan reads the clusters that its page lacks", async () => {
  await using rig = await FleetRig.start();
  const xml = `<safe><parameter name="port" type="port"/><parameter name="token" type="secret"/>
    <service mode="mirror" ports="%port%"><heart><heartbeat name="default"/></heart></service></safe>`;
  rig.save("large/conf/userconfig.xml", xml);
  rig.save("large/bin/data", randomBytes(300_000));
  rig.environment["TOKEN"] = "hidden-token";
  const clusters = Array.from(
    { length: 3 },
    (_, index) => `  c${index}:
    nodes: {node1: 10.0.${index}.11, node2: 10.0.${index}.12}
    channels: {chat: {kind: slack, url: {env: SLACK_URL}}}
    modules:
      cache: {template: redis, values: {vip: 10.0.${index}.50}}
      large: {file: large, values: {port: ${8000 + index}, token: {env: TOKEN}}}\n`,
  );
  const applied = await rig.apply(`clusters:\n${clusters.join("")}`);
  expect(applied.status, applied.all).toBe(0);
  const page = await exportPage(rig.agents.cp, { "*": "admin" }, {});
  const own = page.clusters.flatMap(({ contents }) => contents.flatMap((one) => one.own));
  expect(own.map(({ base64 }) => atob(base64)).join()).not.toContain("hidden-token");
  expect(JSON.stringify(page)).not.toContain("slack-token");

  const proxy = await rig.watchRequests();
  const line = `export --modules ${join(rig.folder, "saved")}`;
  const paged = await rig.cli(line);
  expect(paged.out).toContain("port: 8002");
  expect(proxy.paths.filter((path) => /^\/v1\/(?:export|clusters)/.test(path))).toEqual([
    "/v1/export",
    expect.stringContaining("/v1/clusters/c0/modules/large/configuration"),
  ]);
  const saved = rig.save("exported.yaml", (await rig.cli("export")).out);
  proxy.paths.length = 0;
  expect((await rig.cli(`apply ${saved} --dry-run`)).out).toBe("no differences");
  expect(
    proxy.paths.filter((path) => /^\/v1\/clusters\/(?!.*large\/configuration)/.test(path)),
  ).toEqual([]);
  proxy.redirect = (path) => (path.startsWith("/v1/export") ? "/v1/export?clusters=c1" : path);
  expect((await rig.cli(`apply ${saved} --dry-run`)).out).toBe("no differences");
  expect(proxy.paths).toContain("/v1/clusters/c2");
}, 120_000);

test("an export of named clusters has only those that exist and that the caller administers", async () => {
  const cp = memoryControlPlane();
  await seedFleet(cp, 4);
  const [own = "", viewed = "", foreign = "", unnamed = ""] = [0, 1, 2, 3].map(clusterName);
  const grants = { [own]: "admin", [viewed]: "viewer", [unnamed]: "admin", gone: "admin" } as const;
  const page = await exportPage(cp, grants, {
    clusters: [foreign, own, viewed, "gone", own, "A/b"].join(),
  });
  expect(page).toMatchObject({ clusters: [{ clusterId: own }], withheld: 1, next: null });
});

test.each([
  ["size", 0, 2],
  ["time", 100, 20],
])(
  "pages end at their limit of %s, and have each cluster once",
  async (_limit, stepMs, pagesMin) => {
    let nowMs = 0;
    const cp = memoryControlPlane({ nowMs: () => (nowMs += stepMs) });
    await seedFleet(cp, 1_000);
    const pages: string[][] = [];
    for (let cursor: string | null | undefined; cursor !== null;) {
      const page = await exportPage(cp, { "*": "admin" }, { limit: 1_000, cursor });
      expect(JSON.stringify(page).length).toBeLessThan(PAGE_BYTES_MAX + 10_000);
      pages.push(page.clusters.map(({ clusterId }) => clusterId));
      cursor = page.next;
    }
    expect(pages.length).toBeGreaterThanOrEqual(pagesMin);
    expect([pages.flat().length, new Set(pages.flat()).size]).toEqual([1_000, 1_000]);
  },
  120_000,
);
