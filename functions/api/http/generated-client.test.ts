/** A client that a third-party generator makes from `/openapi.json` drives the real server. */
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, expect, test } from "vitest";
import type { Clusters } from "#model/contract/status/snapshot.ts";
import { call, TestServer } from "../../testing/test-server.ts";

const MODULES = join(import.meta.dirname, "../../../node_modules");

async function generateClient(folder: string, document: unknown) {
  const run = (program: string, ...args: string[]) =>
    promisify(execFile)(process.execPath, [join(MODULES, ".bin", program), ...args], {
      cwd: folder,
    });
  writeFileSync(join(folder, "openapi.json"), JSON.stringify(document));
  await run("oazapfts", "--argumentStyle=object", "openapi.json", "client.mts");
  await run("tsc", "--ignoreConfig", "--strict", "--module", "nodenext", "client.mts");
  return await import(join(folder, "client.mjs"));
}

const server = await TestServer.start();
// The generated code imports its runtime from node_modules.
mkdirSync(join(MODULES, ".cache"), { recursive: true });
const folder = mkdtempSync(join(MODULES, ".cache", "client-"));
const document = JSON.parse((await call("GET", `${server.served.apiUrl}/openapi.json`)).text);
const client = await generateClient(folder, document);
client.defaults.baseUrl = server.served.apiUrl;
client.defaults.headers = { authorization: `Bearer ${server.secret}` };

afterAll(async () => {
  await server.stop();
  rmSync(folder, { recursive: true, force: true });
});

const createCluster = (c: string, more = {}, options = {}) => {
  const nodes = [{ id: "node1", addresses: { default: "10.0.0.11" } }];
  return client.putV1ClustersC({ c, clusterRequestInput: { nodes, ...more } }, options);
};
const idsOf = ({ data }: { data: Clusters }) => data.clusters.map(({ id }) => id);

test("paging returns each item once, even if the list changes between requests", async () => {
  for (const name of ["b", "d", "f"]) await createCluster(name);
  const first = await client.getV1Clusters({ limit: 2 });
  expect(idsOf(first)).toEqual(["b", "d"]);
  await createCluster("a");
  const second = await client.getV1Clusters({ limit: 2, cursor: first.data.next });
  expect(idsOf(second)).toEqual(["f", "prod"]);
  expect(second.data.next).toBeNull();
  expect(Object.keys((await client.getV1Clusters({})).data)).toEqual(["clusters"]);
  expect((await client.getV1Clusters({ limit: 0 })).status).toBe(400);
});

test("every list can be paged", () => {
  const unpaged = Object.keys(document.paths).filter((path) => {
    const { get, put } = document.paths[path];
    // A resource that PUT replaces as a whole is a single document, not a list.
    if (get === undefined || put !== undefined || get["x-role"] === "node") return false;
    const schema = get.responses[200]?.content["application/json"]?.schema;
    const { properties = {} } =
      document.components.schemas[schema?.$ref?.split("/").pop()] ?? schema ?? {};
    const isList = properties[Object.keys(properties)[0] ?? ""]?.type === "array";
    return isList && !get.parameters.some(({ name }: { name: string }) => name === "limit");
  });
  // A version's files are one document too, and so is the preview of a revocation.
  expect(unpaged).toEqual([
    "/v1/people/{id}/descendants",
    "/v1/keys/{id}/descendants",
    "/v1/clusters/{c}/modules/{m}/source",
  ]);
});

test("an unknown field causes a warning, or an error with Prefer: handling=strict", async () => {
  const typo = { timer: "fast", 'a"\r\nb': 1 };
  const strict = await createCluster("typo", typo, { headers: { prefer: "handling=strict" } });
  expect(strict).toMatchObject({
    status: 400,
    data: { message: "unknown fields: body.timer, body.a???b" },
  });
  expect((await client.getV1ClustersC({ c: "typo" })).status).toBe(404);
  const lenient = await createCluster("typo", typo);
  expect(lenient.status).toBe(200);
  expect(lenient.headers.get("warning")).toContain('299 - "unknown field body.timer was ignored"');
  const { headers } = await server.admin("GET", "/v1/clusters?limt=1");
  expect(headers["warning"]).toBe('299 - "unknown field query.limt was ignored"');
  expect((await createCluster("typo")).headers.get("warning")).toBeNull();
});

test("the client sends the Idempotency-Key that a command needs", async () => {
  const request = { c: "prod", m: "shop", commandRequestInput: { kind: "start" } };
  const send = client.postV1ClustersCModulesMCommands;
  expect((await send(request)).data.message).toContain("Idempotency-Key");
  expect((await send({ ...request, idempotencyKey: "first" })).data.code).toBe("notFound");
});

test("the documented cookie is the one that signs a browser in", async () => {
  const { name } = document.components.securitySchemes.session;
  const { headers } = await call("GET", server.served.url);
  const session = headers["set-cookie"]?.[0]?.split(/[=;]/)[1];
  const me = await client.getV1Me({
    headers: { authorization: undefined, cookie: `${name}=${session}` },
  });
  expect(me.status).toBe(200);
});
