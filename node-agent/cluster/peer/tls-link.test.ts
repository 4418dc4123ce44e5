import { createHash, X509Certificate } from "node:crypto";
import { connect as connectPlain, createServer, type Socket } from "node:net";
import { afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { freePort } from "#model/testing/free-port.ts";
import { until } from "#model/testing/until.ts";
import { ProblemList } from "../../platform/reports/problem-list.ts";
import type { SessionKeys } from "../../storage/engine-port.ts";
import { TestAuthority } from "../identity/testing/test-authority.ts";
import type { LinkIdentity, PeerHello, PeerLink } from "./link.ts";
import { type LinkAddress, LinkListener } from "./link-listener.ts";
import { startLink } from "./tls-link.ts";

let authority: TestAuthority;
let otherAuthority: TestAuthority;
beforeAll(async () => {
  authority = await TestAuthority.create();
  otherAuthority = await TestAuthority.create("CN=another cluster");
});

let address: LinkAddress;
beforeEach(async () => {
  address = await freeAddress();
});

const cleanUps: (() => Promise<void> | void)[] = [];
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});

type TestLink = {
  readonly link: PeerLink;
  readonly sessions: { keys: SessionKeys; peer: PeerHello; certificate: string }[];
  readonly messages: unknown[];
  readonly downs: string[];
  readonly log: string[];
  readonly problems: ProblemList;
};

type LinkOptions = {
  readonly identity?: LinkIdentity;
  readonly at?: LinkAddress;
  readonly instanceId?: string;
  readonly agentVersion?: string;
};

async function start(nodeId: string, options: LinkOptions = {}): Promise<TestLink> {
  const { at = address, instanceId = `${nodeId}-1`, agentVersion = "0.6.0" } = options;
  const log: string[] = [];
  const problems = new ProblemList(() => undefined);
  const link = await startLink({
    problems,
    clusterId: "lab",
    peerId: nodeId === "node1" ? "node2" : "node1",
    self: { nodeId, instanceId, bootId: "boot", agentVersion },
    identity: options.identity ?? (await authority.issueNode("lab", nodeId)),
    listener: new LinkListener([at]),
    peerHosts: [at.host],
    peerPort: at.port,
    log: (line) => log.push(line),
  });
  cleanUps.push(() => link.close());
  const end: TestLink = { link, sessions: [], messages: [], downs: [], log, problems };
  link.onSessionUp((keys, peer, certificate) => end.sessions.push({ keys, peer, certificate }));
  link.onSessionDown((reason) => end.downs.push(reason));
  link.onMessage((message) => end.messages.push(message));
  return end;
}

/** Connects both nodes. Node 1 dials `via`. */
async function pair(via = address): Promise<{ one: TestLink; two: TestLink }> {
  const two = await start("node2");
  const one = await start("node1", { at: via });
  await until(() => one.link.isUp && two.link.isUp, "both ends up");
  return { one, two };
}

/** SHA-256 of the certificate's public key, as the cluster's configuration names it. */
function keyOf(pem = ""): string {
  const key = new X509Certificate(pem).publicKey.export({ type: "spki", format: "der" });
  return createHash("sha256").update(key).digest("hex");
}

const issueExpired = (nodeId: string): Promise<LinkIdentity> =>
  authority.issueNode("lab", nodeId, { notAfter: new Date(Date.now() - 60_000) });

const freeAddress = async (): Promise<LinkAddress> => ({
  host: "127.0.0.1",
  port: await freePort("tcp"),
});

describe("link problems", () => {
  const reports = ({ problems }: TestLink, code: string, text: RegExp) =>
    until(() => problems.all.some((one) => one.code === code && text.test(one.text)), code);

  test("a busy port is reported and retried until it is free", async () => {
    const one = await start("node1");
    await reports(one, "peerLinkUnreachable", /ECONNREFUSED/);
    const occupant = createServer((socket) => socket.destroy()).listen(address);
    const two = await start("node2");
    await reports(two, "peerLinkListen", /EADDRINUSE/);
    occupant.close();
    await until(() => one.link.isUp && two.link.isUp, "both ends up");
    expect([...one.problems.all, ...two.problems.all]).toEqual([]);
  });

  test.each([
    ["node1", "node2"],
    ["node2", "node1"],
  ])(
    "%s on release 0.5.0 is refused, and both nodes report the upgrade path",
    async (name, peer) => {
      const old = await start(name, { instanceId: "old", agentVersion: "0.5.0" });
      const current = await start(peer);
      const remedy = new RegExp(`upgrade ${name} to 0\\.6\\.0 first`);
      await Promise.all([old, current].map((end) => reports(end, "peerLinkTls", remedy)));
      expect(current.sessions).toEqual([]);
    },
  );

  test.each([
    ["node1", "node2"],
    ["node2", "node1"],
  ])("%s's expired certificate is reported by %s until it is renewed", async (name, peer) => {
    const expired = await start(name, { identity: await issueExpired(name) });
    const other = await start(peer);
    await reports(other, "peerLinkTls", /expired/i);
    expired.link.replaceIdentity(await authority.issueNode("lab", name));
    await until(() => expired.link.isUp && other.link.isUp, "both ends up");
    expect([...expired.problems.all, ...other.problems.all]).toEqual([]);
  });
});

describe("the link", () => {
  test("gives both ends the same keys, with a different one for each purpose", async () => {
    const { one, two } = await pair();
    const [first] = one.sessions;
    expect(first?.keys.sessionId).toHaveLength(16);
    expect(first?.keys.sessionId).toEqual(two.sessions[0]?.keys.sessionId);
    expect(first?.keys.heartbeatKey).toEqual(two.sessions[0]?.keys.heartbeatKey);
    expect(first?.keys.replicationKey).toEqual(two.sessions[0]?.keys.replicationKey);
    expect(first?.keys.heartbeatKey).not.toEqual(first?.keys.replicationKey);
    expect(first?.peer).toMatchObject({ nodeId: "node2", instanceId: "node2-1" });
  });

  test("comes up although a busy peer delays each handshake by seconds", async () => {
    const relayed = await freeAddress();
    const relay = createServer((socket) => {
      const onward = connectPlain(address);
      for (const end of [socket, onward]) end.on("error", () => undefined);
      setTimeout(() => socket.pipe(onward).pipe(socket), 2_300);
    }).listen(relayed);
    cleanUps.push(() => void relay.close());
    const { one, two } = await pair(relayed);
    expect([...one.problems.all, ...two.problems.all]).toEqual([]);
  });

  test("comes up and stays up although idle connections fill the listener", async () => {
    const two = await start("node2");
    const fill = async (): Promise<void> => {
      const idle = Array.from({ length: 150 }, () => connectPlain(address).on("error", () => {}));
      cleanUps.push(...idle.map((socket) => () => void socket.destroy()));
      await until(() => idle.some(({ closed }) => closed), "the limit is reached");
    };
    await fill();
    const one = await start("node1");
    await until(() => one.link.isUp && two.link.isUp, "both ends up");
    await fill();
    expect([...one.log, ...one.downs, ...two.downs]).toEqual([]);
  });

  test("carries messages both ways, in order, and refuses oversized ones", async () => {
    const { one, two } = await pair();
    for (let n = 0; n < 50; n += 1) expect(one.link.send("count", { n })).toBe(true);
    expect(two.link.send("replication", { port: 4242 })).toBe(true);
    expect(one.link.send("long", "x".repeat(70_000))).toBe(false);
    await until(() => two.messages.length === 50 && one.messages.length === 1, "all arrived");
    expect(two.messages[49]).toEqual({ topic: "count", body: { n: 49 } });
    expect(one.messages).toEqual([{ topic: "replication", body: { port: 4242 } }]);
  });

  test("reconnects with new keys after the peer's agent restarts", async () => {
    const { one, two } = await pair();
    await two.link.close();
    await until(() => !one.link.isUp, "the loss is noticed");
    expect(one.link.send("lost", {})).toBe(false);
    const restarted = await start("node2", { instanceId: "node2-2" });
    await until(() => one.link.isUp && restarted.link.isUp, "up again");
    expect(one.sessions[1]?.peer.instanceId).toBe("node2-2");
    expect(one.sessions[1]?.keys.heartbeatKey).not.toEqual(one.sessions[0]?.keys.heartbeatKey);
  });

  test("detects a connection that stalls without closing, and reconnects", async () => {
    const relay = await startRelay(address);
    const { one, two } = await pair(relay.address);
    relay.stall();
    await until(() => !one.link.isUp && !two.link.isUp, "both notice the silence");
    expect(one.downs).toEqual(["the connection stalled"]);
    relay.resume();
    await until(() => one.link.isUp && two.link.isUp, "up again");
  });

  test("uses a renewed certificate from the next connection on, and keeps the current connection", async () => {
    const { one, two } = await pair();
    const renewed = [
      await authority.issueNode("lab", "node1"),
      await authority.issueNode("lab", "node2"),
    ] as const;
    one.link.replaceIdentity(renewed[0]);
    two.link.replaceIdentity(renewed[1]);
    expect(one.link.send("still", {})).toBe(true);
    await until(() => two.messages.length === 1, "the current connection still works");
    expect([...one.downs, ...two.downs]).toEqual([]);
    // Only the end of this connection causes a new one.
    one.link.follow({ hosts: ["127.0.0.1"], revokedKeys: [keyOf(one.sessions[0]?.certificate)] });
    await until(() => one.sessions.length === 2 && two.sessions.length === 2, "reconnected");
    expect(keyOf(one.sessions[1]?.certificate)).toBe(keyOf(renewed[1].certificatePem));
    expect(keyOf(two.sessions[1]?.certificate)).toBe(keyOf(renewed[0].certificatePem));
  });

  test("disconnects a peer whose key is revoked, and refuses it from then on", async () => {
    const { one, two } = await pair();
    const revokedKeys = [keyOf(two.sessions[0]?.certificate)];
    expect(two.link.follow({ hosts: [], revokedKeys: ["0".repeat(64)] })).toEqual([]);
    const keys = two.link.follow({ hosts: [], revokedKeys });
    expect(new Set(keys.map(({ heartbeatKey }) => `${heartbeatKey}`)).size).toBe(2);
    expect(two.downs).toEqual(["the key is revoked"]);
    await until(() => two.log.some((line) => line.includes("the key is revoked")), "refused again");
    expect(two.link.isUp).toBe(false);
    expect(two.sessions).toHaveLength(1);
    expect(one.downs.length).toBeGreaterThan(0);
  });

  test.each([
    ["one", "two"],
    ["two", "one"],
  ] as const)("informs node %s that its key is revoked", async (revoked, other) => {
    const nodes = await pair();
    const revokedKeys = [keyOf(nodes[other].sessions[0]?.certificate)];
    nodes[other].link.follow({ hosts: [address.host], revokedKeys });
    await until(() => nodes[revoked].link.isRevoked === true, "the revoked node knows");
    expect(nodes[other].link.isRevoked).toBe(false);
  });

  test("refuses a second agent with the peer's identity while the first is alive", async () => {
    const { one, two } = await pair();
    const refused: string[] = [];
    two.link.onDuplicatePeer((instance, live) => refused.push(`${instance} beside ${live}`));
    const clone = await start("node1", { instanceId: "node1-clone" });
    await until(() => refused.length > 0, "the clone is noticed");
    expect(refused[0]).toBe("node1-clone beside node1-1");
    await until(() => clone.log.length > 0, "the clone logs the reason");
    expect(clone.log[0]).toContain("node1 already runs from instance node1-1");
    expect(one.link.isUp && two.link.isUp && one.downs.length === 0).toBe(true);
  });
});

describe("the link refuses", () => {
  const wrongIdentities: [string, () => Promise<LinkIdentity>][] = [
    ["another CA", () => otherAuthority.issueNode("lab", "node1")],
    ["another node of the cluster", () => authority.issueNode("lab", "node3")],
    ["the same name in another cluster", () => authority.issueNode("prod", "node1")],
    ["an expired certificate", () => issueExpired("node1")],
    [
      "a name in the wrong kind of field",
      () =>
        authority.issue({ names: [{ type: "dns", value: "node1, URI:spiffe://mirrorfarm/x" }] }),
    ],
  ];

  test.each(wrongIdentities)("%s", async (_, issue) => {
    const two = await start("node2");
    const identity = { ...(await issue()), caPem: authority.caPem };
    const one = await start("node1", { identity });
    await until(() => two.log.length > 0, "the refusal is logged");
    expect(two.sessions).toEqual([]);
    expect(one.sessions).toEqual([]);
  });

  test.each([
    ["of another CA", () => otherAuthority, "node2", "not signed by this cluster's CA"],
    ["that is not the peer", () => authority, "node3", "the certificate was not issued to node2"],
  ])("a server %s", async (_, issuer, name, reason) => {
    const identity = { ...(await issuer().issueNode("lab", name)), caPem: authority.caPem };
    const two = await start("node2", { identity });
    const one = await start("node1");
    await until(() => one.log.length > 0, "the refusal is logged");
    expect(one.log[0]).toContain(reason);
    expect([...one.sessions, ...two.sessions]).toEqual([]);
  });
});

/** A TCP relay that can stall without closing, like a cut cable. */
async function startRelay(target: LinkAddress) {
  const sockets = new Set<Socket>();
  let isStalled = false;
  const server = createServer((near) => {
    const far = connectPlain(target.port, target.host);
    const join = (from: Socket, to: Socket): void => {
      sockets.add(from);
      from.on("data", (chunk) => {
        if (!isStalled) to.write(chunk);
      });
      from.on("error", () => {});
      from.on("close", () => {
        sockets.delete(from);
        if (!isStalled) to.destroy();
      });
    };
    join(near, far);
    join(far, near);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const bound = server.address();
  if (bound === null || typeof bound === "string") throw new Error("no port");
  cleanUps.push(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return {
    address: { host: "127.0.0.1", port: bound.port },
    stall: () => {
      isStalled = true;
    },
    resume: () => {
      isStalled = false;
      for (const socket of sockets) socket.destroy();
    },
  };
}
