// @module-tag extra
/** A machine of the last release, with continuous backups to a directory that the nodes do not share. */
import { beforeAll, expect, test } from "vitest";
import type { Period } from "#model/backup/restore-point.ts";
import { LAST_VERSION } from "../../../setup/last-release.ts";
import { INSTALL_MS_MAX, installDependencies } from "../../../setup/release-checkout.ts";
import { serveRepository } from "../../../site/apt-repository.ts";
import { installLastRelease, upgradeControlPlane } from "../../../site/package-upgrade.ts";
import { eventually, useSite } from "../../../site/use-site.ts";
import { debianRoot } from "../../platforms/debian-root.ts";
import { APT_SOURCE, prepareNodes, TestMachine } from "./test-machine.ts";

const TEST_MS_MAX = 900_000;
const PACKAGES = ["restic", "fuse3"];

beforeAll(() => installDependencies(LAST_VERSION), INSTALL_MS_MAX);

const root = await debianRoot(12, "minimal");
const site = useSite({ root, diskMiB: 6144, commandMsMax: 600_000 }, async (one) => {
  await one.bootMachines();
  await installLastRelease(one);
});
const box = new TestMachine(site, "box", "10.77.0.50");

const periods = async (): Promise<Period[]> =>
  JSON.parse(await site.cli("backup ls box --json")).periods;
const restorable = async (): Promise<Period[]> => (await periods()).filter(({ isGap }) => !isGap);

/** Waits until all times up to now form one window, which includes a base of `node`. */
async function expectNoGap(node: string): Promise<void> {
  const nowMs = Date.now();
  await site.waitForView(
    "box",
    ({ backup }) => backup?.last?.takenOn === node && (backup.archived?.atMs ?? 0) > nowMs,
  );
  await eventually(async () => (await restorable()).map(({ toMs }) => toMs > nowMs)).toEqual([
    true,
  ]);
}

beforeAll(async () => {
  await prepareNodes(site, root);
  await serveRepository(site, PACKAGES);
  await site.onNodes(
    `${APT_SOURCE}; apt-get install -yqq --no-install-recommends ${PACKAGES.join(" ")}`,
  );
  await box.create();
  await site.cli("backup enable box --to /srv/backups --continuous --archive-every 10s");
}, TEST_MS_MAX);

test(`an upgrade from ${LAST_VERSION} leaves no gap`, { timeout: TEST_MS_MAX }, async () => {
  await expectNoGap("node1");
  await upgradeControlPlane(site);
  await site.cli("upgrade --all");
  expect(await box.primary()).toBe("node2");
  await expectNoGap("node2");
});

test("a file from just after a switchover is restored", { timeout: TEST_MS_MAX }, async () => {
  await site.cli("module switch box");
  await box.run("echo first >/etc/note; sync -f /", "node1");
  const at = new Date().toISOString();
  await box.run("echo second >/etc/note; sync -f /", "node1");
  await expectNoGap("node1");
  const text = await site.cli(`backup restore box --at ${at} --to /srv/one --path /etc/note`);
  expect(await site.on(/ on (node\d)/.exec(text)?.[1] ?? "", "cat /srv/one/etc/note")).toBe(
    "first",
  );
});

test("after the restore of a machine that is down, its secondary sets nothing aside", {
  timeout: TEST_MS_MAX,
}, async () => {
  const at = new Date().toISOString();
  await box.run("systemctl disable --now orders; sync -f /");
  await site.waitForHealth("box", "Down");
  await site.cli(`backup restore box --at ${at} --yes --confirm box`);
  expect(await box.primary()).toBe("node1");
  expect(await box.run("systemctl is-active orders")).toBe("active");
  expect(await site.on("node2", `find /srv /var/lib/mirrorfarm -name 'root.img*' -type f`)).toBe(
    box.image,
  );
});
