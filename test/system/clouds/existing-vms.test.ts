/** Follows each cloud's guide on two VMs that Mirrorfarm has not created, while a client commits. */
// @module-tag part
import { describe, expect, test } from "vitest";
import { longUnless } from "#model/testing/length.ts";
import { BALANCER } from "../../../demo/cloud-emulator/testing/provider/layout.ts";
import { offerToPrimary } from "../../site/apt-repository.ts";
import { postgresVersion, psql } from "../../site/databases.ts";
import { Guide as SiteGuide } from "../../site/guide.ts";
import { SqlClient } from "../../site/sql-client.ts";
import { eventually } from "../../site/use-site.ts";
import { ExistingAccount } from "./existing-account.ts";
import { Guide } from "./guide.ts";
import { useCloud } from "./use-cloud.ts";

const NODE1 = "10.77.0.11";
const ROUTED = "10.99.0.50";
const TEST_MS_MAX = 1_500_000;
const PROTECT = {
  aws: "Protect the application on AWS",
  azure: "Protect the application on Azure",
  gcp: "Protect the application on Google Cloud",
};

for (const [name, endpoint] of [
  ["aws", BALANCER],
  ["azure", BALANCER],
  ["gcp", BALANCER],
  ["aws", ROUTED],
] as const)
  describe(`existing VMs on ${name} at ${endpoint}`, longUnless(name === "azure"), () => {
    const cloud = useCloud(name === "aws" ? "npm" : "deb", 2, "/var/lib/postgresql");
    const { site } = cloud;
    const guide = new Guide("cloud-providers", cloud);
    const protect = new Guide("protect", cloud);
    const type = (commands: string): Promise<string> => cloud.workstation.type(commands);

    /** The client's command, which it runs again for each connection. */
    const client: string[] = [];

    function pointClientAt(host: string): void {
      const command = psql(`host=${host} user=shop password=change-me connect_timeout=5`);
      client.splice(0, client.length, ...command);
    }

    async function waitForBalancer(node: string): Promise<void> {
      if (endpoint === BALANCER) await eventually(() => cloud.healthyNodes()).toEqual([node]);
    }

    /** As in Getting started: only node1 has PostgreSQL, which here already serves its clients. */
    async function installApplication(): Promise<void> {
      const version = postgresVersion();
      await site.onNodes(
        `apt-get purge -yqq postgresql postgresql-${version}; chown postgres: /var/lib/postgresql`,
      );
      await offerToPrimary(site, ["postgresql"]);
      const replacements = { "postgresql/15/": `postgresql/${version}/` };
      await new SiteGuide(site, "getting-started", replacements).follow("Install PostgreSQL");
      await site.on(
        "node1",
        `cd /; runuser -u postgres -- pg_conftool ${version} main set listen_addresses '*'
      systemctl restart postgresql@${version}-main`,
      );
    }

    test(
      "protect, a power cut and the undo lose no commit, and leave the account as it was",
      async () => {
        const account = new ExistingAccount(cloud.workstation, name);
        await cloud.startServer();
        const metadataUrls = await account.create();
        await installApplication();
        await account.openPorts(guide);
        const before = await account.state();
        await cloud.joinExistingVms(name, metadataUrls);
        if (endpoint === ROUTED) await cloud.enableRouting();
        const machines = await site.onNodes("cat /etc/machine-id");

        pointClientAt(NODE1);
        const sql = new SqlClient({ name: "db", client }, site.lab.network.namespacePath("client"));
        await sql.underLoad(async () => {
          const output = await guide.follow(
            name === "aws" && endpoint === BALANCER
              ? "Protect it behind a load balancer"
              : PROTECT[name],
          );
          expect(output).toMatch(/(USD a month|free of charge).*db is Protected/s);
          expect(output).toContain(`Endpoint: ${endpoint}:5432`);
        });
        expect((await account.state()).ingress).toContain("tcp 5432 from nodes");
        expect(await type("mirrorfarm status")).toContain(`db: ${endpoint}:5432`);

        // Flushes the packages and configuration files, as writeback would have.
        await site.onNodes("sync --file-system /srv /etc /usr");
        await waitForBalancer("node1");
        pointClientAt(endpoint);
        await sql.underLoad(async () => {
          await site.powerOff("node1");
          await waitForBalancer("node2");
        });
        await site.boot("node1");
        if (endpoint === ROUTED) await cloud.enableRouting();
        await type("mirrorfarm module wait db --health Protected");

        await sql.underLoad(async () => {
          await type("mirrorfarm module switch db");
          await type("mirrorfarm module wait db --node node1 --state PRIM --health Protected");
          expect(await type("mirrorfarm module uninstall db")).toContain("address destroy db");
          await site.on("node1", "systemctl start postgresql");
          pointClientAt(NODE1);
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
