/** Follows docs/guides/getting-started.md on three systemd machines that have only the .deb. */

import { realpathSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ROOT } from "../../../packaging/sources.ts";
import { offerToPrimary } from "../../site/apt-repository.ts";
import { postgresVersion, psql } from "../../site/databases.ts";
import { Guide, joinLines } from "../../site/guide.ts";
import { SqlClient } from "../../site/sql-client.ts";
import { useSite } from "../../site/use-site.ts";

const NODES = ["node1", "node2"];
const site = useSite({ disks: ["/var/lib/postgresql"] }, prepareMachines);

const shell = (machine: string, script: string): Promise<string> =>
  site.on(machine, `exec 2>&1; cd\n${script}`);

const guide = new Guide(site, "getting-started", {
  "postgresql/15/": `postgresql/${postgresVersion()}/`,
  "--name db": "--name db --yes",
});

async function pasteJoinLines(output: string): Promise<string> {
  let transcript = "";
  for (const { node, line } of joinLines(output)) {
    if (node === "node1") await expectCorruptDownloadsRefused(node, line);
    transcript += await shell(node, line);
  }
  return transcript;
}

async function expectCorruptDownloadsRefused(node: string, line: string): Promise<void> {
  await expect(shell(node, line.replace("/v1/nodes/installer", "/healthz"))).rejects.toThrow(
    "did NOT match",
  );
  if (!site.isSelfHosted) return;
  const deb = "$(ls /var/lib/mirrorfarm-packages/*.deb)";
  await shell("control", `ln ${deb} /var/lib/intact; cp --remove-destination /etc/hostname ${deb}`);
  await expect(shell(node, line)).rejects.toThrow("Wrong checksum");
  await shell("control", `mv /var/lib/intact ${deb}`);
}

async function expectBlockedPortReported(): Promise<void> {
  const chain = "type filter hook input priority 0; tcp dport 7410 drop;";
  await shell("node2", `nft 'table inet test { chain input { ${chain} }; }'`);
  await expect(shell("node2", "mirrorfarm node check")).rejects.toThrow("allow TCP 7410 on node2");
  await shell("node2", "nft delete table inet test");
}

async function prepareMachines(): Promise<void> {
  await site.bootMachines();
  // Hides the checkout. Without the host's package lists, apt has nothing to download.
  const hidden = [realpathSync(join(ROOT, "node_modules")), ROOT, "/var/lib/apt/lists"];
  for (const machine of ["control", ...NODES]) {
    for (const path of hidden)
      await shell(machine, `mkdir -p '${path}'; mount -t tmpfs tmpfs '${path}'`);
  }
  await site.copyPackage("control", "/srv/home");
  // The nodes' root is the host's, which has PostgreSQL.
  await site.onNodes(
    `apt-get purge -yqq postgresql postgresql-${postgresVersion()}; chown postgres: /var/lib/postgresql`,
  );
  await offerToPrimary(site, ["postgresql"]);
}

test("the guide's cluster keeps every commit through a power cut", async () => {
  if (site.isSelfHosted) await guide.follow("1. Start the control plane");
  else await site.installPackage("control").then(() => site.installControlPlane());
  const transcript = await pasteJoinLines(await guide.follow("2. Create the cluster"));
  expect(transcript).toMatch(/ok +node2 -> node1 .*TCP 7401, TCP 7410, UDP 7403/);
  expect(transcript).toMatch(/ok +node1 .* -> node2: TCP 7401, TCP 7410, UDP 7403/);
  expect(await shell("node2", "dpkg -s mirrorfarm")).toContain("install ok installed");
  await expectBlockedPortReported();
  await guide.follow("Install PostgreSQL");
  expect(await guide.follow("Protect it")).toContain("In a rehearsal on node2, db started");
  if (site.isSelfHosted) await shell("control", "mirrorfarm server backup farm.backup");
  // Flushes the guide's configuration files, as writeback would have. The database is on another disk.
  await shell("node1", "sync --file-system /srv");

  const client = psql(/postgresql:\/\/[^`]+/.exec(guide.text)?.[0] ?? "");
  const sql = new SqlClient({ name: "db", client }, site.lab.network.namespacePath("client"));
  await sql.underLoad(async () => {
    await site.powerOff("node1");
    await guide.follow("Test its failover");
  });
  await site.boot("node1");
  await shell("control", "mirrorfarm module wait db --health Protected");
  if (site.isSelfHosted) await restoreServer();
  expect(await sql.verify(), sql.lastError).toBe(true);
  if (site.isSelfHosted) await adoptState();
}, 600_000);

async function restoreServer(): Promise<void> {
  // The backup still names node1 as the primary.
  await shell(
    "control",
    `systemctl stop mirrorfarm-server
    mirrorfarm server restore --force farm.backup
    mirrorfarm server install --url 10.77.0.10
    mirrorfarm module wait db --node node2 --state PRIM --health Protected`,
  );
}

/** A control plane that ran without the service has its state in a directory of its own. */
async function adoptState(): Promise<void> {
  await shell(
    "control",
    `systemctl stop mirrorfarm-server
    mv /var/lib/private/mirrorfarm-server /srv/state
    rm /var/lib/mirrorfarm-server
    mirrorfarm server install --url 10.77.0.10 --state /srv/state
    mirrorfarm module wait db --node node2 --state PRIM --health Protected`,
  );
}
