import { expect, test, vi } from "vitest";
import { PortCheck } from "./port-check.ts";

// The heartbeat port is silent, as that of a 0.4.0 agent or one behind a firewall.
vi.mock(import("./port-probes.ts"), async (original) => ({
  ...(await original()),
  probeTcp: async () => "open" as const,
  probeUdp: async (_, port) => (port === 2 ? "silent" : "closed"),
}));

const SETTINGS = { linkPort: 1, heartbeatPort: 2, farmPort: 3, replicationPort: 10 };

test.each([
  ["in a cluster of two", ["a", "b"]],
  ["beside a node that shares no mirror", ["a", "b", "c"]],
])("the check fails unless the peer answers the heartbeats, %s", async (_, ids) => {
  const check = new PortCheck("a", { ...SETTINGS, bindAddresses: new Map() });
  const nodes = ids.map((id, index) => ({ id, addresses: { lan: `127.0.0.${index + 1}` } }));
  check.configure({
    cluster: { nodes, networks: ["lan"] },
    modules: [{ mode: "mirror", nodes: ["a", "b"] }],
  } as never);
  const failures = async (...links: object[]) =>
    (await check.run(links as never)).filter(({ outcome }) => outcome === "failed");

  const missing = [{ text: "no heartbeats to and from b (127.0.0.2): UDP 2" }];
  const link = { peer: "b", network: "lan", up: true, roundTripMs: 1, lastHeardMs: 0 };
  expect(await failures()).toMatchObject(missing);
  expect(await failures({ ...link, lossRatio: 0.04 })).toEqual([]);
  expect(await failures({ ...link, lossRatio: 1 })).toMatchObject(missing);
});
