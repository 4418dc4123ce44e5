import { createServer, type RequestListener } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import * as z from "zod/mini";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import { EXIT } from "./exit.ts";
import { callJson, type HttpRequest } from "./http-json.ts";

async function failureOf(listener: RequestListener, request: Partial<HttpRequest>) {
  const server = createServer(listener);
  onTestFinished(() => void server.close().closeAllConnections());
  const url = `http://127.0.0.1:${await listenOnLoopback(server)}`;
  const full = { method: "POST", path: "/v1/keys", timeoutMs: 10_000, ...request };
  return await callJson({ kind: "http", url, secret: "s" }, full, z.object({})).catch(
    (error: unknown) => error,
  );
}

const TIMED_OUT = {
  message: expect.stringContaining("timed out"),
  remedy: expect.stringContaining("may have been applied"),
  isTransient: true,
};

test.each<[string, RequestListener]>([
  ["before the headers", () => {}],
  ["within the body", (_, response) => response.write("{")],
  ["within a body of unknown length", ({ socket }) => socket.write("HTTP/1.0 200 OK\r\n\r\n{")],
])("a timeout %s is reported as a timeout", async (_, listener) => {
  expect(await failureOf(listener, { timeoutMs: 200 })).toMatchObject(TIMED_OUT);
});

test("a caller's deadline is a timeout, and not an interruption", async () => {
  const failure = await failureOf(() => {}, { signal: AbortSignal.timeout(100) });
  expect(failure).toMatchObject({ ...TIMED_OUT, status: EXIT.unreachable });
});

test.each([408, 504])("HTTP %i from a gateway is a timeout, with exit code 1", async (status) => {
  const failure = await failureOf((_, response) => response.writeHead(status).end(), {});
  expect(failure).toMatchObject({ ...TIMED_OUT, status: EXIT.failed });
});
