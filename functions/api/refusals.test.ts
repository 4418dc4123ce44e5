import { beforeEach, expect, test, vi } from "vitest";
import { KeyList } from "#model/contract/access/users.ts";
import { failure } from "#model/contract/errors.ts";
import { serverForFile } from "../testing/server-for-file.ts";
import { call } from "../testing/test-server.ts";
import { REFUSAL_LINES_MAX, RefusalLog } from "./http/refusal-log.ts";

let log = "";

const server = await serverForFile();
beforeEach(() => {
  log = "";
  const write = vi.spyOn(process.stderr, "write").mockImplementation((text) => {
    log += String(text);
    return true;
  });
  return () => write.mockRestore();
});

const JSON_TYPE = { "content-type": "application/json" };
const signIn = (name: string) =>
  call("POST", `${server.served.apiUrl}/v1/session`, {
    headers: JSON_TYPE,
    body: JSON.stringify({ name, password: "not the password" }),
  });
const keysOf = async (secret: string) =>
  KeyList.parse((await server.asUser(secret, "GET", "/v1/keys")).json).keys;

test("an API key can list and revoke only its owner's keys that have no further permissions", async () => {
  const admin = await server.key("admin", { "*": "admin" });
  await server.key("elsewhere", { test: "viewer" });
  await server.key("weaker", { prod: "viewer" });
  const own = await server.key("own", { prod: "operator" });
  const all = await keysOf(admin);
  const revoke = async (name: string) => {
    const id = all.find((key) => key.name === name)?.id;
    return (await server.asUser(own, "DELETE", `/v1/keys/${id}`)).status;
  };
  expect([await revoke("admin"), await revoke("elsewhere")]).toEqual([403, 403]);
  expect((await keysOf(own)).map(({ name }) => name).sort()).toEqual(["own", "weaker"]);
  expect([await revoke("weaker"), await revoke("own")]).toEqual([200, 200]);
  expect((await keysOf(admin)).map(({ name }) => name).sort()).toEqual(["admin", "elsewhere"]);
});

test("a refused change is logged as refused, with its user text on one line", async () => {
  const request = { kind: "maintenance-on", reason: "x\nC forged\u001b[2J" };
  await server.admin("POST", "/v1/clusters/prod/modules/none/commands", request);
  expect(log.trimEnd().split("\n")).toEqual([
    expect.stringContaining("--reason 'x\\u000aC forged\\u001b[2J' (requested)"),
    expect.stringMatching(/audit req_\w+ refused: module none not found/),
    expect.stringMatching(/refused req_\w+ person:\S+ from 127.0.0.1: POST \S+ 404 notFound/),
  ]);
});

test("failed sign-ins, invalid keys and missing roles are logged without secrets", async () => {
  const wrong = "s".repeat(43);
  const viewer = await server.key("viewer", { "*": "viewer" });
  await signIn("ann");
  await call("GET", `${server.served.apiUrl}/?secret=${wrong}`);
  await server.asUser(wrong, "GET", "/v1/me");
  await server.asUser(viewer, "GET", "/v1/people");
  expect(log).toContain('127.0.0.1: POST /v1/session 401 notSignedIn: sign-in failed for "ann"');
  expect(log).toContain("GET / 401 notSignedIn: sign-in failed");
  expect(log).toContain("anonymous from 127.0.0.1: GET /v1/me 401");
  expect(log).toContain("/viewer from 127.0.0.1: GET /v1/people 403 forbidden");
  for (const secret of [wrong, viewer, "not the password"]) expect(log).not.toContain(secret);
});

test("a throttled sign-in says when to retry", async () => {
  for (let attempt = 0; attempt < 30; attempt += 1) await signIn("bob");
  const { status, headers } = await signIn("bob");
  expect(status).toBe(429);
  expect(Number(headers["retry-after"])).toBeGreaterThan(600);
  expect(Number(headers["retry-after"])).toBeLessThanOrEqual(900);
});

test.each([
  ["[", "]"],
  ['{"a":', "}"],
])("JSON nested too deeply with %s is rejected with 400", async (open, close) => {
  const { status, text } = await call("PUT", `${server.served.apiUrl}/v1/clusters/prod`, {
    headers: { ...JSON_TYPE, authorization: `Bearer ${server.secret}` },
    body: `{"addressSettings":{"a":${open.repeat(20_000)}1${close.repeat(20_000)}}}`,
  });
  expect(status).toBe(400);
  expect(text).toContain("nested more than 32 levels");
});

test("a flood of refusals is counted, and does not hide other kinds", () => {
  const lines: string[] = [];
  let nowMs = 0;
  const refusals = new RefusalLog({ log: (_severity, text) => lines.push(text) }, () => nowMs);
  const request = { requestId: "req_1", method: "GET", path: "/v1/x", address: "::1" };
  const notFound = failure("notFound", "no such route");
  for (let count = 0; count < REFUSAL_LINES_MAX + 50; count += 1) refusals.add(request, notFound);
  refusals.add(request, failure("forbidden", "needs a role"));
  nowMs = 60_000;
  refusals.add(request, notFound);
  expect(lines.slice(REFUSAL_LINES_MAX)).toEqual([
    expect.stringContaining("too many refused requests (notFound)"),
    expect.stringContaining("403 forbidden"),
    "50 refused requests not logged (notFound)",
    expect.stringContaining("404 notFound"),
  ]);
});

test.each([
  ["Prod_1", 'invalid cluster name "Prod_1": use up to 63 lowercase'],
  ["prod/modules/my.shop", 'invalid module name "my.shop": use up to 63 letters'],
])("the invalid name in %s is reported with the naming rule", async (path, message) => {
  const { status, text } = await server.admin("GET", `/v1/clusters/${path}`);
  expect(status).toBe(404);
  expect(text.replaceAll("\\", "")).toContain(message);
});
