/**
 * `mirrorfarm upgrade --all` on three clusters of the last release, each under the load of
 * PostgreSQL's own client. The tests build on each other.
 */
// @module-tag extra

import { describe, expect, test } from "vitest";
import { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { FleetPage } from "#model/contract/status/fleet.ts";
import { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { withText } from "#model/module-file/module-parameters.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { releasedTemplates } from "../../../functions/testing/released-templates.ts";
import manifest from "../../../package.json" with { type: "json" };
import { LAST_VERSION, RELEASES } from "../../setup/last-release.ts";
import { serveRepository, WITHOUT_SOURCES } from "../../site/apt-repository.ts";
import { postgresVersion, psql } from "../../site/databases.ts";
import { Guide } from "../../site/guide.ts";
import { installLastRelease, upgradeControlPlane } from "../../site/package-upgrade.ts";
import { SqlClient } from "../../site/sql-client.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const STEP_MS_MAX = 20 * 60_000;
const LONG = { timeout: STEP_MS_MAX };
const CANARY = { name: "prod", primary: "node1", secondary: "node2", vip: "10.77.0.50" };
const EDITED = { name: "south", primary: "node5", secondary: "node6", vip: "10.77.0.52" };
const CLUSTERS = [
  CANARY,
  { name: "north", primary: "node3", secondary: "node4", vip: "10.77.0.51" },
  EDITED,
];
type Cluster = typeof CANARY;
const BROKEN = "/etc/systemd/system/postgresql@.service.d/broken.conf";

/** Shell: builds a package that is not Mirrorfarm, which the upgrade must leave alone. */
const bystander = (version: number, file: string): string => `mkdir -p /tmp/bystander/DEBIAN
  printf 'Package: bystander\\nVersion: ${version}\\nArchitecture: all\\nMaintainer: test\\nDescription: test\\n' >/tmp/bystander/DEBIAN/control
  chmod 755 /tmp/bystander/DEBIAN; dpkg-deb --build /tmp/bystander ${file}`;

/** The nodes report an earlier template, so it must precede that of their own release. */
const TEMPLATE_VERSION = "0.4.0";

function earlierModule(isEdited: boolean): Promise<Uint8Array> {
  const templates = releasedTemplates(RELEASES[TEMPLATE_VERSION]);
  const files = templates.files(unwrap(templates.find("postgresql")));
  return writeModuleArchive(isEdited ? withText(files, "conf/notes", "edited") : files);
}

describe(`an upgrade of three clusters of ${LAST_VERSION}`, () => {
  const site = useSite(
    { nodes: 6, disks: ["/var/lib/postgresql"], commandMsMax: STEP_MS_MAX },
    (own) => own.bootMachines(),
  );
  const cli = ({ name }: Cluster, line: string) => site.cli(`--cluster ${name} ${line}`);
  const stateOf = async (cluster: Cluster) => {
    const { nodes, modules } = ClusterSnapshot.parse(
      JSON.parse(await site.cli(`api GET /v1/clusters/${cluster.name}`)),
    );
    return {
      releases: nodes.map(({ agentVersion }) => agentVersion),
      modules: modules.map(({ id, health, witness, nodes }) => ({
        id,
        health,
        primary: witness?.primary,
        versions: nodes.map(({ version }) => version?.running),
      })),
    };
  };
  const expected = (release: string, primary: string, version: unknown, health = "Protected") => ({
    releases: [release, release],
    modules: [{ id: "db", health, primary, versions: [version, version] }],
  });
  const pending = async (): Promise<Record<string, string>> => {
    const { clusters } = FleetPage.parse(JSON.parse(await site.cli("api GET /v1/fleet")));
    return Object.fromEntries(
      clusters.map(({ id, pendingUpgrades = [] }) => [
        id,
        pendingUpgrades.map(({ kind }) => kind).join(),
      ]),
    );
  };
  let clients: readonly SqlClient[] = [];

  /** Fails if a client misses a commit. Returns how often each cluster's client was disconnected. */
  async function underLoad(work: () => Promise<unknown>): Promise<number[]> {
    const run = (index: number): Promise<unknown> => {
      const client = clients[index];
      if (client !== undefined) return client.underLoad(() => run(index + 1));
      for (const { record } of clients) record.take();
      return work();
    };
    await run(0);
    const impacts = clients.map(({ record }) => record.take());
    console.log(
      `longest pauses: ${impacts.map(({ pauseMs }) => Math.round(pauseMs)).join(", ")} ms`,
    );
    return impacts.map(({ interruptions }) => interruptions.length);
  }

  /** How often PostgreSQL has been started on a cluster's nodes. */
  const starts = ({ primary, secondary }: Cluster): number =>
    [primary, secondary].flatMap(
      (node) => site.journal(node).match(/systemd\[1\]: Started postgresql@/g) ?? [],
    ).length;

  test("the last release protects a database in each cluster", LONG, async () => {
    await installLastRelease(site, [CANARY.primary, CANARY.secondary]);
    await site.on(
      "control",
      `mkdir -p /srv/repository; ${bystander(2, "/srv/repository/bystander_2_all.deb")}`,
    );
    await serveRepository(site, []);
    await site.onNodes(`${WITHOUT_SOURCES}
      ${bystander(1, "/tmp/bystander.deb")}; dpkg -i /tmp/bystander.deb
      echo 'deb [trusted=yes] http://10.77.0.10:8000 ./' >/etc/apt/sources.list.d/site.list; apt-get -q update
      chown postgres: /var/lib/postgresql
      pg_createcluster ${postgresVersion()} main -o 'listen_addresses=*' -- --no-sync
      echo 'host all all 10.77.0.0/24 trust' >>/etc/postgresql/${postgresVersion()}/main/pg_hba.conf`);
    for (const cluster of CLUSTERS) {
      const { name, primary, secondary, vip } = cluster;
      const nodes = [primary, secondary].map((node) => `${node}=${site.lab.network.address(node)}`);
      if (cluster !== CANARY)
        await site.join(await site.cli(`cluster create ${name} ${nodes.join(" ")}`));
      site.write("control", "/srv/db.safe", await earlierModule(cluster === EDITED));
      await cli(
        cluster,
        `module install /srv/db.safe --set vip=${vip} --set version=${postgresVersion()} --set start_timeout=7m --start --data-from ${primary}`,
      );
      await eventually(() => stateOf(cluster)).toEqual(expected(LAST_VERSION, primary, 1));
    }
    clients = CLUSTERS.map(
      ({ name, vip }) =>
        new SqlClient(
          { name, client: psql(`postgresql://postgres@${vip}/postgres`) },
          site.lab.network.namespacePath("client"),
        ),
    );
  });

  test(
    "after the control plane's upgrade, doctor and the fleet show what is pending",
    LONG,
    async () => {
      await upgradeControlPlane(site);
      await eventually(pending).toEqual({
        prod: "package,package,template",
        north: "package,package,template",
        south: "package,package,edited",
      });
      const doctor = async () => (await site.tryCli("--cluster prod doctor")).stdout;
      await eventually(doctor).toContain(`db has the postgresql template of ${TEMPLATE_VERSION}`);
      for (const cluster of CLUSTERS)
        await cli(cluster, "module wait db --health Protected --timeout 2m");
    },
  );

  test(
    "a canary whose standby cannot start the database stops it, and no client notices",
    LONG,
    async () => {
      await site.on(
        CANARY.secondary,
        `mkdir -p $(dirname ${BROKEN}); printf '[Service]\\nExecStartPre=/bin/false\\n' >${BROKEN}; systemctl daemon-reload`,
      );
      const disconnected = await underLoad(async () => {
        const { code, stdout, stderr } = await site.tryCli("--json upgrade --all --canary prod");
        expect(stdout, stderr).not.toBe("");
        const { text, tasks } = ReceivedJob.parse(JSON.parse(stdout));
        expect([code, text]).toEqual([
          1,
          expect.stringContaining('"Rehearse on node2 (db)" failed'),
        ]);
        expect(tasks.map(({ state }) => state)).toEqual(["failed", "skipped", "skipped"]);
      });
      expect(disconnected).toEqual([0, 0, 0]);
      await eventually(() => stateOf(CANARY)).toEqual(
        expected(manifest.version, CANARY.primary, 1, "Unprotected"),
      );
      for (const cluster of CLUSTERS.slice(1))
        expect(await stateOf(cluster)).toEqual(expected(LAST_VERSION, cluster.primary, 1));
    },
  );

  test(
    "the same command resumes, and each database restarts once and loses no commit",
    LONG,
    async () => {
      await site.on(CANARY.secondary, `rm ${BROKEN}; systemctl daemon-reload`);
      const before = CLUSTERS.map(starts);
      const guide = new Guide(site, "upgrade", { staging: CANARY.name });
      await underLoad(async () => {
        const output = await guide.follow("Upgrade the clusters");
        expect(output).toContain("3 of 3 clusters upgraded. Changes remain pending in 1 of them.");
        expect(output.match(/Rehearse on node\d \(db\): Succeeded/g)).toHaveLength(3);
      });
      expect(CLUSTERS.map(starts)).toEqual(before.map((count) => count + 1));
      for (const cluster of CLUSTERS) {
        const version = cluster === EDITED ? 1 : expect.toSatisfy((number: number) => number > 1);
        expect(await stateOf(cluster)).toEqual(
          expected(manifest.version, cluster.secondary, version),
        );
      }
    },
  );

  test(
    "only the edited module is pending, and no other package or value has changed",
    LONG,
    async () => {
      expect(await pending()).toEqual({ prod: "", north: "", south: "edited" });
      expect(await cli(CANARY, "module show db")).toMatch(/start_timeout .*7m/);
      expect((await site.tryCli("--cluster prod doctor")).stdout).not.toMatch(
        /script security|upgrade of|template:/,
      );
      const facts = await site.onNodes(`dpkg-query --show --showformat '\${Version} ' bystander
      apt-get --simulate upgrade | grep -c '^Inst bystander'
      readlink /proc/[0-9]*/exe | grep ^/opt/mirrorfarm/ | grep -vF "/$(cat /opt/mirrorfarm/releases/current)/" || true`);
      expect(facts).toEqual(site.nodes.map(() => "1 1"));
      for (const cluster of CLUSTERS) await cli(cluster, "replication verify db");
    },
  );

  test("a further run changes nothing", LONG, async () => {
    const guards = () => site.onNodes("systemctl show -P InvocationID mirrorfarm");
    const before = await guards();
    expect(await underLoad(() => site.cli("upgrade --all --canary prod"))).toEqual([0, 0, 0]);
    expect(await guards()).toEqual(before);
  });
});
