/** Restores on the day that they are needed: a full disk, a lost node, empty machines, and random histories. */
// @module-tag part
import { describe, expect, test } from "vitest";
import { LONG } from "#model/testing/length.ts";
import { runSequence, type World } from "../../../node-agent/tasks/backup/testing/restore-model.ts";
import { serveOnClient } from "../../site/backups.ts";
import type { Site } from "../../site/site.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const SERVER = "rclone serve restic --config= --cache-objects=false --addr=:8000 /srv/repositories";
const KEPT_SECONDS = 150;
const STEPS = 3;

const target = async (site: Site, name: string): Promise<string> =>
  `rest:${await serveOnClient(site, 8000, SERVER.split(" "))}/${name}`;

const enable = async (site: Site, name: string, options = ""): Promise<unknown> =>
  site.cli(
    `backup enable ${name} --to ${await target(site, name)} --continuous --archive-every 2s ${options} >>/srv/${name}.key`,
  );

async function archived(site: Site, name: string): Promise<string> {
  const atMs = Date.now();
  await site.waitForView(name, ({ backup }) => (backup?.archived?.atMs ?? 0) > atMs);
  return new Date(atMs).toISOString();
}

const primaryOf = async (site: Site, name: string): Promise<string> =>
  (await site.module(name).view()).witness?.primary ?? "";

/** Starts a restore, and cuts the node's power once its journal exists. */
async function cutRestore(site: Site, name: string, choice: string, node: string) {
  const job = site.tryCli(
    `backup restore ${name} ${choice} --node ${node} --yes --confirm ${name}`,
  );
  const folder = `/var/lib/mirrorfarm/modules/${name}`;
  await site.on(
    node,
    `timeout 200 sh -c 'until [ -e ${folder}/restore-incomplete ]; do sleep 0.01; done'; sync ${folder}`,
  );
  await site.powerOff(node);
  return { job };
}

/** Removes the module and its files, and restores it as a new cluster would. */
async function rebuild(site: Site, name: string, choice: string, paths: string): Promise<void> {
  await site.cli(`module uninstall ${name} --yes --confirm ${name}`);
  await site.onNodes(`rm -rf ${paths}`);
  await site.cli(
    `backup restore ${name} ${choice} --from ${await target(site, name)} --key-file /srv/${name}.key --yes --confirm ${name}`,
  );
}

describe("a restore on the secondary", { timeout: 900_000 }, () => {
  const site = useSite({ controlPlane: "lambda" });
  const restore = (choice: string) => site.cli(`backup restore log ${choice} --yes --confirm log`);

  test("keeps every acknowledged write for its undo", async () => {
    // The application notes each line outside the mirror once it is flushed.
    const write = `n=$(date +%s%N); echo $n >>/srv/log/lines && sync /srv/log/lines && echo $n >>/run/flushed`;
    await site.protect("log", {
      scripts: {
        start_prim: `[ ! -e /srv/log/broken ] || exit 1
          [ -e /srv/log/idle ] || setsid sh -c 'while sleep 0.02; do ${write}; done' >/dev/null 2>&1 &`,
        stop_prim: "pkill -f 'while sleep 0.0[2]' || true",
      },
    });
    await site.onNodes("mkdir /srv/base; touch /srv/base/idle /run/flushed");
    await restore("--from-directory /srv/base --node node2");
    const flushed = (await site.onNodes("cat /run/flushed")).join("\n").trim().split("\n");
    expect(flushed.length).toBeGreaterThan(10);
    // The node that restored has the last writes, so the other one reports none as lost.
    expect(await site.cli("events --limit 300")).not.toContain("may hold acknowledged writes");
    await restore("--undo");
    const lines = new Set((await site.on("node2", "cat /srv/log/lines")).split("\n"));
    expect(flushed.filter((line) => !lines.has(line))).toEqual([]);
  });

  test("succeeds although the present data no longer starts", async () => {
    await site.on("node2", "touch /srv/log/broken");
    await restore("--from-directory /srv/base --node node1");
    await site.waitForHealth("log", "Protected");
    expect(await site.onNodes("ls /srv/log")).toEqual(["idle", "idle"]);
  });
});

describe("obstacles", { timeout: 900_000 }, () => {
  const site = useSite({ disks: ["/data"] });

  test("data that ransomware has rewritten on a nearly full disk is restored after a stop, and brought back", async () => {
    await site.onNodes(
      "mkdir /data/app; fallocate -l $(($(df -m --output=avail /data | tail -1) - 300))M /data/other",
    );
    await site.onNodes(
      "fallocate -l $(($(df -m --output=avail /var/lib/mirrorfarm | tail -1) - 400))M /srv/other",
    );
    const fill = (text: string) =>
      site.on(
        "node1",
        `for n in $(seq 30); do yes ${text}$n | head -c 5M | dd of=/data/app/f$n bs=1M iflag=fullblock conv=notrunc,fsync status=none; done`,
      );
    const sums = () => site.onNodes("cat /data/app/f* | sha256sum");
    await site.protect("app", { directories: ["/data/app"] });
    await enable(site, "app");
    await site.cli("backup now app");
    await fill("good");
    const [good, at] = [await sums(), await archived(site, "app")];
    await fill("locked");
    const locked = await sums();
    await site.cli("module stop app");
    const restore = (choice: string) =>
      site.cli(`backup restore app ${choice} --yes --confirm app`);
    expect(await restore(`--at ${at} --dry-run`)).toContain("stay only in the archive");
    await restore(`--at ${at}`);
    expect(await sums()).toEqual(good);
    await restore("--undo --discard");
    expect(await sums()).toEqual(locked);
    await site.cli("module uninstall app --yes --confirm app");
    await site.onNodes("rm -r /data/* /srv/other");
  });

  test("a node that lost power in a restore rejoins after its peer was restored, and later writes stay", async () => {
    await site.protect("cut");
    await site.onNodes("mkdir /srv/base; echo precious >/srv/base/ledger; sync -f /srv");
    await site.on("node1", "cd /srv/cut; seq 2000 | xargs touch; echo garbage >ledger; sync -f .");
    const { job } = await cutRestore(site, "cut", "--from-directory /srv/base", "node1");
    expect((await job).code).not.toBe(0);
    await site.cli(
      "backup restore cut --from-directory /srv/base --node node2 --yes --confirm cut",
    );
    await site.on("node2", "echo paid >/srv/cut/order; sync /srv/cut/order /srv/cut");
    await site.boot("node1");
    await site.waitForHealth("cut", "Protected");
    expect(await site.onNodes("cat /srv/cut/*")).toEqual(["precious\npaid", "precious\npaid"]);
  });

  test("a job whose node returns after the peer was forced to serve fails, and changes nothing more", async () => {
    const node = await primaryOf(site, "cut");
    const other = node === "node1" ? "node2" : "node1";
    await site.on(node, "cd /srv/cut; seq 2000 | xargs touch; sync -f .");
    const { job } = await cutRestore(site, "cut", "--from-directory /srv/base", node);
    await eventually(() =>
      site.cli(`module force-primary cut --to ${other} --yes --confirm cut`),
    ).toBeDefined();
    await site.on(other, "echo later >/srv/cut/order; sync /srv/cut/order");
    await site.boot(node);
    expect((await job).code).not.toBe(0);
    await site.waitForHealth("cut", "Protected");
    await expect(site.cli("backup restore cut --undo --dry-run")).rejects.toThrow("has no set");
    expect(await site.onNodes("cat /srv/cut/order; ls /srv/cut | wc -l")).toEqual([
      "later\n2002",
      "later\n2002",
    ]);
  });

  test("a single file is restored on machines that lack it", async () => {
    await site.onNodes("echo mine >/srv/single.conf");
    await site.protect("single", { directories: ["/srv/single", "/srv/single.conf"] });
    await enable(site, "single");
    await site.cli("backup now single");
    await rebuild(site, "single", "", "/srv/single /srv/single.conf");
    await eventually(() => site.onNodes("cat /srv/single.conf")).toEqual(["mine", "mine"]);
  });
});

async function createWorld(site: Site, name: string): Promise<World> {
  const root = `/srv/${name}`;
  const directories = (count: number) => Array.from({ length: count }, (_, at) => `${root}/${at}`);
  const settle = () => site.waitForHealth(name, "Protected");
  const at = (atMs: number): string => `--at ${new Date(atMs).toISOString()}`;
  const keep = `--keep 1,${KEPT_SECONDS}s`;
  let count = 2;
  await site.protect(name, { directories: directories(count) });
  await enable(site, name, keep);
  async function digests(): Promise<string[]> {
    const script = `for one in ${directories(count).join(" ")}; do
      tar -C $one --sort=name --mtime=@0 --exclude='.mirrorfarm*' -c . | sha256sum; done`;
    const [first = "", second] = await site.onNodes(script);
    expect(second).toBe(first);
    return first.split("\n");
  }
  const restoreInPlace = async (atMs: number) => {
    await site.cli(`backup restore ${name} ${at(atMs)} --yes --confirm ${name}`);
  };
  return {
    async write(seed) {
      await site.on(
        await primaryOf(site, name),
        `RANDOM=${seed % 32768}
        for one in ${directories(count).join(" ")}; do cd $one; mkdir -p d
          for n in $(seq 8); do f=d/$((RANDOM % 12))
            case $((RANDOM % 5)) in
              0) rm -f $f;;
              1) [ ! -e $f ] || mv $f moved$((RANDOM % 3));;
              2) [ ! -e $f ] || ln -f $f link$((RANDOM % 3));;
              *) seq $RANDOM 60000 | dd of=$f bs=4K seek=$((RANDOM % 90)) conv=notrunc status=none;;
            esac
          done
          find . -type f -o -type d | xargs sync
        done`,
      );
    },
    async changePaths(wanted) {
      const primary = await primaryOf(site, name);
      for (const path of directories(wanted).slice(count)) {
        await site.on(primary, `mkdir -p ${path}; echo added >${path}/added`);
        await site.cli(`module path add ${name} ${path} --data-from ${primary}`);
        await settle();
      }
      for (const path of directories(count).slice(wanted)) {
        await site.cli(`module path remove ${name} ${path} --yes`);
        await settle();
      }
      count = wanted;
    },
    async restart() {
      await site.cli(`module stop ${name}`);
      await site.cli(`module start ${name}`);
      await settle();
    },
    async failOver() {
      const primary = await primaryOf(site, name);
      await site.powerOff(primary);
      await site.waitForView(name, ({ nodes }) =>
        nodes.some(({ report }) => report?.state === "ALONE"),
      );
      await site.boot(primary);
      await settle();
    },
    async interruptRestore(atMs, choice) {
      const primary = await primaryOf(site, name);
      const { job } = await cutRestore(site, name, at(atMs), primary);
      // Either the node is back in time for its job, or the restore is repeated on its peer.
      if (choice < 0.5) await site.boot(primary);
      if ((await job).code !== 0) await restoreInPlace(atMs);
      if (choice >= 0.5) await site.boot(primary);
      await settle();
    },
    async expire() {
      await site.cli(`backup now ${name}`);
    },
    restoreInPlace,
    async restoreOnEmptyMachines(atMs) {
      await rebuild(site, name, at(atMs), root);
      await enable(site, name, `${keep} --key-file /srv/${name}.key`);
      count = Number(await site.on("node1", `ls ${root} | wc -l`));
      return await digests();
    },
    awaitArchive: async () => void (await archived(site, name)),
    periods: async () => JSON.parse(await site.cli(`backup ls ${name} --json`)).periods,
    digests,
    retention: () => ({ nowMs: Date.now(), ageMs: KEPT_SECONDS * 1000 }),
  };
}

// A release run has these histories in the `agent` stage, in restore-model.test.ts.
for (const seed of [1, 2, 3, 4, 5])
  describe(`random history ${seed}`, LONG, () => {
    const site = useSite();
    test("each restorable time is restored exactly", { timeout: 1_500_000 }, async () => {
      console.log(await runSequence(await createWorld(site, "model"), seed, STEPS));
    });
  });
