import { expect, test, vi } from "vitest";
import { PortCheck } from "./port-check.ts";

// No firewall is involved: a running agent does not answer a probe of its heartbeat port.
vi.mock(import("./port-probes.ts"), async (original) => ({
  ...(await original()),
  probeTcp: async () => "open" as const,
  probeUdp: async (_, port) => (port === 2 ? "silent" : "closed"),
}));

const SETTINGS = { linkPort: 1, heartbeatPort: 2, farmPort: 3, replicationPort: 10 };

test.each([
  ["in a cluster of two", ["a", "b"]],
  ["beside a node that shares no mirror", ["a", "b", "c"]],
])("the check fails until the heartbeat thread has reported on the peer, %s", async (_, ids) => {
  const check = new PortCheck("a", { ...SETTINGS, bindAddresses: new Map() });
  const nodes = ids.map((id, index) => ({ id, addresses: { lan: `127.0.0.${index + 1}` } }));
  check.configure({
    cluster: { nodes, networks: ["lan"] },
    modules: [{ mode: "mirror", nodes: ["a", "b"] }],
  } as never);
  const failures = async (...links: object[]) =>
    (await check.run(links as never)).filter(({ outcome }) => outcome === "failed");

  expect(await failures()).toMatchObject([
    { text: "no heartbeats to and from b (127.0.0.2): UDP 2" },
  ]);
  expect(await failures({ peer: "b", network: "lan", up: true, roundTripMs: 1 })).toEqual([]);
});
