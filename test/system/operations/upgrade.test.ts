/** Builds a cluster with each earlier release, then upgrades it under load as the manual says. */

import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { type Health, isRedundant } from "#model/states/module-health.ts";
import { EXTRA, PART, partUnless } from "#model/testing/length.ts";
import { dataProcessIds } from "../../lab/agent-process.ts";
import { BareSite } from "../../lab/bare-site.ts";
import { LabCluster, machineIdOf, startControlPlane, stopControlPlane } from "../../lab/cluster.ts";
import { run } from "../../lab/command.ts";
import { LAST_VERSION, RELEASES, VERSIONS, type Version } from "../../setup/last-release.ts";
import {
  checkOutRelease,
  INSTALL_MS_MAX,
  installDependencies,
} from "../../setup/release-checkout.ts";
import { OWN_CODE_CACHE } from "../../setup/shared-builds.ts";
import { farmArchive, mirrorArchive } from "../../site/module-source.ts";
import { eventually, useSite } from "../../site/use-site.ts";

/** The nodes of a release before the last are upgraded while both are stopped. */
const UPGRADES = VERSIONS.map((version) => ({
  version,
  route: version === LAST_VERSION ? "node by node" : "with both nodes stopped",
}));
const UNSUPPORTED = "which is no longer supported";
const ROOT = join(import.meta.dirname, "../../..");
const FILES = "package.json model node-agent functions command modules";
const NODES = ["node1", "node2"];
const RUN = `${process.execPath} /srv/product`;
const STATE = "--state /srv/mirrorfarm";
const ENABLE_BACKUPS = "backup enable shop --to /srv/backups";
const COMMITS = Object.values(RELEASES);
const hasReleases = (await run("git", ["-C", ROOT, "show", "--no-patch", ...COMMITS])).code === 0;

/** Appends consecutive numbers through one descriptor, and exits at the first error. */
const WRITER = `hostname >>/srv/shop/starts
  sh -ec 'exec 3>>$0; n=$(wc -l <$0); while n=$((n + 1)); do
    echo $n >&3; sync $0; echo $n >>/srv/acknowledged; sleep 0.05
  done' /srv/shop/ledger-$(hostname) &
  echo $! >/run/writer.pid`;
const FARM = { start_both: "echo start >>/srv/web.log", stop_both: "echo stop >>/srv/web.log" };

let site: BareSite;
/** How often the mirror has been stopped and started on purpose. */
let restarts = 0;
const cliIn =
  (folder: string) =>
  (args: string, secret = "$MIRRORFARM_SECRET"): Promise<string> =>
    site.on(
      "control",
      `. /srv/mirrorfarm/environment; MIRRORFARM_SECRET=${secret} ${process.execPath} '${folder}/node-agent/cli/cli-main.ts' ${args}`,
    );
const previousCli = cliIn("/srv/product");

const unpackRelease = (version: Version, machine: string): Promise<void> =>
  checkOutRelease(version, site.lab.machine(machine).path("/srv/product"), FILES.split(" "));

async function startRelease(version: Version): Promise<LabCluster> {
  const { lab } = site;
  for (const name of ["control", ...NODES]) await unpackRelease(version, name);
  const nodes = NODES.map((name) => `${name}=${lab.network.address(name)}`);
  const server = `exec ${RUN}/functions/local.ts ${STATE} --port 7400 --cluster lab --nodes ${nodes} \
    --agent-listen ${lab.network.address("control")}:7443 --address-driver arp`;
  lab.machine("control").start("control-plane", ["sh", "-c", server]);
  const cluster = await LabCluster.connect(lab, "shop");
  await Promise.all(NODES.map((node) => startPreviousNode(cluster, node)));
  return cluster;
}

async function startPreviousNode(cluster: LabCluster, node: string): Promise<void> {
  const created = await cluster.api.token(node, { default: site.lab.network.address(node) });
  if (!created.ok) throw new Error(created.text);
  const { token, agentUrl } = created.value;
  await site.on(
    node,
    `cd /srv; mkdir shop; truncate -s 64M shop.img; mkfs.ext4 -q shop.img; mount -o loop shop.img shop
    ${RUN}/node-agent/cli/cli-main.ts join ${STATE} --node ${node} --token ${token} --url ${agentUrl}`,
  );
  startAgent(node);
}

function startAgent(node: string): void {
  const agent = `${RUN}/node-agent/main.ts ${STATE} --machine ${machineIdOf(node)} --platform none`;
  const guard = `echo $$ >/run/guard.pid; exec ${RUN}/node-agent/guard/guard-main.ts -- ${agent}`;
  site.lab.machine(node).start("agent", ["sh", "-c", guard], OWN_CODE_CACHE);
}

/** Installs and starts the modules through the API, because this release's CLI may use routes that the earlier server lacks. */
async function startModules(): Promise<void> {
  const scripts = { start_prim: WRITER, stop_prim: "kill $(cat /run/writer.pid)" };
  const archives = { shop: await mirrorArchive("shop", { scripts }), web: await farmArchive(FARM) };
  for (const [name, archive] of Object.entries(archives)) {
    expect(await site.api.upload(name, archive)).toMatchObject({ ok: true });
    await site.module(name).waitForStates({ node1: "STOP", node2: "STOP" });
  }
  await site.module("shop").command({ kind: "start", dataFrom: "node1" });
  await site.waitForHealth("shop", "Protected");
  await site.module("web").command({ kind: "start" });
}

/** Installs a release, or this checkout. */
async function replaceFiles(node: string, version?: Version): Promise<void> {
  await site.on(node, `cd /srv/product; rm -rf ${FILES}`);
  if (version !== undefined) return await unpackRelease(version, node);
  await site.on(
    node,
    `cd '${ROOT}'; cp -r ${FILES} /srv/product; ln -sfn "$PWD/node_modules" /srv/product/node_modules`,
  );
}

async function upgradeNode(node: string, version?: Version): Promise<void> {
  const machine = site.lab.machine(node);
  // The sources are missing for a moment, so a verification's thread could not load them.
  await site.waitForView("shop", ({ nodes }) =>
    nodes.every(({ report }) => report?.replication?.comparison?.running == null),
  );
  const offset = machine.log("agent").length;
  await replaceFiles(node, version);
  await site.on(node, "kill -HUP $(cat /run/guard.pid)");
  await eventually(() => machine.log("agent").slice(offset)).toMatch(
    /shop .*after an agent restart/,
  );
}

async function upgradeStoppedNodes(): Promise<void> {
  for (const name of ["shop", "web"]) await site.module(name).command({ kind: "stop" });
  await site.onNodes(
    "guard=$(cat /run/guard.pid); kill $guard; while [ -e /proc/$guard/exe ]; do sleep 0.1; done",
  );
  // When release 0.1.0 stops a mirror, it also unmounts a data disk at the replicated path.
  await site.onNodes("cd /srv; rm web.log; mountpoint -q shop || mount -o loop shop.img shop");
  for (const node of NODES) await replaceFiles(node);
  const sinceMs = Date.now();
  for (const node of NODES) startAgent(node);
  for (const name of ["shop", "web"]) {
    await site.waitForView(name, ({ nodes }) =>
      nodes.every(({ receivedAtMs }) => (receivedAtMs ?? 0) > sinceMs),
    );
    await site.module(name).command({ kind: "start" });
  }
  restarts += 1;
}

/** Expects that fresh reports show a failover to be possible, commits continue, and no application has restarted by itself. */
async function expectUndisturbed(expected: Health = "Protected"): Promise<void> {
  const sinceMs = Date.now();
  for (const name of ["shop", "web"]) {
    await site.waitForView(
      name,
      (view) =>
        view.health === expected &&
        isRedundant(view) &&
        view.nodes.every(({ receivedAtMs }) => (receivedAtMs ?? 0) > sinceMs),
    );
  }
  const commits = async () => Number(await site.on("node1", "wc -l </srv/acknowledged"));
  await eventually(commits).toBeGreaterThan(await commits());
  expect(await site.on("node1", "cat /srv/shop/starts")).toBe(startsOnNode1());
  expect(await site.onNodes("cat /srv/web.log")).toEqual(["start", "start"]);
}

function startsOnNode1(): string {
  return `node1${"\nnode1".repeat(restarts)}`;
}

async function list(path: string, field: string): Promise<object[]> {
  const response = await site.api.call<Record<string, object[]>>("GET", path);
  const items = (response.ok && response.value[field]) || [];
  expect(items, JSON.stringify(response)).not.toEqual([]);
  return items;
}

const storedRecords = async (): Promise<object[]> => [
  ...(await list("/v1/people", "people")),
  ...(await list("/v1/keys", "keys")),
  ...(await list("/v1/audit", "entries")),
  ...(await list("/v1/clusters/lab/events?limit=500", "events")),
];

for (const { version, route } of UPGRADES)
  describe.skipIf(!hasReleases)(
    `an upgrade from ${version} ${route} (optional: Git history)`,
    partUnless(version === LAST_VERSION),
    () => {
      const ownSite: BareSite = new BareSite(() => {
        site = ownSite;
        restarts = 0;
        return startRelease(version);
      });
      const isLast = version === LAST_VERSION;
      const lacksRepairs = VERSIONS.indexOf(version) < VERSIONS.indexOf("0.4.0");
      const supportedCli = isLast ? previousCli : cliIn(ROOT);
      beforeAll(() => installDependencies(version), INSTALL_MS_MAX);
      useSite(ownSite);

      test("upgrading the control plane keeps users, keys, history and running modules", async () => {
        const [password, key] = await Promise.all([
          previousCli("user create oncall --role operator"),
          previousCli("key create monitor --role viewer"),
          startModules(),
        ]);
        const before = await storedRecords();

        await stopControlPlane(site.lab);
        startControlPlane(site.lab, "default");
        await expectUndisturbed(isLast ? "Protected" : "Unprotected");

        if (!isLast) {
          expect(await site.cli("status")).toContain(UNSUPPORTED);
          await expect(site.cli(ENABLE_BACKUPS)).rejects.toThrow(UNSUPPORTED);
        }
        const after = await storedRecords();
        for (const record of before) expect(after).toContainEqual(expect.objectContaining(record));
        expect(await supportedCli("status", key)).toContain("shop");
        await expect(supportedCli("module stop shop", key)).rejects.toThrow(/operator/);
        const signIn = await site.api.call("POST", "/v1/session", { name: "oncall", password });
        expect(signIn, JSON.stringify(signIn)).toMatchObject({ ok: true });
      });

      if (isLast) {
        test("upgrading each node restarts no application", async () => {
          const before = dataProcessIds(site.lab.machine("node1"));
          for (const node of ["node2", "node1"]) {
            await upgradeNode(node);
            await expectUndisturbed();
          }
          expect(dataProcessIds(site.lab.machine("node1"))).toEqual(before);
        });
      } else {
        test("upgrading both stopped nodes loads their stored state, and keeps the primary", async () => {
          await upgradeStoppedNodes();
          await expectUndisturbed();
        });
      }

      test("the upgraded cluster verifies the mirror, and can repair a file", async () => {
        // A mirror of a release before 0.4.0 is verified without a command.
        if (!lacksRepairs) await site.cli("replication verify shop");
        const verified = { last: { result: { unkept: 0 } } };
        await eventually(async () =>
          (await site.module("shop").view()).nodes.map(
            ({ report }) => report?.replication?.comparison,
          ),
        ).toMatchObject([verified, verified]);
        await site.on("node1", "echo good >/srv/shop/damaged; sync /srv/shop/damaged");
        await site.on(
          "node2",
          "unshare -m sh -ec 'umount -l /srv/shop; echo evil >/srv/shop/damaged'",
        );
        await site.cli("replication repair shop /srv/shop/damaged --from node1");
        expect(await site.on("node2", "cat /srv/shop/damaged")).toBe("good");
        expect(await supportedCli("status")).toContain("shop");
        await expectUndisturbed();
      });

      test("the upgraded cluster takes and restores a backup", EXTRA, async () => {
        await site.cli(ENABLE_BACKUPS);
        await site.cli("backup now shop");
        await site.cli("backup restore shop --to /srv/restored");
        expect(await site.on("node2", "cat /srv/restored/srv/shop/starts")).toBe(startsOnNode1());
        expect(await supportedCli("status")).toContain("shop");
        expect(await supportedCli("events")).toContain("shop");
      });

      test("the upgraded cluster keeps every commit through a resync and a switchover", async () => {
        const shop = site.module("shop");
        await shop.command({ kind: "stop", node: "node2" });
        await site.on("node1", "echo kept >/srv/shop/file");
        await shop.command({ kind: "start", node: "node2" });
        await expectUndisturbed();
        await shop.command({ kind: "switchover" });
        await site.waitForHealth("shop", "Protected");
        await shop.command({ kind: "stop" });
        const commits = await site.on("node1", "seq $(tail -n 1 /srv/acknowledged)");
        const expected = `${startsOnNode1()}\nnode2\nkept\n${commits}`;
        const read = "mountpoint -q /srv/shop; cat /srv/shop/{starts,file,ledger-node1}";
        for (const copy of await site.onNodes(read))
          expect(copy.slice(0, expected.length)).toBe(expected);
      });
    },
  );

for (const upgraded of NODES)
  describe.skipIf(!hasReleases)(
    `a pair with ${LAST_VERSION} beside an upgraded ${upgraded} (optional: Git history)`,
    PART,
    () => {
      const ownSite: BareSite = new BareSite(() => {
        site = ownSite;
        return startRelease(LAST_VERSION);
      });
      beforeAll(() => installDependencies(LAST_VERSION), INSTALL_MS_MAX);
      useSite(ownSite);

      test("a stop and a start of the whole mirror lose no write", async () => {
        await startModules();
        await stopControlPlane(site.lab);
        startControlPlane(site.lab, "default");
        await upgradeNode(upgraded);
        await site.waitForHealth("shop", "Protected");
        await site.cli("module stop shop");
        const acknowledged = await site.on("node1", "tail -n 1 /srv/acknowledged");
        await site.cli("module start shop");
        expect((await site.waitForHealth("shop", "Protected")).witness?.primary).toBe("node1");
        await site.cli("module switch shop");
        expect((await site.on("node2", "cat /srv/shop/ledger-node1")).split("\n")).toContain(
          acknowledged,
        );
      });
    },
  );

describe.skipIf(!hasReleases)(
  "a pair of 0.5.0 under this control plane (optional: Git history)",
  PART,
  () => {
    const ownSite: BareSite = new BareSite(() => {
      site = ownSite;
      return startRelease("0.5.0");
    });
    for (const version of ["0.5.0", "0.6.0"] as const)
      beforeAll(() => installDependencies(version), INSTALL_MS_MAX);
    useSite(ownSite);

    test("fails over with the witness's vote, and is Protected once both nodes run 0.6.0", async () => {
      await startModules();
      await stopControlPlane(site.lab);
      startControlPlane(site.lab, "default");
      const isInSync = (): Promise<unknown> =>
        site.waitForView("shop", (view) => isRedundant(view));
      await isInSync();

      await site.lab.network.isolate("node1");
      await eventually(() => site.on("node2", "cat /srv/shop/starts")).toContain("node2");
      await site.lab.network.heal();
      await site.waitForView(
        "shop",
        (view) => view.witness?.primary === "node2" && isRedundant(view),
      );

      for (const node of NODES) {
        await upgradeNode(node, "0.6.0");
        await isInSync();
      }
      await site.waitForHealth("shop", "Protected");
      await site.cli(ENABLE_BACKUPS);
    });
  },
);
