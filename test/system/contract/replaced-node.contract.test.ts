/**
 * Tests node revocation and replacement with the real control plane, agent client and peer link.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { TokenAnswer } from "#model/contract/access/enrolment.ts";
import { freePort } from "#model/testing/free-port.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { installMirror } from "../../../functions/testing/install-mirror.ts";
import { serverForFile } from "../../../functions/testing/server-for-file.ts";
import { report } from "../../../functions/testing/test-report.ts";
import { ControlPlaneClient } from "../../../node-agent/cluster/control-plane/client.ts";
import { enrol } from "../../../node-agent/cluster/enrolment/enrol.ts";
import type { NodeIdentity } from "../../../node-agent/cluster/identity/identity-store.ts";
import type { PeerLink } from "../../../node-agent/cluster/peer/link.ts";
import { LinkListener } from "../../../node-agent/cluster/peer/link-listener.ts";
import { startLink } from "../../../node-agent/cluster/peer/tls-link.ts";
import { linuxHostPorts } from "../../../node-agent/modules/mirror/host-ports.ts";
import { folderForFile } from "../../setup/temporary-folder.ts";

interface Machine {
  readonly folder: string;
  readonly identity: NodeIdentity;
  readonly client: ControlPlaneClient;
  readonly link: PeerLink;
  readonly log: string[];
}

const folder = folderForFile("replaced-node-");
let port = 0;
const machines: Machine[] = [];

/** Enrols a new machine as the node, and starts its client and peer link. */
async function start(name: string, nodeId: string, host: string, token: string): Promise<Machine> {
  const stateDirectory = join(folder, name);
  const controlPlaneUrl = server.served.agentUrl;
  const identity = unwrap(await enrol({ stateDirectory, controlPlaneUrl, token, nodeId }));
  const ports = { nowMs: Date.now, bootMs: () => performance.now(), random: Math.random };
  const client = new ControlPlaneClient(identity, ports);
  const run = { instanceId: name, bootId: name, startedBootMs: 1, machineId: name };
  client.identifyAs(
    () => ({ ...run, generation: 1, hears: [] }),
    () => undefined,
  );
  const peerId = nodeId === "node1" ? "node2" : "node1";
  const log: string[] = [];
  const link = await startLink({
    clusterId: "prod",
    peerId,
    identity,
    log: (line) => log.push(line),
    self: { nodeId, instanceId: name, bootId: name, agentVersion: "1" },
    listener: new LinkListener([{ host, port }]),
    peerHosts: [nodeId === "node1" ? "127.0.0.12" : "127.0.0.11"],
    peerPort: port,
  });
  const machine = { folder: stateDirectory, identity, client, link, log };
  machines.push(machine);
  return machine;
}

const waitForLink = (first: Machine, second: Machine) =>
  expect.poll(() => first.link.isUp && second.link.isUp, { timeout: 20_000 }).toBe(true);

const server = await serverForFile();
beforeAll(async () => {
  port = await freePort("tcp", "127.0.0.12");
  await installMirror(server);
});
afterAll(async () => {
  for (const { client, link } of machines) {
    client.close();
    await link.close();
  }
});

test("a replaced machine is rejected everywhere, and its successor starts as outdated", async () => {
  const old = await start("old", "node2", "127.0.0.12", await server.token("node2"));
  const peer = await start("peer", "node1", "127.0.0.11", await server.token("node1"));
  await waitForLink(old, peer);
  unwrap(await old.client.report(report("PRIM")));
  const before = unwrap(await peer.client.configuration(0, 0));
  // A node's first machine has no predecessor, so no copy is marked as outdated.
  expect(existsSync(join(old.folder, "modules"))).toBe(false);

  const path = "/v1/clusters/prod/nodes/node2/replacement";
  const addresses = { default: "127.0.0.13" };
  expect((await server.admin("POST", path, { addresses })).json).toMatchObject({ code: "refused" });
  const waiting = peer.client.configuration(before.version, 20_000);
  const created = await server.admin("POST", path, { addresses, confirm: "node2" });

  expect(await old.client.report(report("PRIM"))).toMatchObject({ error: { kind: "notAllowed" } });
  const follow = ({ revokedKeys = [], cluster }: Awaited<ReturnType<typeof next>>) => {
    const hosts = Object.values(cluster.nodes.find(({ id }) => id === "node2")?.addresses ?? {});
    peer.link.follow({ hosts, revokedKeys });
  };
  const next = async () => unwrap(await peer.client.configuration(before.version, 0));
  expect(unwrap(await waiting).revokedKeys).toHaveLength(1);
  follow(await next());
  await expect.poll(() => old.link.isUp, { timeout: 20_000 }).toBe(false);

  const { token } = TokenAnswer.parse(created.json);
  const fresh = await start("new", "node2", "127.0.0.13", token);
  await waitForLink(fresh, peer);
  unwrap(await fresh.client.report(report("WAIT")));
  const store = linuxHostPorts.openStore(
    join(fresh.folder, "modules/shop/quorum.json"),
    "shop",
    "node2",
  );
  expect(store.read().durable).toMatchObject({ epoch: 0, outdated: true, isStartWanted: true });
  expect(old.link.isUp).toBe(false);
});

test("a revoked machine cannot rejoin with an old token or its old key", async () => {
  const token = await server.token("node1");
  const peer = machines.find(({ identity }) => identity.nodeId === "node1");
  const path = "/v1/clusters/prod/nodes/node1/revocation";
  expect((await server.admin("POST", path, { confirm: "node1" })).status).toBe(200);
  expect(await peer?.client.report(report("SECOND"))).toMatchObject({ ok: false });
  const rejoin = (joinToken: string) =>
    enrol({
      stateDirectory: join(folder, "peer"),
      controlPlaneUrl: server.served.agentUrl,
      token: joinToken,
      nodeId: "node1",
    });
  expect(await rejoin(token)).toMatchObject({ error: { kind: "badToken" } });
  const again = await rejoin(await server.token("node1"));
  expect(again.ok ? "" : again.error.message).toContain("this key was revoked");
  expect((await server.admin("POST", path, { confirm: "node1" })).status).toBe(404);
});
