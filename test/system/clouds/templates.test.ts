/** One command creates each template's cluster, with the .deb's CLI and a self-hosted control plane. */
import { describe, expect, test } from "vitest";
import { longUnless, partUnless } from "#model/testing/length.ts";
import { CLOUD_TEMPLATES } from "../../../command/cloud/applications.ts";
import { BALANCER } from "../../../demo/cloud-emulator/testing/provider/layout.ts";
import { eventually } from "../../site/use-site.ts";
import { LACKING } from "../outside/tools.ts";
import type { Cloud } from "./cloud.ts";
import { useCloud } from "./use-cloud.ts";

const CA = "mirrorfarm-shop/ca.crt";

type Check = (cloud: Cloud, output: string) => Promise<void>;

/** The administrator verifies the server's certificate and name, before and after the failover. */
const sql: Check = async (cloud, output) => {
  const { host, port } = cloud.connectionIn(output);
  const password = "$(cat mirrorfarm-shop/admin-password)";
  const createDatabase = (name: string): Promise<string> =>
    cloud.workstation.type(
      port === "3306"
        ? `mariadb --no-defaults -h${host} -uadmin -p${password} --ssl-ca=${CA} --ssl-verify-server-cert -e 'CREATE DATABASE ${name}' && echo CREATE DATABASE`
        : `psql "host=${host} dbname=app user=admin password=${password} sslmode=verify-full sslrootcert=${CA}" -c 'CREATE DATABASE ${name}'`,
    );
  await eventually(() => createDatabase("earlier")).toContain("CREATE DATABASE");
  await cloud.sqlClient(output).underLoad(() => cloud.site.powerOff("node1"));
  expect(await createDatabase("later")).toContain("CREATE DATABASE");
};

const redis: Check = async (cloud, output) => {
  const { host, port, password } = cloud.connectionIn(output);
  const send = (...commands: string[]): Promise<string> =>
    cloud.site.on(
      "client",
      `exec 3<>/dev/tcp/${host}/${port}; printf '${commands.join("\\n")}\\nQUIT\\n' >&3; timeout 5 cat <&3`,
    );
  await eventually(() => send("GET key")).toContain("NOAUTH");
  expect(await send(`AUTH ${password}`, "SET key kept", "GET key")).toContain("kept");
  await cloud.site.powerOff("node1");
  await eventually(() => send(`AUTH ${password}`, "GET key")).toContain("kept");
  const tls = `openssl s_client -quiet -verify_return_error -CAfile ${CA} -verify_ip ${host} ${host}:6380`;
  await eventually(() =>
    cloud.workstation.type(`printf 'AUTH ${password}\\nGET key\\nQUIT\\n' | ${tls} || true`),
  ).toContain("kept");
};

const web: Check = async (cloud, output) => {
  const { host, port } = cloud.connectionIn(output);
  const servers = (): Promise<string> =>
    cloud.site.on(
      "client",
      `for _ in 1 2 3 4; do curl -fsm 2 ${host}:${port}/name || echo failed; done | sort -u`,
    );
  await cloud.site.onNodes("hostname > /var/www/html/name");
  await eventually(servers).toBe("node1\nnode2");
  await cloud.site.powerOff("node1");
  await eventually(servers).toBe("node2");
};

const CHECKS: Readonly<Record<(typeof CLOUD_TEMPLATES)[number], Check>> = {
  postgresql: sql,
  mariadb: sql,
  redis,
  nginx: web,
  apache: web,
};

const IN_OTHER_JOURNEYS = ["mariadb", "nginx"];

for (const template of CLOUD_TEMPLATES)
  describe.skipIf(LACKING !== "")(
    `template ${template}${LACKING}`,
    longUnless(!IN_OTHER_JOURNEYS.includes(template), partUnless(template === CLOUD_TEMPLATES[0])),
    () => {
      const cloud = useCloud("deb");

      test("serves its clients after the loss of a VM", async () => {
        await cloud.startServer();
        const output = await cloud.workstation.type(
          `mirrorfarm cluster create shop --cloud gcp --region europe-west1 --subnets default --template ${template} --timeout 3m`,
        );
        expect(output).toContain("is Protected");
        expect(output).toMatch(/^checked the zones.*^Estimate: about \d+ USD/ms);
        expect(await cloud.workstation.type("mirrorfarm status")).toContain(`${BALANCER}:`);
        // Below the shortest idle timeout, which is Azure's.
        expect(
          Number(await cloud.site.on("node2", "cat /proc/sys/net/ipv4/tcp_keepalive_time")),
        ).toBeLessThan(240);
        await CHECKS[template](cloud, output);
      });
    },
  );
