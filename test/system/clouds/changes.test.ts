/** Runs the commands of the guide to changing a cluster, while a client commits. */
// @module-tag part
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { longUnless } from "#model/testing/length.ts";
import { BALANCER, PUBLIC_BALANCER } from "../../../demo/cloud-emulator/testing/provider/layout.ts";
import { readIfThere } from "../../lab/read-if-there.ts";
import type { SqlClient } from "../../site/sql-client.ts";
import { eventually } from "../../site/use-site.ts";
import type { Cloud } from "./cloud.ts";
import { CAN_GROW_EXT4, GROWN_BYTES_FILE } from "./first-boot.ts";
import { Guide } from "./guide.ts";
import { useCloud } from "./use-cloud.ts";

const ACCESS_LOG = "/var/log/nginx/access.log";
/** The delay of the alert, and one pass. Only one cloud waits for it. */
const UNKNOWN_ALERT_MS = 70_000;
const NEVER_STARTED =
  '<safe><service mode="farm"><farm><lan name="default"/></farm></service></safe>';
const CLOUDS = [
  {
    name: "gcp",
    region: "europe-west1",
    SIZE: "e2-medium",
    IMAGE: "projects/ubuntu-os-cloud/global/images/ubuntu-2404-noble-amd64-v20260101",
    retained: [],
  },
  {
    name: "aws",
    region: "eu-west-1",
    SIZE: "t3.medium",
    IMAGE: "ami-0123456789abcdef0",
    retained: ["CDKToolkit"],
  },
  {
    name: "azure",
    region: "westeurope",
    SIZE: "Standard_D2s_v5",
    IMAGE: "Canonical:ubuntu-24_04-lts:server:24.04.202601010",
    retained: [],
  },
] as const;

async function create(cloud: Cloud, line: string): Promise<string> {
  await cloud.startServer();
  return cloud.workstation.type(`mirrorfarm cluster create ${line}`);
}

for (const { name, region, retained, ...values } of CLOUDS)
  describe(`a mirror on ${name}`, longUnless(name === "aws"), () => {
    const cloud = useCloud(name === "aws" ? "npm" : "deb");
    const { site } = cloud;
    const guide = new Guide("cloud-projects", cloud);
    const type = (commands: string): Promise<string> => cloud.workstation.type(commands);
    const boots = (): number[] => site.nodes.map((node) => node.boots);
    const mainFile = `mirrorfarm-shop/${name === "aws" ? "app.cjs" : "main.tf"}`;
    const edit = name === "aws" ? "// my edit" : "# my edit";
    let sql: SqlClient;
    let password: string;

    /** Returns how often a client on its own connection lost it. */
    async function interruptionsDuring(work: () => Promise<unknown>): Promise<number> {
      const stop = new AbortController();
      const running = sql.run(stop.signal);
      const operate = async (): Promise<void> => {
        await sql.waitForCommits(10);
        sql.record.take();
        await work();
        await sql.waitForCommits(10);
      };
      await Promise.all([running, operate().finally(() => stop.abort())]);
      const { interruptions, pauseMs } = sql.record.take();
      console.log(
        `${name}: interruptions ${interruptions.length}, pause ${Math.round(pauseMs)} ms`,
      );
      return interruptions.length;
    }

    test("growing the disks restarts nothing and interrupts no client", async () => {
      const line = `shop --cloud ${name} --region ${region} --template postgresql`;
      const output = await create(cloud, line);
      sql = cloud.sqlClient(output);
      password = cloud.connectionIn(output).password;
      await eventually(() => sql.createTable()).toBe(true);
      await type(`echo '${edit}' >> ${mainFile}`);
      const before = boots();
      expect(await interruptionsDuring(() => guide.follow("Grow the disks"))).toBe(0);
      const measure = CAN_GROW_EXT4
        ? "df -B1 --output=size /data | tail -1"
        : `cat ${GROWN_BYTES_FILE}`;
      for (const bytes of await site.onNodes(measure))
        expect(Number(bytes)).toBeGreaterThan(38 * 2 ** 30);
      expect(boots()).toEqual(before);
    });

    test("an unknown size and the project of an earlier cluster are refused", async () => {
      const output =
        await type(`mirrorfarm cluster update shop --vm-size ${values.SIZE}absent --yes 2>&1 || true
      cp -a mirrorfarm-shop earlier; sed -i 's/"projectId": "/&0/' earlier/mirrorfarm.json
      mirrorfarm cluster destroy shop -y --confirm shop --delete-data --directory earlier 2>&1 || true
      rm -r earlier`);
      expect(output).toContain("nothing was changed; to continue anyway");
      expect(output).toContain("earlier is the project of another cluster named shop");
    });

    test("a new VM size costs one switchover, also if the command is killed and repeated", async () => {
      const before = boots();
      const count = await interruptionsDuring(async () => {
        await type(`setsid mirrorfarm cluster update shop --vm-size ${values.SIZE} --yes >log 2>&1 &
        await() { until grep -q "$1" log; do kill -0 $! || { cat log; exit 1; }; sleep 0.2; done; }
        await 'Stop on node2'
        mirrorfarm cluster update shop --disk-size 70 >second 2>&1 || true
        grep -q 'another command is using' second || { cat second; exit 1; }
        await 'Start on node2'
        kill -KILL -- -$!; wait $! || true`);
        await guide.follow("Change the VM size", values);
      });
      expect([count, boots()]).toEqual([1, before.map((number) => number + 1)]);
    });

    test("a restored project replaces both VMs, each with a delta resync", async () => {
      await type("rm -r mirrorfarm-shop");
      await guide.follow("Restore a lost project");
      expect(cloud.workstation.read(mainFile)).toContain(edit);
      const machineIds = (): Promise<string[]> => site.onNodes("cat /etc/machine-id");
      const before = await machineIds();
      const resyncs = async (): Promise<string[]> =>
        (await type("mirrorfarm events --limit 500")).split("\n").filter((l) => /resync/.test(l));
      const earlier = await resyncs();
      expect(await interruptionsDuring(() => guide.follow("Change the image", values))).toBe(1);
      expect((await machineIds()).filter((id) => before.includes(id))).toEqual([]);
      const added = (await resyncs()).filter((line) => !earlier.includes(line)).join("\n");
      console.log(added);
      expect(added.match(/\(delta resync/g)?.length).toBeGreaterThanOrEqual(2);
      expect(added).not.toContain("full resync");
    });

    test("a stopped cluster starts again with all commits", async () => {
      cloud.workstation.write("idle/conf/userconfig.xml", NEVER_STARTED);
      await type(
        "mirrorfarm module install ./idle && mirrorfarm module wait idle --health Stopped",
      );
      const count = await interruptionsDuring(async () => {
        await guide.follow("Stop a cluster");
        expect(site.nodes.map(({ initPid }) => initPid)).toEqual([null, null]);
        if (name === "gcp") {
          await eventually(() => type("mirrorfarm status")).toMatch(/^idle +Unknown/m);
          await sleep(UNKNOWN_ALERT_MS);
          expect(await type("mirrorfarm alert ls")).not.toMatch(/unknown/i);
        }
        expect(await guide.follow("Start a cluster")).toContain("db is Protected");
      });
      expect(count).toBe(1);
      expect(await type("mirrorfarm status")).toMatch(/^idle +Stopped/m);
      await type("mirrorfarm module uninstall idle --yes --confirm idle");
    });

    test("a smaller disk is refused, and other changes interrupt no client", async () => {
      const settings = cloud.workstation.read("mirrorfarm-shop/settings.json");
      const refusal = await type('mirrorfarm cluster update shop --disk-size 39 || echo "exit $?"');
      expect(refusal).toMatch(/would shrink the data disk.*exit 4/s);
      expect(cloud.workstation.read("mirrorfarm-shop/settings.json")).toBe(settings);
      // The bucket is not emulated, so another backend stands in for it.
      const backend = 'terraform {\n  backend "local" { path = "../state" }\n}\n';
      if (name !== "aws") cloud.workstation.write("mirrorfarm-shop/backend.tf", backend);
      const before = boots();
      const count = await interruptionsDuring(async () => {
        await guide.follow(
          name === "aws" ? "Apply your own edits" : "Keep the Terraform state in a bucket",
        );
        await guide.follow("Admit other clients");
      });
      expect([count, boots()]).toEqual([0, before]);
    });

    test("a public client that is added later verifies the certificate", async () => {
      let output = "";
      const count = await interruptionsDuring(async () => {
        output = await type("mirrorfarm cluster update shop --clients 203.0.113.7/32");
      });
      const login = `user=app password=${password} sslmode=verify-full sslrootcert=mirrorfarm-shop/ca.crt`;
      expect(output).toContain(`Endpoint: ${PUBLIC_BALANCER}:5432`);
      // Until its probes find the restarted primary, an AWS balancer also sends clients to the secondary.
      for (const host of [PUBLIC_BALANCER, BALANCER]) {
        const query = `psql "host=${host} ${login}" -Atc "SELECT 'verified'" | cat`;
        await eventually(() => type(query)).toBe("verified\n");
      }
      // The emulated AWS balancers have addresses, which the certificate's wildcard does not cover.
      expect(count).toBe(name === "azure" ? 0 : 1);
    });

    test("destroy keeps the data disks until it is told to delete them", async () => {
      const output = await guide.follow("Delete a cluster");
      expect(output.split("Still billed:")[1]?.match(/data disk/g)).toHaveLength(2);
      const disks = ["shop-node1-data", "shop-node2-data"];
      expect(await cloud.workstation.resources(name)).toEqual(expect.arrayContaining(disks));
      await type("mirrorfarm cluster create shop other=10.9.9.9");
      const listed = (await guide.follow("Delete the data")).match(/root disk/g) ?? [];
      const left = await cloud.workstation.resources(name);
      const oldRootDisks = left.filter((resource) =>
        resource.startsWith("mirrorfarm-cluster-shop/"),
      );
      expect(left.filter((resource) => !oldRootDisks.includes(resource))).toEqual(retained);
      expect(listed).toHaveLength(oldRootDisks.length);
      // A new cluster of the same name is not touched.
      expect(await type("mirrorfarm cluster show shop")).toContain("10.9.9.9");
    });
  });

for (const { name, region } of CLOUDS)
  describe(`a farm on ${name}`, longUnless(name === "gcp"), () => {
    const cloud = useCloud(name === "aws" ? "npm" : "deb", 3);

    test("a new node serves, and a removed one loses no request", async () => {
      const line = `web --cloud ${name} --region ${region} --template nginx`;
      const { host } = cloud.connectionIn(await create(cloud, line));
      const request = async (): Promise<string> =>
        (await cloud.site.tryOn("client", `sleep 0.2; curl -sSfm 10 ${host} 2>&1 >/dev/null`))
          .stdout;
      // An AWS balancer without a healthy target also sends clients to a VM that is still booting.
      await eventually(() => cloud.healthyNodes()).toEqual(["node1", "node2"]);
      expect(await request()).toBe("");
      let isRunning = true;
      const guide = new Guide("cloud-projects", cloud);
      const resize = async (): Promise<void> => {
        await guide.follow("Resize a farm");
        await eventually(() => cloud.healthyNodes()).toContain("node3");
        await eventually(() => readIfThere(cloud.site.machine("node3").path(ACCESS_LOG))).toMatch(
          /"GET \/ HTTP.* 200 .*curl/,
        );
        await guide.follow("Remove a farm's nodes");
      };
      const resizing = resize().finally(() => {
        isRunning = false;
      });
      const errors: string[] = [];
      const client = async (): Promise<void> => {
        while (isRunning) errors.push(await request());
      };
      await Promise.all([resizing, client()]);
      expect(errors.join("")).toBe("");
      expect(await cloud.workstation.type("mirrorfarm cluster show web")).not.toContain("node3");
      expect(await cloud.workstation.resources(name)).not.toContainEqual(
        expect.stringContaining("node3"),
      );
    });
  });
