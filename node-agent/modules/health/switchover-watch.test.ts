import { expect, test } from "vitest";
import type { ClientTraffic, ServiceSockets } from "#model/health/client-evidence.ts";
import { ALL_ADDRESSES } from "#model/module/port-scope.ts";
import type { PublishedProbe } from "#model/quorum/peer-state.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { type ApplicationRecord, NEW_APPLICATION_RECORD } from "../lifecycle/application-store.ts";
import { moduleConfig } from "../lifecycle/testing/test-config.ts";
import { ClientWatch } from "./client-watch.ts";
import { JobNotice } from "./job-notice.ts";
import { NodeProbe } from "./node-probe.ts";
import { SwitchoverWatch } from "./switchover-watch.ts";

type Agent = {
  readonly watch: SwitchoverWatch;
  readonly probe: NodeProbe;
  readonly clients: ClientWatch;
};
type Sample = ClientTraffic & ServiceSockets;
const NO_CLIENT: Sample = {
  newClients: 0,
  exchanges: 0,
  unanswered: ["prober"],
  listener: "accepting",
  connected: [],
};
const NODES = ["node1", "node2"];
const peerOf = (nodeId: string): string => (nodeId === "node1" ? "node2" : "node1");

/** Two agents' probes and watches. A blocked node admits no new connection on any port. */
class Pair {
  primary = "node1";
  epoch = 1;
  blocked: readonly string[] = [];
  error = "ETIMEDOUT";
  clients: Result<Sample, string> = ok(NO_CLIENT);
  /** The seconds at which clients began and ceased to overrule the probe, by the event log. */
  readonly overruled: number[] = [];
  abortsWith: string | null = null;
  isFirewallShared = false;
  isMachine = false;
  attempts = 0;
  nowMs = 0;
  addressDriver = "arp";
  readonly job = new JobNotice();
  readonly #records = new Map<string, ApplicationRecord>();
  readonly #published = new Map<string, PublishedProbe>();
  readonly #agents = new Map<string, Agent>();

  reload(): void {
    for (const nodeId of NODES) this.#agents.set(nodeId, this.#agent(nodeId));
  }

  switchOver(): void {
    this.primary = peerOf(this.primary);
    this.epoch += 1;
    for (const { probe, watch } of this.#agents.values()) {
      probe.reset();
      watch.onModuleChanged();
    }
  }

  get isProbeOverruled(): boolean | undefined {
    return this.#agents.get(this.primary)?.clients.hasClients;
  }

  /** Returns the primary and its decision. */
  async run(seconds: number): Promise<string> {
    const address = { address: "vip", nodeAddress: "node", isClientAddress: true };
    for (const endMs = this.nowMs + seconds * 1_000; this.nowMs < endMs; this.nowMs += 1_000) {
      for (const [nodeId, { probe, watch, clients }] of this.#agents) {
        if (nodeId !== this.primary) await probe.run(address, [80], watch);
        const failsFromOutside = this.blocked.includes(nodeId);
        await clients.poll({
          isServing: nodeId === this.primary,
          failsFromOutside,
          failsLocally: false,
        });
        watch.poll(clients.activity);
      }
    }
    return `${this.primary} ${this.#agents.get(this.primary)?.watch.decision?.state}`;
  }

  #agent(nodeId: string): Agent {
    const peer = peerOf(nodeId);
    const nowMs = (): number => this.nowMs;
    const probePort = async (): Promise<string | null> =>
      this.blocked.includes(peer) ? this.error : null;
    const probe = new NodeProbe({ nodeId, nowMs, probePort }, peer);
    const store = {
      record: this.#records.get(nodeId) ?? NEW_APPLICATION_RECORD,
      update: (change: Partial<ApplicationRecord>): void => {
        store.record = { ...store.record, ...change };
        this.#records.set(nodeId, store.record);
      },
    };
    const watch = new SwitchoverWatch({
      nodeId,
      nowMs,
      version: 1,
      module: () => ({
        moduleId: "db",
        config: moduleConfig({}),
        cluster: {
          id: "prod",
          networks: ["lan"],
          nodes: [],
          timers: "default",
          addressDriver: this.addressDriver,
        },
      }),
      peerProbe: () => probe,
      runningJob: () => this.job.kindAt(this.nowMs),
      firewallDigest: () => undefined,
      emit: () => undefined,
      onChanged: () => undefined,
      mirror: {
        peer,
        store,
        state: () => ({
          epoch: this.epoch,
          isHealthy: this.primary === nodeId,
          isChangingRole: false,
          isInMaintenance: false,
          hasSuccessor: true,
          switchoverError: this.abortsWith,
          probe: this.#published.get(`${peer} ${this.epoch}`) ?? null,
        }),
        links: () => [
          { peer, network: "lan", up: true, roundTripMs: 1, lossRatio: 0, lastHeardMs: 0 },
        ],
        publish: (published) => this.#published.set(`${nodeId} ${this.epoch}`, published),
        switchOver: () => {
          this.attempts += 1;
          if (this.abortsWith === null) this.switchOver();
          return null;
        },
      },
    });
    const clients = new ClientWatch({
      isMachine: this.isMachine,
      nowMs,
      counter: {
        start: async () => null,
        read: async () => this.clients,
        stop: async () => undefined,
      },
      portScope: () => ALL_ADDRESSES,
      nodeAddresses: () => ["prober"],
      ownAddresses: () => ["self"],
      isFirewallShared: () => this.isFirewallShared,
      emit: ({ data }) => this.overruled.push((this.nowMs - Number(data?.["agoMs"])) / 1_000),
      onChanged: () => undefined,
    });
    return { watch, probe, clients };
  }
}

async function armedPair(...blocked: string[]): Promise<Pair> {
  const pair = new Pair();
  pair.reload();
  expect(await pair.run(3)).toBe("node1 armed");
  pair.blocked = blocked;
  return pair;
}

test.each(["ETIMEDOUT", "ECONNREFUSED", "EHOSTUNREACH"])(
  "%s on both nodes causes one switchover, also across reloads",
  async (error) => {
    const pair = await armedPair(...NODES);
    pair.error = error;
    pair.reload();
    expect(await pair.run(29)).toBe("node1 waiting");
    expect(await pair.run(10)).toBe("node2 blocked");
    pair.reload();
    expect([await pair.run(4_000), pair.attempts]).toEqual(["node2 blocked", 1]);
  },
);

test("a probe that has never succeeded causes no switchover", async () => {
  const pair = new Pair();
  pair.blocked = NODES;
  pair.error = "ECONNREFUSED";
  pair.reload();
  expect(await pair.run(99)).toBe("node1 disarmed");
});

test("a probe that fails with EMFILE causes no switchover", async () => {
  const pair = await armedPair("node1");
  pair.error = "EMFILE";
  expect(await pair.run(99)).toBe("node1 disarmed");
});

test("a new client or a counter error restarts the wait for a switchover", async () => {
  const pair = await armedPair("node1");
  await pair.run(25);
  pair.clients = ok({ ...NO_CLIENT, newClients: 1, unanswered: ["app"] });
  expect(await pair.run(25)).toBe("node1 clientsArrive");
  pair.clients = err("no such table");
  expect(await pair.run(99)).toBe("node1 blocked");
  pair.clients = ok(NO_CLIENT);
  expect(await pair.run(25)).toBe("node1 waiting");
  expect(await pair.run(9)).toBe("node2 disarmed");
});

test("an hour of successful probes re-arms the switchover", async () => {
  const pair = await armedPair("node1");
  expect(await pair.run(3_600)).toBe("node2 disarmed");
  expect(await pair.run(60)).toBe("node2 armed");
});

test("a return to the old primary re-arms the switchover only once that node is reachable", async () => {
  const pair = await armedPair("node1");
  await pair.run(40);
  pair.switchOver();
  expect(await pair.run(99)).toBe("node1 blocked");
  pair.blocked = [];
  expect(await pair.run(3)).toBe("node1 armed");
});

test.each([
  ["arp", "node1 disarmed"],
  ["aws-route", "node2 disarmed"],
])(
  "with the %s driver, an unreachable new primary ends in the state %s",
  async (driver, result) => {
    const pair = await armedPair("node2");
    pair.addressDriver = driver;
    pair.switchOver();
    expect(await pair.run(99)).toBe(result);
  },
);

test("a switchover that is aborted before the stop is tried again after a minute", async () => {
  const pair = await armedPair("node1");
  pair.abortsWith = "switchover aborted: the control plane is unreachable";
  expect([await pair.run(80), pair.attempts]).toEqual(["node1 blocked", 1]);
  pair.abortsWith = null;
  expect(await pair.run(20)).toBe("node2 disarmed");
});

test("a job delays the switchover until the control plane stops confirming it", async () => {
  const pair = await armedPair("node1");
  pair.job.receive("drill", pair.nowMs);
  expect(await pair.run(59)).toBe("node1 blocked");
  expect(await pair.run(9)).toBe("node2 disarmed");
});

test.each<[string, string, (second: number) => Partial<Sample>]>([
  ["a busy connection", "node1", (second) => ({ exchanges: second })],
  ["an idle pool", "node1", () => ({ connected: ["app"], unanswered: ["stranger"] })],
  ["a client that rarely connects", "node1", () => ({ newClients: 1 })],
  ["an overloaded application", "node1", (second) => ({ exchanges: second, listener: "full" })],
  ["a pool that is locked out", "node2", () => ({ connected: ["app"], unanswered: ["app"] })],
  ["the pool of a hung application", "node2", () => ({ connected: ["app"], listener: "full" })],
  ["sessions without a listener", "node2", (second) => ({ exchanges: second, listener: "closed" })],
])("a failed probe beside %s leaves the service on %s", async (_, primary, sampleAt) => {
  const pair = await armedPair("node1");
  for (let second = 0; second < 99; second += 1) {
    pair.clients = ok({ ...NO_CLIENT, ...sampleAt(second) });
    await pair.run(1);
  }
  expect([pair.primary, pair.overruled]).toEqual([primary, primary === "node1" ? [-7] : []]);
});

test("the whole outage counts if an idle pool turns out to be locked out", async () => {
  const pair = await armedPair("node1");
  pair.clients = ok({ ...NO_CLIENT, connected: ["app"] });
  expect(await pair.run(9)).toBe("node1 clientsArrive");
  pair.clients = ok({ ...NO_CLIENT, connected: ["app"], unanswered: ["app"] });
  expect([await pair.run(35), pair.overruled]).toEqual(["node2 disarmed", [-7, -5]]);
});

test("a hang behind a long-blocked probe counts from the last sign of a client", async () => {
  const pair = await armedPair("node1");
  pair.clients = ok({ ...NO_CLIENT, connected: ["app"] });
  await pair.run(97);
  pair.clients = ok({ ...NO_CLIENT, connected: ["app"], listener: "full" });
  expect([await pair.run(35), pair.overruled]).toEqual(["node2 disarmed", [-7, 99]]);
});

const IN_MACHINE = { stopped: { atNode: [], inMachine: ["prober"] }, recentClients: [] };
const AT_NODE = { stopped: { atNode: ["prober"], inMachine: [] } };

test.each<[string, Partial<Sample>, boolean, string, boolean]>([
  ["a machine's firewall", IN_MACHINE, false, "node1", true],
  [
    "a machine that refuses a stranger",
    { ...IN_MACHINE, unanswered: ["scanner"] },
    false,
    "node1",
    true,
  ],
  [
    "a machine that refuses its client",
    { ...IN_MACHINE, unanswered: ["app"], recentClients: ["app"] },
    false,
    "node1",
    false,
  ],
  ["a hung service in a machine", { ...IN_MACHINE, listener: "full" }, false, "node1", false],
  [
    "the node's firewall before a machine's",
    { stopped: { atNode: ["prober"], inMachine: ["self"] } },
    false,
    "node2",
    false,
  ],
  [
    "the network before a machine's firewall",
    { stopped: { atNode: [], inMachine: ["self"] } },
    true,
    "node2",
    false,
  ],
  ["one node's firewall", AT_NODE, false, "node2", false],
  ["both nodes' firewall", AT_NODE, true, "node1", true],
  [
    "both nodes' firewall, which refuses a client",
    { ...AT_NODE, unanswered: ["app"] },
    true,
    "node1",
    false,
  ],
  [
    "a listener on the loopback",
    { listener: "closed", boundTo: ["127.0.0.1"] },
    false,
    "node1",
    false,
  ],
  [
    "another module's listener",
    { listener: "closed", boundTo: ["10.0.0.51"] },
    false,
    "node2",
    false,
  ],
])(
  "a probe that fails at %s moves the role only if that can help",
  async (_, sample, isShared, primary, isOverruled) => {
    const pair = await armedPair("node1");
    pair.clients = ok({ ...NO_CLIENT, ...sample });
    pair.isFirewallShared = isShared;
    await pair.run(99);
    expect([pair.primary, pair.isProbeOverruled]).toEqual([primary, isOverruled]);
  },
);

test("no switchover is announced for a service that has stopped inside a machine", async () => {
  const pair = new Pair();
  pair.isMachine = true;
  pair.reload();
  await pair.run(3);
  pair.blocked = ["node1"];
  pair.clients = ok({ ...NO_CLIENT, listener: "closed" });
  expect([await pair.run(15), await pair.run(99)]).toEqual(["node1 blocked", "node1 blocked"]);
});

test("a node's fault behind a machine's lasting firewall rule still causes a switchover", async () => {
  const pair = await armedPair("node1");
  pair.clients = ok({ ...NO_CLIENT, ...IN_MACHINE });
  expect(await pair.run(99)).toBe("node1 blocked");
  pair.clients = ok({ ...NO_CLIENT, ...AT_NODE });
  expect(await pair.run(20)).toBe("node1 blocked");
  expect(await pair.run(15)).toBe("node2 disarmed");
});

test("an idle time behind a machine's firewall is no outage once a client is refused", async () => {
  const pair = await armedPair("node1");
  pair.clients = ok({ ...NO_CLIENT, ...IN_MACHINE });
  await pair.run(97);
  pair.clients = ok({ ...NO_CLIENT, ...IN_MACHINE, unanswered: ["app"], recentClients: ["app"] });
  await pair.run(9);
  expect(pair.overruled).toEqual([-7, expect.closeTo(100, -1)]);
});
