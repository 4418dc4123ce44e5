/** Upgrades with real packages, checked by PostgreSQL's own client. */
// @module-tag extra
import { beforeAll, describe, expect, test } from "vitest";
import { PART } from "#model/testing/length.ts";
import manifest from "../../../package.json" with { type: "json" };
import { LAB_VIP } from "../../lab/lab.ts";
import { LAST_VERSION } from "../../setup/last-release.ts";
import { INSTALL_MS_MAX, installDependencies } from "../../setup/release-checkout.ts";
import { postgresVersion, psql } from "../../site/databases.ts";
import { Guide } from "../../site/guide.ts";
import {
  installLastRelease,
  replaceAgent,
  upgradeControlPlane,
  upgradeNode,
} from "../../site/package-upgrade.ts";
import type { Site } from "../../site/site.ts";
import { SqlClient } from "../../site/sql-client.ts";
import { useSite } from "../../site/use-site.ts";

const database = { name: "db", client: psql(`postgresql://postgres@${LAB_VIP}/postgres`) };

async function installRelease(site: Site): Promise<void> {
  await site.bootMachines();
  // Without apt, a node gets the tarball, which only the serverless control plane offers.
  const move = (from: string, to: string) =>
    site.isSelfHosted ? null : site.on("node2", `mv /usr/bin/${from} /usr/bin/${to}`);
  await move("apt-get", "hidden");
  await installLastRelease(site);
  await move("hidden", "apt-get");
  await site.onNodes(`chown postgres: /var/lib/postgresql
    pg_createcluster ${postgresVersion()} main -o 'listen_addresses=*' -- --no-sync
    echo 'host all all 10.77.0.0/24 trust' >>/etc/postgresql/${postgresVersion()}/main/pg_hba.conf`);
  await site.cli(`module create db --template postgresql --set vip=${LAB_VIP} --data-from node1`);
  await site.waitForHealth("db", "Protected");
}

beforeAll(() => installDependencies(LAST_VERSION), INSTALL_MS_MAX);

describe(`an upgrade of the ${LAST_VERSION} package`, () => {
  const site = useSite({ disks: ["/var/lib/postgresql"] }, installRelease);

  let client: SqlClient;

  /** Each client commits through one connection, and records the loss of it. */
  async function expectNoInterruption(steps: () => Promise<void>): Promise<void> {
    client ??= new SqlClient(database, site.lab.network.namespacePath("client"));
    await client.underLoad(async () => {
      client.record.take();
      await steps();
    });
    const { interruptions, pauseMs } = client.record.take();
    console.log(`${client.commits} commits, longest pause ${Math.round(pauseMs)} ms`);
    expect(interruptions).toEqual([]);
  }

  test("breaks no connection and loses no commit", async () => {
    await expectNoInterruption(async () => {
      await upgradeControlPlane(site);
      for (const node of ["node2", "node1"]) await upgradeNode(site, node);
    });
  });

  test("gives CPU priority to the agent and the old guard, and to nothing else", async () => {
    const prioritized = await site.on("node1", "ps -eo ni=,args= | grep '^ *-20 '");
    expect(prioritized.split("\n")).toEqual([
      expect.stringContaining("guard-main"),
      expect.stringContaining("node-agent/main"),
    ]);
  });

  test("is followed by reloads that neither fence the primary nor drop the secondary", async () => {
    const offset = site.journal("node1").length;
    await expectNoInterruption(async () => {
      for (const node of ["node2", "node1"])
        await replaceAgent(site, node, () => site.on(node, "systemctl reload mirrorfarm"));
    });
    expect(site.journal("node1").slice(offset)).not.toMatch(/lease expired|fence lifted|to ALONE/);
  });
});

describe("mirrorfarm upgrade", PART, () => {
  const site = useSite(
    {
      controlPlane: "lambda",
      withoutPackage: ["node2"],
      disks: ["/var/lib/postgresql"],
      commandMsMax: 600_000,
    },
    installRelease,
  );
  const releases = () =>
    site.onNodes(
      "echo $(mirrorfarm --version) $(dpkg -s mirrorfarm >/dev/null 2>&1 && echo deb || echo tarball)",
    );

  test("upgrades a .deb node and a tarball node, and loses no commit", async () => {
    const kinds = ["deb", site.isSelfHosted ? "deb" : "tarball"];
    expect(await releases()).toEqual(kinds.map((kind) => `${LAST_VERSION} ${kind}`));
    const client = new SqlClient(database, site.lab.network.namespacePath("client"));
    await client.underLoad(async () => {
      await upgradeControlPlane(site);
      const guide = new Guide(site, "upgrade", { staging: "prod" });
      expect(await guide.follow("Upgrade the clusters")).toMatch(
        /Rehearse on node2 \(db\): Succeeded/,
      );
    });
    expect(await releases()).toEqual(kinds.map((kind) => `${manifest.version} ${kind}`));
    expect((await site.snapshot()).nodes).toMatchObject(
      kinds.map(() => ({ agentVersion: manifest.version })),
    );
    await site.cli("module wait db --node node2 --state PRIM --health Protected");
  });
});
