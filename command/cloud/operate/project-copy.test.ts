import { existsSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { afterEach, beforeEach, expect, test } from "vitest";
import { AuditPage } from "#model/contract/access/users.ts";
import { TestServer } from "../../../functions/testing/test-server.ts";
import { runCli } from "../../testing/run-cli.ts";

const PATH = "/v1/clusters/prod/project";
const content = gzipSync(JSON.stringify({ "app.cjs": "// code" })).toString("base64");

let server: TestServer;
let customer: string;
beforeEach(async () => {
  server = await TestServer.start();
  customer = await server.key("customer", { prod: "admin" });
  const changedBy = { actor: "person:vendor", atMs: 1, isGlobalAdmin: true };
  await server.asUser(customer, "PUT", PATH, { content, changedBy });
});
afterEach(() => server.stop());

const restore = (secret: string, ...options: string[]): ReturnType<typeof runCli> =>
  runCli(
    ["cluster", "restore-project", "prod", "--directory", join(server.folder, "copy"), ...options],
    { ...server.environment, HOME: server.folder, MIRRORFARM_SECRET: secret },
  );

test("the audit log has each write and read of the project", async () => {
  expect((await restore(customer)).status).toBe(0);
  const { entries } = AuditPage.parse((await server.admin("GET", "/v1/audit?limit=2")).json);
  const actor = "person:machine-key/customer";
  expect(entries).toMatchObject([
    { actor, command: `mirrorfarm api GET ${PATH}` },
    { actor, command: `mirrorfarm api PUT ${PATH} --data -`, changes: [{ path: "sha256" }] },
  ]);
});

test("a project from one cluster's admin needs a confirmation from anyone else", async () => {
  for (const secret of [server.secret, await server.key("customer", { prod: "admin" })]) {
    const refused = await restore(secret);
    expect(refused.status).toBe(2);
    expect(refused.all).toMatch(/machine-key\/customer, an admin of prod .*--yes --confirm prod/s);
  }
  expect(existsSync(join(server.folder, "copy"))).toBe(false);
  expect((await restore(server.secret, "--yes", "--confirm", "prod")).status).toBe(0);
  expect(existsSync(join(server.folder, "copy/app.cjs"))).toBe(true);
});

test("a project from an admin of all clusters names its author, and needs no confirmation", async () => {
  await server.admin("PUT", PATH, { content });
  const all = expect.stringContaining("by person:machine-key, an admin of all clusters");
  expect(await restore(customer)).toMatchObject({ status: 0, all });
});

test.each([
  ["truncated", content.slice(0, 20)],
  ["not JSON", gzipSync("{").toString("base64")],
  ["without files", gzipSync("[1]").toString("base64")],
])("a copy that is %s is reported as damaged, and restores nothing", async (_, damaged) => {
  await server.admin("PUT", PATH, { content: damaged });
  const all = expect.stringMatching(/is damaged.*cluster update/s);
  expect(await restore(customer)).toMatchObject({ status: 1, all });
  expect(existsSync(join(server.folder, "copy"))).toBe(false);
});
