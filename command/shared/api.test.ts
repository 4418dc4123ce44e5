import { createServer } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { patchApi, upgradeApi } from "#model/contract/routes/job.ts";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import { Api } from "./api.ts";

test("a patch asks for strict handling, because release 0.6.0 would drop its machine and patch the nodes", async () => {
  const preferences: unknown[] = [];
  const server = createServer(({ headers }, response) => {
    preferences.push(headers["prefer"]);
    response.writeHead(400).end();
  });
  onTestFinished(() => void server.close().closeAllConnections());
  const url = `http://127.0.0.1:${await listenOnLoopback(server)}`;
  const api = new Api({ url, secret: "s", cluster: null }, new AbortController().signal);
  const clusters = ["prod"];
  await expect(api.call(patchApi.start, { body: { clusters, module: "box" } })).rejects.toThrow();
  await expect(api.call(upgradeApi.start, { body: { clusters } })).rejects.toThrow();
  expect(preferences).toEqual(["handling=strict", undefined]);
});
