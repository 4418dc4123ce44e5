import { afterEach, expect, test, vi } from "vitest";
import { PortCheck } from "./port-check.ts";
import { probeTcp, probeUdp } from "./port-probes.ts";

// The heartbeat port is silent, as behind a firewall.
vi.mock(import("./port-probes.ts"), async (original) => ({
  ...(await original()),
  probeTcp: vi.fn<typeof probeTcp>(async () => "open"),
  probeUdp: vi.fn<typeof probeUdp>(async (_, port) => (port === 2 ? "silent" : "closed")),
}));

afterEach(() => vi.resetAllMocks());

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

function blockedPortsOf(self: string, peer: string): Promise<string[]> {
  const check = new PortCheck(self, { ...SETTINGS, bindAddresses: new Map() });
  const nodes = [self, peer].map((id) => ({ id, addresses: { lan: "127.0.0.1" } }));
  check.configure({ cluster: { nodes, networks: ["lan"] }, modules: [{}] } as never);
  return check.blockedPortsOf(peer);
}

test("a move needs the link port only on the node that accepts the link", async () => {
  vi.mocked(probeTcp).mockResolvedValue("blocked");
  expect(await blockedPortsOf("a", "b")).toEqual(["TCP 1", "TCP 10", "UDP 2"]);
  expect(await blockedPortsOf("b", "a")).toEqual(["TCP 10", "UDP 2"]);
});

test("one unanswered probe does not refuse a move", async () => {
  vi.mocked(probeUdp).mockResolvedValueOnce("silent").mockResolvedValue("closed");
  expect(await blockedPortsOf("a", "b")).toEqual([]);
});
