import { createServer } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { inspectionApi } from "#model/contract/routes/inspection.ts";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import { THIS_RELEASE } from "../testing/this-release.ts";
import { Api } from "./api.ts";
import { type FailedAttempt, retryDelayMs } from "./retry.ts";

test.each([
  ["GET", "/v1/clusters", 429, 2],
  ["GET", "/v1/clusters", 503, 2],
  ["GET", "/v1/clusters", 404, 1],
  ["POST", "/v1/keys", 429, 2],
  ["POST", "/v1/keys", 502, 1],
  ["PUT", "/v1/clusters/shop/modules/db/configuration", 504, 1],
  ["POST", "/v1/clusters/shop/modules/db/commands", 504, 2],
])("%s %s that first gets HTTP %i is sent %i time(s)", async (method, path, status, count) => {
  const keys: unknown[] = [];
  const server = createServer((request, response) => {
    keys.push(request.headers["idempotency-key"]);
    response.writeHead(keys.length === 1 ? status : 200).end("{}");
  });
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${await listenOnLoopback(server)}`;
  const api = new Api({ url, secret: "s", cluster: null }, new AbortController().signal);
  const [outcome] = await Promise.allSettled([api.send(method, path, undefined)]);
  expect(outcome.status).toBe(count === 2 ? "fulfilled" : "rejected");
  expect(keys).toEqual(Array(count).fill(keys[0]));
});

test("retries are bounded, follow Retry-After and skip the control plane's own limits", () => {
  const attempt: FailedAttempt = {
    method: "POST",
    path: "/v1/keys",
    status: 429,
    isApiError: false,
    retryAfter: undefined,
    retries: 0,
  };
  expect(retryDelayMs({ ...attempt, retryAfter: "3" })).toBe(3_000);
  expect(retryDelayMs({ ...attempt, retryAfter: "3600" })).toBeNull();
  expect(retryDelayMs({ ...attempt, retries: 5 })).toBeNull();
  expect(retryDelayMs({ ...attempt, isApiError: true })).toBeNull();
});

test("lasting throttling is reported as an overload", async () => {
  const server = createServer((_, response) =>
    response.writeHead(429, { "retry-after": "3600" }).end(),
  );
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${await listenOnLoopback(server)}`;
  const api = new Api({ url, secret: "s", cluster: null }, new AbortController().signal);
  await expect(api.send("GET", "/v1/clusters", undefined)).rejects.toThrow("overloaded");
});

test("a request that is in progress is repeated with its key, and the next call has another", async () => {
  const [keys, progress]: [unknown[], string[]] = [[], []];
  const server = createServer((request, response) => {
    const busy = { code: "inProgress", message: "node1 is busy", remedy: "", requestId: "r" };
    if (keys.push(request.headers["resume-key"]) === 1)
      response.writeHead(409, THIS_RELEASE).end(JSON.stringify(busy));
    else response.end(JSON.stringify({ services: [], next: null }));
  });
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${await listenOnLoopback(server)}`;
  const { signal } = new AbortController();
  const api = new Api({ url, secret: "s", cluster: "prod" }, signal, (text) => progress.push(text));
  expect(await api.call(inspectionApi.services, { n: "node1" })).toMatchObject({ services: [] });
  await api.call(inspectionApi.services, { n: "node1" });
  expect(keys.map((key) => key === keys[0])).toEqual([true, true, false]);
  expect(progress).toEqual([expect.stringContaining("node1 is busy")]);
});
