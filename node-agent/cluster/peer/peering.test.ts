import { beforeEach, expect, test } from "vitest";
import type { ClusterSettings } from "#model/contract/cluster/configuration.ts";
import type { SessionKeys } from "../../storage/engine-port.ts";
import type { Heartbeats, HeartbeatView } from "./heartbeats.ts";
import type { LinkMessage, PeerLink, SessionUpListener } from "./link.ts";
import { Peering } from "./peering.ts";

const NEVER = { lastHeardBootMs: null, roundTripMs: null, lossRatio: 1 };
const VIEW: HeartbeatView = {
  atBootMs: 1,
  lastHeardBootMs: null,
  lastAnsweredBootMs: null,
  peerInstanceId: null,
  peerBootId: null,
  grants: {},
  networks: [
    { name: "a", lastHeardBootMs: 9_500, roundTripMs: 0.4, lossRatio: 0 },
    { name: "b", ...NEVER },
  ],
  dropped: { malformed: 0, unknownSession: 0, unauthentic: 0, replayed: 0 },
  hungModules: [],
  hasHungMainThread: false,
  lastListedBootMs: {},
};
const KEYS: SessionKeys = {
  sessionId: Buffer.alloc(16, 1),
  heartbeatKey: Buffer.alloc(32, 2),
  replicationKey: Buffer.alloc(32, 3),
  peerId: "node2",
};

let calls: string[];
let sent: unknown[];
let sessionUp: SessionUpListener;
let message: (message: LinkMessage) => void;
let view: (view: HeartbeatView) => void;
let replacements: readonly SessionKeys[];
let peering: Peering;
beforeEach(() => {
  [calls, sent, replacements] = [[], [], []];
  const link: PeerLink = {
    isUp: true,
    send: (topic, body) => sent.push([topic, body]) > 0,
    onMessage: (listener) => {
      message = listener;
    },
    onSessionUp: (listener) => {
      sessionUp = listener;
    },
    onSessionDown: () => undefined,
    onDuplicatePeer: () => undefined,
    replaceIdentity: () => undefined,
    follow: ({ hosts }) => {
      calls.push(`link to ${hosts}`);
      return replacements;
    },
    close: async () => undefined,
  };
  const heartbeats: Heartbeats = {
    setModule: () => undefined,
    removeModule: () => undefined,
    publish: () => undefined,
    requestLease: () => undefined,
    setLeaseTerms: async () => ({ lastPromiseEndsBootMs: null, longestPromiseMs: 0 }),
    addSession: () => calls.push("heartbeats have keys"),
    movePeer: (to) => calls.push(`heartbeats to ${Object.values(to)}`),
    guard: () => undefined,
    onPeerState: () => undefined,
    onView: (listener) => {
      view = listener;
    },
    close: async () => undefined,
  };
  peering = new Peering({
    peerId: "node2",
    peerAddresses: { a: "127.0.0.2", b: "127.0.0.3" },
    link,
    heartbeats,
    detectAfterMs: 600,
    nowBootMs: () => 10_000,
  });
});

const join = (moduleId: string) =>
  peering.join(moduleId, {
    onView: () => calls.push(`${moduleId} view`),
    onPeerState: () => calls.push(`${moduleId} state`),
    onSession: () => calls.push(`${moduleId} keys`),
    onPeerListens: (at) =>
      calls.push(`${moduleId} ${at.map(({ host, port }) => `${host}:${port}`)}`),
  });
const linkUp = (certificate = "") =>
  sessionUp(
    KEYS,
    { nodeId: "node2", instanceId: "i", bootId: "b", agentVersion: "1" },
    certificate,
  );
const clusterWith = (addresses: Readonly<Record<string, string>>): ClusterSettings => ({
  id: "lab",
  networks: ["a", "b"],
  timers: "default",
  addressDriver: "arp",
  nodes: [{ id: "node2", addresses }],
});

test("a module that joins late receives the earlier keys, view and port", () => {
  linkUp();
  message({ topic: "replication", body: { ports: { shop: 7410 } } });
  view(VIEW);
  join("shop");
  expect(calls).toEqual([
    "heartbeats have keys",
    "shop keys",
    "shop view",
    "shop 127.0.0.2:7410,127.0.0.3:7410",
  ]);
});

test("ports are announced at once, and again whenever the link comes up", () => {
  peering.listens("shop", 7410);
  peering.listens("files", 7411);
  linkUp();
  const both = ["replication", { ports: { shop: 7410, files: 7411 } }];
  expect(sent).toEqual([["replication", { ports: { shop: 7410 } }], both, both]);
  peering.leave("files");
  linkUp();
  expect(sent.at(-1)).toEqual(["replication", { ports: { shop: 7410 } }]);
});

test("invalid ports and malformed announcements are ignored", () => {
  join("shop");
  for (const port of [0, 65_536, "7410", 1.5, null]) {
    message({ topic: "replication", body: { ports: { shop: port } } });
  }
  for (const body of [null, "x", {}, { ports: null }]) message({ topic: "replication", body });
  message({ topic: "something else", body: { ports: { shop: 7410 } } });
  expect(calls).toEqual([]);
});

test("a module that has left receives no events", () => {
  join("shop");
  peering.leave("shop");
  view(VIEW);
  linkUp();
  expect(calls).toEqual(["heartbeats have keys"]);
});

test("a network is up while its last heartbeat is recent", () => {
  view(VIEW);
  expect(peering.links()).toMatchObject([
    { network: "a", up: true, lastHeardMs: 500 },
    { network: "b", up: false, lastHeardMs: null },
  ]);
});

test("a peer's new address reaches the link, the heartbeats and replication", () => {
  join("shop");
  message({ topic: "replication", body: { ports: { shop: 7410 } } });
  calls = [];
  peering.follow({ cluster: clusterWith({ a: "127.0.0.2", b: "127.0.0.3" }) });
  expect(calls).toEqual(["link to 127.0.0.2,127.0.0.3"]);
  calls = [];
  peering.follow({ cluster: clusterWith({ a: "127.0.0.4" }) });
  expect(calls).toEqual([
    "link to 127.0.0.4,127.0.0.3",
    "heartbeats to 127.0.0.4,127.0.0.3",
    "shop 127.0.0.4:7410,127.0.0.3:7410",
  ]);
});

test("session keys from a revoked key are replaced for heartbeats and modules", () => {
  join("shop");
  replacements = [KEYS, KEYS];
  peering.follow({ cluster: clusterWith({ a: "127.0.0.2" }), revokedKeys: ["0".repeat(64)] });
  const each = ["heartbeats have keys", "shop keys"];
  expect(calls).toEqual(["link to 127.0.0.2,127.0.0.3", ...each, ...each]);
});
