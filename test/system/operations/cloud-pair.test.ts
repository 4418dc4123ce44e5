/** A mirror on two existing cloud VMs, whose metadata services are emulated. */
// @module-tag extra
import { connect, createServer } from "node:net";
import { afterAll, expect, test } from "vitest";
import { AwsMetadata } from "../../../demo/cloud-emulator/testing/metadata/aws-metadata.ts";
import { MetadataServer } from "../../../demo/cloud-emulator/testing/metadata/metadata-server.ts";
import { inNetwork } from "../../../node-agent/platform/linux/network-namespace.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const METADATA_PORT = 8169;
const ELASTIC_IP = "203.0.113.7";
const PUBLIC_CLIENT = "198.51.100.20";
const TEST_MS_MAX = 400_000;

const vms = { node1: new AwsMetadata(), node2: new AwsMetadata() };
const servers = new AsyncDisposableStack();
afterAll(() => servers.disposeAsync());

/** Relays a port of the node's network namespace to the emulator. */
async function serveMetadata(node: string, vm: AwsMetadata): Promise<void> {
  const emulator = servers.adopt(await MetadataServer.start(vm), (server) => server.stop());
  const relay = createServer((agent) => {
    const upstream = connect(Number(new URL(emulator.url).port), "127.0.0.1");
    agent.on("error", () => upstream.destroy()).pipe(upstream);
    upstream.on("error", () => agent.destroy()).pipe(agent);
  });
  inNetwork(site.lab.network.namespacePath(node), () => relay.listen(METADATA_PORT));
  servers.defer(() => void relay.close());
  const option = `--platform aws=http://127.0.0.1:${METADATA_PORT}`;
  await site.on(node, `sed -i 's|--platform none|${option}|' /etc/mirrorfarm/agent.conf`);
}

const site = useSite({}, async () => {
  vms.node1.setRole("shop");
  vms.node1.setSecurityGroups(["sg-0a", "sg-0b"]);
  vms.node1.setPublicAddress(ELASTIC_IP);
  vms.node2.items.set("instance-id", "i-2");
  vms.node2.setSecurityGroups(["sg-0a"]);
  vms.node2.setPublicAddress("203.0.113.8");
  await site.bootMachines();
  for (const [node, vm] of Object.entries(vms)) await serveMetadata(node, vm);
  await site.installCluster();
});

const doctor = () => site.tryCli("doctor shop --quiet");

test(
  "doctor fails on different roles and groups, and a public address that stays rules out Protected",
  async () => {
    await site.protect("shop", {
      service: 'ports="8080"',
      scripts: {
        start_prim: "systemd-run --collect -u shop python3 -m http.server -d /srv/shop 8080",
        stop_prim: "systemctl stop shop || true",
      },
    });
    await site.on("client", `ip address add ${PUBLIC_CLIENT}/32 dev eth0`);
    await site.on("node1", `ip route add ${PUBLIC_CLIENT} dev eth0`);
    const url = `http://${site.lab.network.address("node1")}:8080/`;
    // The observation begins within two seconds of the start, and this client connects only once.
    await eventually(() => site.on("node1", "nft list tables")).toContain("public");
    await site.on("client", `curl -fsS --noproxy '*' --interface ${PUBLIC_CLIENT} ${url}`);
    const cause = `port 8080 at ${ELASTIC_IP}`;
    const status = async (): Promise<string> => {
      const { health, why } = await site.module("shop").view();
      return `${health}: ${why}`;
    };
    const unprotected = new RegExp(`^Unprotected: .*is in sync.*${cause}`);
    await eventually(status).toMatch(unprotected);

    const { code, stdout } = await doctor();
    expect(code).toBe(20);
    expect(stdout).toContain(cause);
    expect(stdout).toContain("mirrorfarm address update shop");
    expect(stdout).toContain("node1 has shop; node2 has none");
    expect(stdout).toContain("only node1 has sg-0b");

    await site.cli("module switch shop");
    const privateUrl = `http://${site.lab.network.address("node2")}:8080/`;
    await site.on("client", `curl -fsS --noproxy '*' --retry 9 --retry-connrefused ${privateUrl}`);
    await site.on("node1", "systemctl restart mirrorfarm");
    await site.cli("module start shop");
    await site.cli("module wait shop --node node1 --state SECOND");
    await eventually(status).toMatch(unprotected);

    vms.node1.setPublicAddress(null);
    vms.node2.setRole("shop");
    vms.node2.setSecurityGroups(["sg-0b", "sg-0a"]);
    await eventually(status).toMatch(/^Protected/);
    await eventually(doctor).toMatchObject({ code: 0 });
    expect(await site.on("node1", "nft list tables")).not.toContain("public");
  },
  TEST_MS_MAX,
);
