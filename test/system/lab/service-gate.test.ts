/** A node that is not serving refuses connections, even if a balancer still sends them. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { waitFor } from "../../lab/command.ts";
import { LabNetwork } from "../../lab/network.ts";
import { Peer } from "../../lab/peer.ts";

const SERVER = { name: "server", address: "10.77.0.31" };
const CLIENT = { name: "client", address: "10.77.0.32" };
const MS_MAX = 20_000;

let network: LabNetwork;
let server: Peer;
let client: Peer;

beforeAll(async () => {
  network = await LabNetwork.create(`mg${(process.pid % 46_656).toString(36)}`);
  for (const host of [SERVER, CLIENT]) await network.addHost(host);
  server = new Peer(network, "server", "gate-peer.ts", ["server"]);
  client = new Peer(network, "client", "gate-peer.ts", ["client", SERVER.address]);
  expect(await server.readLine()).toBe("listens");
}, 60_000);

afterAll(async () => {
  server?.end();
  client?.end();
  await network?.destroy();
});

const rules = () => network.inHost("server", "nft list ruleset");
const waitForGate = (isClosed: boolean) =>
  waitFor("the gate", async () => (await rules()).includes("reject") === isClosed, MS_MAX);

test("connections are reset when a node stops serving, and refused until it serves again", async () => {
  client.send("connect");
  expect(await client.readLine()).toBe("connected");
  server.send("close");
  // The client is idle, so the server must have sent the reset unprompted.
  expect(await client.readLine()).toBe("ECONNRESET");
  await waitForGate(true);
  client.send("connect");
  expect(await client.readLine()).toBe("ECONNREFUSED");
  server.send("open");
  await waitForGate(false);
  client.send("connect");
  expect(await client.readLine()).toBe("connected");
}, 60_000);

test("a modified gate rule is restored, and reloading a saved ruleset resets no connection of a serving node", async () => {
  const eventually = { timeout: MS_MAX };
  server.send("close");
  expect(await client.readLine()).toBe("ECONNRESET");
  await expect.poll(rules, eventually).toContain("syn");
  const saved = await rules();
  await network.inHost("server", "nft insert rule inet mirrorfarm-shop refuse accept");
  await expect.poll(rules, eventually).toBe(saved);

  server.send("open");
  await waitForGate(false);
  client.send("connect");
  expect(await client.readLine()).toBe("connected");
  // The gate does not remove a table with another name, so the client's message is sure to hit the rule.
  await network.inHost("server", `nft '${saved.replace("mirrorfarm-shop", "saved")}'`);
  client.send("send");
  expect(await client.readLine()).toBe("echo");
  await network.inHost("server", `nft 'flush ruleset; ${saved}'`);
  await waitForGate(false);
}, 60_000);

test.each([
  ["only 10.77.0.51 fd00::51", `only ${SERVER.address} fd00::51`],
  [`except ${SERVER.address} fd00::51`, "except 10.77.0.51"],
])(
  "a gate for %s spares the clients of another address, until it is for %s",
  async (other, own) => {
    server.send(other);
    server.send("close");
    await expect.poll(rules, { timeout: MS_MAX }).toContain("syn");
    client.send("send");
    expect(await client.readLine()).toBe("echo");
    await network.inHost("client", `bash -c ': </dev/tcp/${SERVER.address}/8080'`);

    server.send(own);
    expect(await client.readLine()).toBe("ECONNRESET");
    client.send("connect");
    expect(await client.readLine()).toBe("ECONNREFUSED");
    server.send("open");
    await waitForGate(false);
    client.send("connect");
    expect(await client.readLine()).toBe("connected");
  },
  60_000,
);
