import { statSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { CALL, OBSERVED } from "../../../testing/driver-call.ts";
import type { DesiredAddress } from "../../reconciler/address-driver.ts";
import { localProxyDriver } from "./local-proxy-driver.ts";
import { TcpProxy } from "./proxy.ts";
import { proxyAdmin } from "./proxy-admin.ts";

const TIMEOUT_MS = 5_000;
let folder = "";
const cleanups: (() => unknown)[] = [];
beforeEach(() => {
  folder = folderForTest("proxy-");
});
afterEach(async () => {
  for (const step of cleanups.splice(0).reverse()) await step();
});

/** A node's service: greets with its name and echoes. All nodes listen on the same port. */
async function service(host: string, port: number): Promise<number> {
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.write(`${host}\n`);
    socket.pipe(socket);
  });
  return await listenOn(server, host, port);
}

/** Listens until the test ends, and returns the bound port. */
async function listenOn(server: Server, host: string, port: number): Promise<number> {
  await new Promise<void>((resolve) => server.listen(port, host, () => resolve()));
  cleanups.push(() => new Promise((resolve) => server.close(resolve)));
  const bound = server.address();
  return typeof bound === "object" && bound !== null ? bound.port : 0;
}

async function startProxy(
  targetPort: number,
  hosts: ReadonlyMap<string, string> = new Map(),
): Promise<{ proxy: TcpProxy; port: number }> {
  const listeners = [{ module: "shop", host: "127.0.0.1", port: 0, targetPort }];
  const proxy = new TcpProxy({ listeners, stateFile: join(folder, "targets.json"), hosts });
  await proxy.listen();
  cleanups.push(() => proxy.close());
  const port = Number(proxy.status()[0]?.listen.split(":")[1]);
  return { proxy, port };
}

/** Connects and resolves with the first line, or the error's code. */
function greet(port: number): Promise<{ line: string; socket: Socket }> {
  const socket = connect(port, "127.0.0.1");
  cleanups.push(() => socket.destroy());
  return new Promise((resolve, reject) => {
    socket.setTimeout(TIMEOUT_MS, () => reject(new Error("no answer")));
    socket.once("data", (data) => resolve({ line: data.toString().trim(), socket }));
    socket.once("error", (error) => resolve({ line: String(Reflect.get(error, "code")), socket }));
  });
}
const target = (epoch: number, node: 1 | 2) => ({
  epoch,
  nodeId: `node${node}`,
  host: `127.0.0.1${node}`,
});

describe("the proxy", () => {
  test("resets connections until it has a target, then forwards them", async () => {
    const port = await service("127.0.0.11", 0);
    const { proxy, port: listen } = await startProxy(port);
    expect((await greet(listen)).line).toBe("ECONNRESET");
    expect(proxy.setTarget("shop", target(1, 1))).toBe("set");
    const { line, socket } = await greet(listen);
    expect(line).toBe("127.0.0.11");
    const echoed = new Promise((resolve) => socket.once("data", (data) => resolve(String(data))));
    socket.write("ping");
    expect(await echoed).toBe("ping");
  });

  test("resets open connections when the target changes, and forwards new ones to the new target", async () => {
    const port = await service("127.0.0.11", 0);
    await service("127.0.0.12", port);
    const { proxy, port: listen } = await startProxy(port);
    proxy.setTarget("shop", target(1, 1));
    const { socket } = await greet(listen);
    const ended = new Promise<string>((resolve) => {
      socket.once("error", (error) => resolve(String(Reflect.get(error, "code"))));
      socket.once("close", () => resolve("closed"));
    });
    expect(proxy.setTarget("shop", target(2, 2))).toBe("set");
    expect(await ended).toBe("ECONNRESET");
    expect((await greet(listen)).line).toBe("127.0.0.12");
  });

  test("refuses an older epoch, and another node in the same one", async () => {
    const { proxy } = await startProxy(1);
    proxy.setTarget("shop", target(5, 1));
    expect(proxy.setTarget("shop", target(4, 2))).toBe("olderEpoch");
    expect(proxy.setTarget("shop", target(5, 2))).toBe("otherNodeSameEpoch");
    expect(proxy.setTarget("other", target(6, 2))).toBe("unknownModule");
    expect(proxy.status()[0]?.target).toEqual(target(5, 1));
  });

  test("keeps connections when the same node is set again", async () => {
    const port = await service("127.0.0.11", 0);
    const { proxy, port: listen } = await startProxy(port);
    proxy.setTarget("shop", target(1, 1));
    const { socket } = await greet(listen);
    proxy.setTarget("shop", target(1, 1));
    proxy.setTarget("shop", target(2, 1));
    const echoed = new Promise((resolve) => socket.once("data", (data) => resolve(String(data))));
    socket.write("still here");
    expect(await echoed).toBe("still here");
  });

  test("prefers a node's client address to its cluster address", async () => {
    const port = await service("127.0.0.13", 0);
    const { proxy, port: listen } = await startProxy(port, new Map([["node1", "127.0.0.13"]]));
    proxy.setTarget("shop", target(1, 1));
    expect((await greet(listen)).line).toBe("127.0.0.13");
  });

  test("restores its target after a restart", async () => {
    const port = await service("127.0.0.11", 0);
    const first = await startProxy(port);
    first.proxy.setTarget("shop", target(3, 1));
    await first.proxy.close();
    const { proxy, port: listen } = await startProxy(port);
    expect(proxy.status()[0]?.target).toEqual(target(3, 1));
    expect((await greet(listen)).line).toBe("127.0.0.11");
    expect(statSync(join(folder, "targets.json")).mode & 0o777).toBe(0o600);
  });
});

describe("the driver of the proxy", () => {
  const desired = (epoch: number, node: 1 | 2): DesiredAddress => ({
    clusterId: "prod",
    moduleId: "shop",
    epoch,
    nodeId: `node${node}`,
    nodeAddress: `127.0.0.1${node}`,
    nodes: ["node1", "node2"],
  });

  const startAdmin = async (proxy: TcpProxy): Promise<string> =>
    `http://127.0.0.1:${await listenOn(proxyAdmin(proxy, "secret-of-the-proxy"), "127.0.0.1", 0)}`;

  test("agrees after a step, and cannot switch back to an older epoch", async () => {
    const { proxy } = await startProxy(1);
    const adminUrl = await startAdmin(proxy);
    const driver = localProxyDriver({ adminUrl, secret: "secret-of-the-proxy" });
    expect((await driver.observe(desired(1, 1), CALL)).kind).toBe("differs");
    expect((await driver.step(desired(1, 1), CALL, OBSERVED)).kind).toBe("done");
    expect((await driver.observe(desired(1, 1), CALL)).kind).toBe("agrees");
    await driver.step(desired(2, 2), CALL, OBSERVED);
    expect((await driver.observe(desired(1, 1), CALL)).kind).toBe("unknown");
    expect((await driver.step(desired(1, 1), CALL, OBSERVED)).kind).toBe("retry");
    expect(proxy.status()[0]?.target?.nodeId).toBe("node2");
  });

  test("reports unknown with a wrong secret or an unreachable proxy", async () => {
    const { proxy } = await startProxy(1);
    const adminUrl = await startAdmin(proxy);
    const wrong = localProxyDriver({ adminUrl, secret: "wrong" });
    expect((await wrong.observe(desired(1, 1), CALL)).kind).toBe("unknown");
    expect((await wrong.step(desired(1, 1), CALL, OBSERVED)).kind).toBe("retry");
    expect(proxy.status()[0]?.target).toBeNull();
    const unreachable = localProxyDriver({ adminUrl: "http://127.0.0.1:9", secret: "x" });
    expect((await unreachable.observe(desired(1, 1), CALL)).kind).toBe("unknown");
  });
});
