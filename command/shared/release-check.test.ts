import { createServer } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { RELEASE_HEADER } from "#model/contract/routes/release-header.ts";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import manifest from "../../package.json" with { type: "json" };
import { FleetRig } from "../apply/testing/fleet-rig.ts";
import { runCli } from "../testing/run-cli.ts";

const NOT_FOUND = { code: "notFound", message: "no such route", remedy: "", requestId: "r" };

/** A control plane that knows only its health and an empty job list. */
async function controlPlane(version: string, headers: Record<string, string> = {}) {
  const requests: string[] = [];
  const responses: Record<string, object> = {
    "/v1/health": { status: "ok", version, storeId: "store" },
    "/v1/jobs?cluster=prod": { jobs: [] },
  };
  const server = createServer(({ method, url = "" }, response) => {
    requests.push(`${method} ${url}`);
    const found = responses[url];
    response.writeHead(found ? 200 : 404, headers).end(JSON.stringify(found ?? NOT_FOUND));
  });
  onTestFinished(() => void server.close().closeAllConnections());
  const environment = {
    MIRRORFARM_URL: `http://127.0.0.1:${await listenOnLoopback(server)}`,
    MIRRORFARM_SECRET: "secret",
    MIRRORFARM_CLUSTER: "prod",
  };
  return { requests, cli: (line: string) => runCli(line.split(" "), environment) };
}

test.each([
  ["a read that succeeds", "job", {}],
  ["a read that fails", "status", {}],
  ["a write", "key revoke key_1 --cascade", {}],
  ["a read that names its release", "job", { [RELEASE_HEADER]: "0.6.0" }],
  ["a write that names its release", "key revoke key_1", { [RELEASE_HEADER]: "0.6.0" }],
])("an older control plane is refused with both versions: %s", async (_, line, headers) => {
  const { requests, cli } = await controlPlane("0.6.0", headers);
  const { status, out, err } = await cli(line);
  expect([status, out]).toEqual([1, ""]);
  for (const text of ["0.6.0", manifest.version, "mirrorfarm deploy", "mirrorfarm server install"])
    expect(err).toContain(text);
  expect(requests.filter((request) => !request.startsWith("GET "))).toEqual([]);
});

test("`api` reaches an older control plane", async () => {
  const { cli } = await controlPlane("0.6.0");
  expect(await cli("api GET /v1/jobs?cluster=prod")).toMatchObject({ status: 0 });
});

test("a current control plane is accepted behind a proxy that drops the header", async () => {
  const { cli } = await controlPlane(manifest.version);
  expect(await cli("job")).toMatchObject({ status: 0, out: "No jobs." });
});

test("the check costs a request only if a command begins with a write", async () => {
  await using rig = await FleetRig.start();
  const { paths } = await rig.watchRequests();
  const clusters = ["a", "b"].map((id) => `${id}: {nodes: {node1: 10.0.0.11, node2: 10.0.0.12}}`);
  expect((await rig.apply(`clusters: {${clusters.join(", ")}}`)).status).toBe(0);
  expect((await rig.cli("--cluster a status")).status).toBe(0);
  expect((await rig.cli("--cluster absent status")).status).toBe(3);
  expect(paths).not.toContain("/v1/health");
  paths.length = 0;
  await rig.cli("key revoke key_1");
  expect(paths).toEqual(["/v1/health", "/v1/keys/key_1"]);
});
