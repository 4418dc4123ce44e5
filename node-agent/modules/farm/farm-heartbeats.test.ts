import { createHash, createPublicKey } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import type { ClusterSettings } from "#model/contract/cluster/configuration.ts";
import { probeUdp } from "../../cluster/checks/port-probes.ts";
import { TestAuthority } from "../../cluster/identity/testing/test-authority.ts";
import { KnownKeys } from "../../cluster/peer/known-keys.ts";
import { FarmHeartbeats } from "./farm-heartbeats.ts";

const clusterWith = (node2: string): ClusterSettings => ({
  id: "lab",
  networks: ["default"],
  nodes: [
    { id: "node1", addresses: { default: "127.0.0.31" } },
    { id: "node2", addresses: { default: node2 } },
  ],
  timers: "default",
  addressDriver: "arp",
});

async function startPair(nowMs = Date.now, nowBootMs = () => performance.now()) {
  const keyHashes: string[] = [];
  const authority = await TestAuthority.create();
  const reserved = createSocket("udp4").bind(0, "127.0.0.1");
  await once(reserved, "listening");
  onTestFinished(() => void reserved.close());
  const start = async (nodeId: string): Promise<FarmHeartbeats> => {
    const credentials = await authority.issueNode("lab", nodeId);
    const key = createPublicKey(credentials.keyPem).export({ type: "spki", format: "der" });
    keyHashes.push(createHash("sha256").update(key).digest("hex"));
    const heartbeats = new FarmHeartbeats({
      identity: () => ({ ...credentials, clusterId: "lab", nodeId }),
      instanceId: `${nodeId}-1`,
      port: reserved.address().port,
      bindAddresses: new Map(),
      nowBootMs,
      knownKeys: new KnownKeys(nowMs),
      log: () => undefined,
    });
    onTestFinished(() => heartbeats.close());
    heartbeats.configure({ cluster: clusterWith("127.0.0.32") });
    heartbeats.publish("web", true);
    return heartbeats;
  };
  const [one, two] = [await start("node1"), await start("node2")];
  return { one, two, keyHashes, port: reserved.address().port };
}

test("a replaced machine learns of its revocation from a node that no longer has its address", async () => {
  const { one, two, keyHashes } = await startPair();
  one.configure({ cluster: clusterWith("127.0.0.33"), revokedKeys: keyHashes.slice(1) });
  await expect.poll(() => two.isRevoked, { timeout: 10_000 }).toBe(true);
  expect(one.isRevoked).toBe(false);
});

test("the listener answers the probe of node check", async () => {
  const { port } = await startPair();
  expect(await probeUdp({ localAddress: "127.0.0.32", host: "127.0.0.31" }, port)).toBe("open");
});

test("a farm node receives heartbeats on its changed address", async () => {
  const { one, two } = await startPair();
  const state = () => two.stateOf("node1", "web");
  await expect.poll(state, { timeout: 10_000 }).toBe("accepting");
  for (const node of [one, two]) node.configure({ cluster: clusterWith("127.0.0.33") });
  two.rebind();
  one.publish("web", false);
  await expect.poll(state, { timeout: 10_000 }).toBe("draining");
});

test("farm heartbeats are still accepted after the certificates have expired", async () => {
  let elapsedMs = 0;
  const { one, two } = await startPair(() => Date.now() + elapsedMs);
  const state = () => two.stateOf("node1", "web");
  await expect.poll(state, { timeout: 10_000 }).toBe("accepting");
  elapsedMs = 365 * 86_400_000;
  two.configure({ cluster: clusterWith("127.0.0.32") });
  one.publish("web", false);
  await expect.poll(state, { timeout: 10_000 }).toBe("draining");
});

test("a reloading node keeps its connections for the profile's giveUpAfter", async () => {
  let skippedMs = 0;
  const { one, two } = await startPair(Date.now, () => performance.now() + skippedMs);
  await expect.poll(() => one.stateOf("node2", "web"), { timeout: 10_000 }).toBe("accepting");
  await two.announceReload();
  two.close();
  const stateAfter = (elapsedMs: number): string => {
    // The timeout runs only while this node sends its own heartbeats.
    for (; skippedMs < elapsedMs; skippedMs += 500) one.publish("other", skippedMs % 1_000 === 0);
    return one.stateOf("node2", "web");
  };
  expect([stateAfter(28_000), stateAfter(40_000)]).toEqual(["draining", "unreachable"]);
});
