/** A stop of the whole module leaves both copies current. The tests build on each other. */
// @module-tag extra
import { expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const site = useSite({ controlPlane: "lambda" });

/** With `sync="fsync"`, only the stop's flush brings these writes to the secondary's disk. */
const sourceOf = (...directories: readonly string[]) => ({
  rfs: `<rfs sync="fsync">${directories.map((dir) => `<replicated dir="${dir}"/>`).join("")}</rfs>`,
  scripts: { stop_prim: "head -c 4M /dev/urandom >/srv/app/last; md5sum </srv/app/last >/run/sum" },
});
const setAside = (node: string): Promise<string> =>
  site.on(node, "find /srv /var/lib/mirrorfarm/modules -type f -path '*aside*'");
const primary = async (): Promise<string | null | undefined> =>
  (await site.waitForHealth("app", "Protected")).witness?.primary;

test("the secondary starts with the stop script's writes, and the lost primary returns by a delta", async () => {
  const app = await site.protect("app", sourceOf("/srv/app"));
  await site.cli("module stop app");
  expect(await site.onNodes("grep -c ' /srv/app ' /proc/mounts || true")).toEqual(["0", "0"]);
  const sum = await site.on("node1", "cat /run/sum");
  await site.powerOff("node1", "node2");
  await site.boot("node2");
  await site.cli("module start app --no-wait");
  await site.cli("module wait app --node node2 --state ALONE");
  expect(await site.on("node2", "md5sum </srv/app/last")).toBe(sum);

  await eventually(() => site.cli("failover ls")).toMatch(/start +node1 +node2/);
  await site.on("node2", "echo later >/srv/app/file");
  await site.boot("node1");
  await site.cli("module start app");
  expect(await primary()).toBe("node2");
  expect(await site.on("node1", "cat /srv/app/file")).toBe("later");
  expect((await app.events()).findLast((text) => text.includes("MB compared"))).toContain("delta");
  expect(await setAside("node1")).toBe("");
});

test("the last primary goes first, and keeps its offline edits", EXTRA, async () => {
  await site.cli("module stop app");
  await site.on("node2", "echo edited >/srv/app/file");
  await site.cli("module start app");
  expect(await primary()).toBe("node2");
  expect(await site.onNodes("cat /srv/app/file")).toEqual(["edited", "edited"]);
});

test("a secondary that starts alone serves, and sets offline edits aside", EXTRA, async () => {
  await site.cli("module stop app");
  await site.on("node2", "echo offline >/srv/app/file");
  await site.cli("module start app --node node1");
  await site.cli("module start app");
  expect(await primary()).toBe("node1");
  expect(await site.onNodes("cat /srv/app/file")).toEqual(["edited", "edited"]);
  expect(await setAside("node2")).toContain("file");
});

test(
  "only a start without --keep-version applies a version, with its added path",
  EXTRA,
  async () => {
    await site.onNodes("mkdir /srv/added; hostname >/srv/added/whose");
    await site.install("app", sourceOf("/srv/app", "/srv/added"));
    await site.cli("module stop app");
    await site.cli("module start app --keep-version");
    const { versions } = await site.waitForHealth("app", "Protected");
    expect(versions).toMatchObject({ active: 1, pending: 2 });

    await site.cli("module stop app");
    await site.cli("module start app");
    expect(await primary()).toBe("node1");
    const own = await site.on("node1", "hostname");
    expect(await site.onNodes("cat /srv/added/whose")).toEqual([own, own]);
  },
);

test("the secondary serves if the last primary has lost its files", EXTRA, async () => {
  await site.cli("module stop app");
  await site.on("node1", "rm /srv/app/*");
  await site.cli("module start app");
  expect(await primary()).toBe("node2");
  expect(await site.onNodes("cat /srv/app/file")).toEqual(["edited", "edited"]);
});

test(
  "an added path comes only from a node that can serve, whose start is no failover",
  EXTRA,
  async () => {
    await site.onNodes("mkdir /srv/third; hostname >/srv/third/whose; sync -f /srv");
    await site.install("app", sourceOf("/srv/app", "/srv/added", "/srv/third"));
    await site.powerOff("node1");
    await site.cli("module wait app --node node2 --state ALONE");
    const refused = await site.tryCli("module restart app --data-from node1");
    expect(refused.stderr).toMatch(/node1 is (unreachable|out of sync)/);
    await site.on("node2", "echo served >/srv/app/file");
    await site.boot("node1");
    expect(await primary()).toBe("node2");

    await site.cli("module restart app --data-from node1");
    expect(await primary()).toBe("node1");
    const own = await site.on("node1", "hostname");
    expect(await site.on("node2", "cat /srv/app/file /srv/third/whose")).toBe(`served\n${own}`);
    await eventually(async () =>
      JSON.parse(await site.cli("failover show app --json")),
    ).toMatchObject({
      kind: "start",
      toNode: "node1",
      riskReason: expect.stringContaining("node1 restarted"),
    });
  },
);
