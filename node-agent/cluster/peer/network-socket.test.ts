import { createSocket } from "node:dgram";
import { once } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { probeUdp } from "../checks/port-probes.ts";
import { Destination, NetworkSocket } from "./network-socket.ts";

async function pair() {
  const reserved = createSocket("udp4").bind(0, "127.0.0.1");
  await once(reserved, "listening");
  onTestFinished(() => void reserved.close());
  const { port } = reserved.address();
  const received = new Set<string>();
  const open = (localAddress: string, peerAddress: string) => {
    const destination = new Destination(peerAddress, port);
    const receive = (datagram: Buffer, from: string) => {
      destination.heardFrom(from);
      received.add(String(datagram));
    };
    const socket = new NetworkSocket(
      { name: "lan", localAddress, localPort: port },
      receive,
      vi.fn(),
    );
    onTestFinished(() => socket.close());
    return { socket, destination, send: (datagram: Buffer) => socket.send(datagram, destination) };
  };
  const movingNode = open("127.0.0.21", "127.0.0.22");
  const peer = open("127.0.0.22", "127.0.0.21");
  /** Resolves once a datagram of this step has arrived in each direction. */
  const exchange = (step: string) =>
    vi.waitFor(() => {
      movingNode.send(Buffer.from(`${step} out`));
      peer.send(Buffer.from(`${step} back`));
      expect([...received]).toEqual(expect.arrayContaining([`${step} out`, `${step} back`]));
    }, 10_000);
  return { mover: movingNode, peer, exchange, port, received };
}

test("the socket answers the probe of node check, and does not pass it on", async () => {
  const { exchange, port, received } = await pair();
  await exchange("bound");
  expect(await probeUdp({ localAddress: "127.0.0.21", host: "127.0.0.22" }, port)).toBe("open");
  expect([...received].sort()).toEqual(["bound back", "bound out"]);
});

test.each(["node", "peer"])(
  "heartbeats continue if the %s applies an address change first",
  async (first) => {
    const { mover: movingNode, peer, exchange } = await pair();
    await exchange("before");
    for (const lan of ["127.0.0.23", "127.0.0.24", "127.0.0.23"]) {
      const steps = [() => movingNode.socket.moveLocal({ lan }), () => peer.destination.move(lan)];
      for (const step of first === "node" ? steps : steps.toReversed()) {
        step();
        await exchange(crypto.randomUUID());
      }
    }
  },
);
