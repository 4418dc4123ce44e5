// @module-tag extra
/**
 * A server with nginx uploads, which nothing flushes, and PostgreSQL. The last release moves it into a
 * machine. It is then upgraded, and meets the faults that one VM survives. `test:long` takes 20 minutes.
 */
import { randomInt } from "node:crypto";
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, expect, test } from "vitest";
import { LONG } from "#model/testing/length.ts";
import { dataProcessId, guardProcessId } from "../../../lab/agent-process.ts";
import { LAST_VERSION } from "../../../setup/last-release.ts";
import { INSTALL_MS_MAX, installDependencies } from "../../../setup/release-checkout.ts";
import { installOnPrimary, serveRepository } from "../../../site/apt-repository.ts";
import { psql } from "../../../site/databases.ts";
import { installLastRelease, upgradeControlPlane } from "../../../site/package-upgrade.ts";
import { SqlClient } from "../../../site/sql-client.ts";
import { eventually, useSite } from "../../../site/use-site.ts";
import { debianRoot } from "../../platforms/debian-root.ts";
import { APT_SOURCE, TestMachine, TOOLS } from "./test-machine.ts";

const ACKNOWLEDGED = "/srv/acknowledged";
const FAULTS_MS = 20 * 60_000;
const SET_UP = `install -d -o www-data /var/www/up; cd /etc/postgresql/*/main
  echo 'server { listen 80; root /var/www/up; dav_methods PUT; }' >/etc/nginx/sites-enabled/default
  echo 'host all all 10.77.0.0/24 trust' >>pg_hba.conf; echo "listen_addresses = '*'" >>postgresql.conf
  systemctl restart nginx postgresql`;

beforeAll(() => installDependencies(LAST_VERSION), INSTALL_MS_MAX);

const root = await debianRoot(12, "minimal");
const site = useSite({ root, diskMiB: 8192, commandMsMax: 600_000 }, async (one) => {
  await one.bootMachines();
  // The upgrade must install it.
  await one.onNodes("dpkg --purge libatomic1");
  await installLastRelease(one);
});
const box = new TestMachine(site, "box", "10.77.0.50");
const database = { name: "box", client: psql(`postgresql://postgres@${box.address}/postgres`) };
let sql: SqlClient;

beforeAll(async () => {
  await serveRepository(site, [...TOOLS, "rsync", "libatomic1"]);
  await installOnPrimary(site, ["nginx-light", "postgresql"]);
  await site.on("node2", APT_SOURCE);
  await site.on("node1", SET_UP);
  await site.cli(`protect --machine --name box --node node1 --vip ${box.address} --size 2G --yes`);
  const client = site.lab.machine("client");
  copyFileSync(join(import.meta.dirname, "upload-client.py"), client.path("/srv/upload.py"));
  site.write("client", ACKNOWLEDGED, "");
  client.start("uploads", ["python3", "/srv/upload.py", box.address, ACKNOWLEDGED]);
  sql = new SqlClient(database, site.lab.network.namespacePath("client"));
}, 900_000);

const acknowledged = () =>
  readFileSync(site.lab.machine("client").path(ACKNOWLEDGED), "utf8")
    .split("\n")
    .slice(0, -1)
    .map((line) => line.split(" ").map(Number))
    .map(([number = 0, atMs = 0]) => ({ number, atMs }));

async function awaitUploads(): Promise<void> {
  const count = acknowledged().length;
  await eventually(() => acknowledged().length).toBeGreaterThan(count + 20);
}

let checkedCount = 0;

/** Downloads the uploads since the last call, and returns the missing ones. None may be damaged. */
async function findLostUploads(): Promise<ReturnType<typeof acknowledged>> {
  const uploads = acknowledged().slice(checkedCount);
  checkedCount += uploads.length;
  site.write("client", "/srv/numbers", uploads.map(({ number }) => number).join("\n"));
  const script = `import http.client
for number in open("/srv/numbers").read().split():
    server = http.client.HTTPConnection("${box.address}", timeout=60)
    server.request("GET", "/" + number)
    reply = server.getresponse()
    print("lost" if reply.status == 404 else reply.read().decode() == (number + "\\n") * 1000)`;
  site.write("client", "/srv/download.py", script);
  const results = (await site.on("client", "python3 /srv/download.py")).split("\n");
  expect(uploads.filter((_, index) => !["lost", "True"].includes(results[index] ?? ""))).toEqual(
    [],
  );
  return uploads.filter((_, index) => results[index] === "lost");
}

test(`an upgrade from ${LAST_VERSION} loses no upload and no commit`, async () => {
  await sql.underLoad(async () => {
    await upgradeControlPlane(site);
    await site.cli("upgrade --all");
  });
  expect(await box.primary()).toBe("node2");
  expect(site.journal("node2").match(/this node is primary of epoch/g)).toHaveLength(1);
  expect(await site.cli("status")).toContain("direct mode");
  expect(await findLostUploads()).toEqual([]);
}, 900_000);

const kill = (id: number | null) => void process.kill(id ?? Number.NaN, "SIGKILL");
/** Each returns the time for which the node has not run. */
const FAULTS: Record<string, (primary: string, peer: string) => Promise<number>> = {
  "a pause": async (primary) => {
    site.machine(primary).freeze();
    const startMs = Date.now();
    await sleep(randomInt(3_000, 6_000));
    const pausedMs = Date.now() - startMs;
    site.machine(primary).thaw();
    return pausedMs;
  },
  "a cut that the clients do not share": async (primary, peer) => {
    for (const other of [peer, "control"]) await site.lab.network.cut(primary, other);
    await sleep(randomInt(4_000, 7_000));
    await site.lab.network.heal();
    return 0;
  },
  "a killed data process": async (primary) => kill(dataProcessId(site.machine(primary))) ?? 0,
  "a killed guard": async (primary) => kill(guardProcessId(site.machine(primary))) ?? 0,
  "a killed flusher, and then a pause": async (primary, peer) => {
    await site.on(primary, "systemctl kill --signal=KILL mirrorfarm-flush-box");
    await sleep(5_000);
    return (await FAULTS["a pause"]?.(primary, peer)) ?? 0;
  },
  "a cut of the secondary": async (_primary, peer) => {
    await site.lab.network.isolate(peer);
    await sleep(randomInt(1_000, 5_000));
    await site.lab.network.heal();
    return 0;
  },
};

/** Follows the remedy that status prints. */
async function expectSetAside(node: string, numbers: readonly number[]): Promise<void> {
  await eventually(async () => (await site.tryCli("status")).stdout).toMatch(
    new RegExp(`${node} has set aside files that may hold acknowledged writes.*: /`),
  );
  const { nodes } = await site.module("box").view();
  const set = nodes.find(({ nodeId }) => nodeId === node)?.report?.aside?.lostWritesSet;
  await site.cli(`replication aside restore box --node ${node} --set ${set} --to /root/${set}`);
  for (const number of numbers)
    expect(await site.on(node, `uniq -c /root/${set}/var/www/up/${number}`)).toBe(`1000 ${number}`);
  await site.on(node, `rm -r /root/${set}`);
}

async function survive(fault: string): Promise<void> {
  const primary = await box.primary();
  await awaitUploads();
  await sleep(randomInt(1_000));
  const pausedMs = (await FAULTS[fault]?.(primary, primary === "node1" ? "node2" : "node1")) ?? 0;
  await sleep(3_000);
  await awaitUploads();
  await site.cli("module wait box --health Protected --timeout 3m");
  await awaitUploads();
  const lost = await findLostUploads();
  const spanMs = (lost.at(-1)?.atMs ?? 0) - (lost[0]?.atMs ?? 0);
  const runningMs = spanMs >= pausedMs ? spanMs - pausedMs : spanMs;
  console.log(`${fault}: lost ${lost.length} uploads of ${runningMs} ms`);
  expect(runningMs).toBeLessThanOrEqual(1_000);
  if (lost.length > 0)
    await expectSetAside(
      primary,
      lost.map(({ number }) => number),
    );
  await site.cli(`replication aside purge box --node ${primary} --yes --confirm box`);
}

test.each(Object.keys(FAULTS))(
  "%s loses no commit and at most a second of uploads, which are set aside",
  (fault) => sql.underLoad(() => survive(fault)),
  600_000,
);

test("20 minutes of such faults lose no more", {
  ...LONG,
  timeout: FAULTS_MS + 600_000,
}, async () => {
  const names = Object.keys(FAULTS);
  await sql.underLoad(async () => {
    for (const endMs = Date.now() + FAULTS_MS; Date.now() < endMs;)
      await survive(names[randomInt(names.length)] ?? "");
  });
  console.log(`${checkedCount} uploads, ${sql.commits} commits`);
});

test("a switchover is known to have lost nothing", async () => {
  await site.cli("module switch box");
  await box.primary();
  expect(await findLostUploads()).toEqual([]);
  await eventually(() => site.cli("failover show box")).toMatch(/Writes at risk: +0/);
});
