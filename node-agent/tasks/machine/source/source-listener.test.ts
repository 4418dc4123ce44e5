import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { Calls } from "./calls.ts";
import { dialNode } from "./dial-node.ts";
import { SourceListener } from "./source-listener.ts";

const HOST = "127.0.0.1";
const PAIRING = { address: HOST, token: "secret" };

async function listen() {
  const listener = new SourceListener(PAIRING);
  onTestFinished(() => listener.close());
  return { listener, port: await listener.listen(0, HOST) };
}

test("the node calls a server that has the token, and learns of its errors and its end", async () => {
  const { listener, port } = await listen();
  const content = randomBytes(5 * 2 ** 20);
  const reader = {
    continueList: () => content,
    texts: () => Promise.reject(new Error("no such file")),
    flags: () => new Promise(() => calls.close()),
  };
  const calls = new Calls(await dialNode(PAIRING, HOST, port), "node", { reader });
  await expect.poll(() => listener.source !== null).toBe(true);
  const remote = listener.source?.reader;
  expect(content.equals((await remote?.continueList()) ?? Buffer.of())).toBe(true);
  await expect(remote?.texts([])).rejects.toThrow(`${HOST}: no such file`);
  await expect(remote?.flags([])).rejects.toThrow(`the connection to ${HOST} is lost`);
  expect(listener.source).toBeNull();
});

test("the node refuses a server with another token", async () => {
  const { listener, port } = await listen();
  await expect(dialNode({ ...PAIRING, token: "other" }, HOST, port)).rejects.toThrow();
  expect(listener.source).toBeNull();
});

test("a server refuses a node that offers a certificate instead of the key", async () => {
  const request = "req -x509 -newkey ed25519 -nodes -subj /CN=node -keyout -".split(" ");
  const pem = execFileSync("openssl", request, { stdio: "pipe" });
  const server = createServer({ key: pem, cert: pem }).listen(0, HOST);
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as { port: number };
  await expect(dialNode(PAIRING, HOST, port)).rejects.toThrow("self-signed certificate");
});
