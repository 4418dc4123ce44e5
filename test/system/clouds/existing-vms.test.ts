/** Follows each cloud's guide on two VMs that Mirrorfarm has not created, while a client commits. */
// @module-tag part
import { describe, expect, test } from "vitest";
import { BALANCER } from "../../../demo/cloud-emulator/testing/provider/layout.ts";
import { offerToPrimary } from "../../site/apt-repository.ts";
import { postgresVersion, psql } from "../../site/databases.ts";
import { Guide as SiteGuide } from "../../site/guide.ts";
import { SqlClient } from "../../site/sql-client.ts";
import { ExistingAccount } from "./existing-account.ts";
import { Guide } from "./guide.ts";
import { useCloud } from "./use-cloud.ts";

const NODE1 = "10.77.0.11";
const NODE2 = "10.77.0.12";
const TEST_MS_MAX = 1_500_000;

describe.each(["aws", "azure", "gcp"] as const)("existing VMs on %s", (name) => {
  const cloud = useCloud(name === "aws" ? "npm" : "deb");
  const { site } = cloud;
  const guide = new Guide(name, cloud);
  const protect = new Guide("protect", cloud);
  const type = (commands: string): Promise<string> => cloud.workstation.type(commands);

  function clientOf(hosts: string): SqlClient {
    const client = psql(`host=${hosts} user=shop password=change-me connect_timeout=2`);
    return new SqlClient({ name: "db", client }, site.lab.network.namespacePath("client"));
  }

  /** As in Getting started: only node1 has PostgreSQL, which here already serves its clients. */
  async function installApplication(): Promise<void> {
    const version = postgresVersion();
    await site.onNodes(`apt-get purge -yqq postgresql postgresql-${version}`);
    await offerToPrimary(site, ["postgresql"]);
    const replacements = { "postgresql/15/": `postgresql/${version}/` };
    await new SiteGuide(site, "getting-started", replacements).follow("3. Install PostgreSQL");
    await site.on(
      "node1",
      `cd /; runuser -u postgres -- pg_conftool ${version} main set listen_addresses '*'
      systemctl restart postgresql@${version}-main`,
    );
  }

  async function joinNodes(metadataUrls: readonly string[]): Promise<void> {
    for (const [index, { name: node }] of site.nodes.entries()) {
      const platform = `--platform ${name}=${metadataUrls[index]}`;
      await site.on(node, `sed -i 's|--platform none|${platform}|' /etc/mirrorfarm/agent.conf`);
      await site.installPackage(node);
    }
    await site.join(await type(`mirrorfarm cluster create prod node1=${NODE1} node2=${NODE2}`));
  }

  test(
    "protect, a power cut and the undo lose no commit, and leave the account as it was",
    async () => {
      const account = new ExistingAccount(cloud.workstation, name);
      await cloud.startServer();
      const metadataUrls = await account.create();
      await installApplication();
      await guide.follow("Open the ports between the nodes", {
        NODES: `${NODE1} ${NODE2}`,
        RANGES: `${NODE1},${NODE2}`,
      });
      const before = await account.state();
      expect(before.ingress).toEqual([
        "tcp 7401-7473 from nodes",
        expect.stringMatching(/^udp 740[12]-74(03|73) from nodes$/),
      ]);
      await joinNodes(metadataUrls);
      const machines = await site.onNodes("cat /etc/machine-id");

      // The client prefers the endpoint, and uses node1's own address before and after it exists.
      const sql = clientOf(`${BALANCER},${NODE1}`);
      await sql.underLoad(async () => {
        expect(await guide.follow("Protect the application")).toMatch(
          new RegExp(`USD a month.*db is Protected.*Endpoint: ${BALANCER}:5432`, "s"),
        );
      });
      expect((await account.state()).ingress).toContain("tcp 9010 from balancer");
      expect(await type("mirrorfarm status")).toContain(`db: ${BALANCER}:5432`);

      // Flushes the packages and configuration files, as writeback would have.
      await site.onNodes("sync --file-system /srv /etc /usr");
      // Without node1, only the load balancer leads to a node.
      await sql.underLoad(() => site.powerOff("node1"));
      await site.boot("node1");
      await type("mirrorfarm module wait db --health Protected");

      await sql.underLoad(async () => {
        await type("mirrorfarm module switch db");
        await type("mirrorfarm module wait db --node node1 --state PRIM --health Protected");
        expect(await type("mirrorfarm module uninstall db")).toContain("address destroy db");
        await site.on("node1", "systemctl start postgresql");
        await sql.waitForCommits();
        expect(await protect.follow("Delete a cloud address")).toContain("Nothing is billed");
      });
      expect(before.violations).toEqual([]);
      expect(await account.state()).toEqual(before);
      expect(await site.onNodes("cat /etc/machine-id")).toEqual(machines);
    },
    TEST_MS_MAX,
  );
});
