import { mkdirSync, writeFileSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { beforeAll, describe, expect, test } from "vitest";
import { serverForFile } from "../../testing/server-for-file.ts";
import { call } from "../../testing/test-server.ts";

let cookie = "";
const server = await serverForFile();
beforeAll(async () => {
  const folder = join(server.folder, "console");
  mkdirSync(join(folder, "assets"), { recursive: true });
  writeFileSync(join(folder, "index.html"), "<!doctype html><title>console</title>");
  writeFileSync(join(folder, "assets", "index-1a2b.js"), "export {};");
  writeFileSync(join(server.folder, "outside.txt"), "outside");
  const signIn = await call("GET", server.served.url);
  cookie = String(signIn.headers["set-cookie"]?.[0]).split(";")[0] ?? "";
});

const get = (path: string, headers: Record<string, string> = {}) =>
  call("GET", `${server.served.apiUrl}${path}`, { headers });
const put = (headers: Record<string, string>) =>
  call("PUT", `${server.served.apiUrl}/v1/clusters/other`, {
    headers: { "content-type": "application/json", ...headers },
    body: "{}",
  });
const ownOrigin = () => server.served.apiUrl;

describe("the operator listener", () => {
  test("rejects unknown Host headers to prevent DNS rebinding", async () => {
    const { port } = new URL(server.served.apiUrl);
    for (const host of ["evil.example", `evil.example:${port}`, "127.0.0.1", "127.0.0.1:1"]) {
      expect((await get("/v1/health", { host })).json).toMatchObject({ code: "hostRefused" });
    }
    for (const host of [`localhost:${port}`, `127.0.0.1:${port}`, `LOCALHOST:${port}`]) {
      expect((await get("/v1/health", { host })).status).toBe(200);
    }
  });

  test("rejects cross-origin requests", async () => {
    const foreign = ["https://evil.example", "null", "http://127.0.0.1:1"];
    for (const origin of foreign) {
      expect((await put({ cookie, origin })).json).toMatchObject({ code: "originRefused" });
      expect((await get("/v1/clusters", { cookie, origin })).status).toBe(403);
    }
    for (const site of ["cross-site", "same-site"]) {
      const headers = { cookie, "sec-fetch-site": site };
      expect((await put(headers)).json).toMatchObject({ code: "originRefused" });
      expect((await get("/v1/clusters", headers)).json).toMatchObject({ code: "originRefused" });
    }
  });

  test("allows a cross-site link to open the console", async () => {
    const page = await get("/c/prod", { "sec-fetch-site": "cross-site" });
    expect(page.status).toBe(200);
    expect(page.text).toContain("<title>console</title>");
  });

  test("accepts cookie-authenticated changes only from the same origin", async () => {
    expect((await put({ cookie })).json).toMatchObject({ code: "originRefused" });
    expect((await put({ cookie, origin: ownOrigin() })).status).toBe(200);
    expect((await put({ cookie, "sec-fetch-site": "same-origin" })).status).toBe(200);
  });

  test("exchanges the secret for an HttpOnly, SameSite cookie", async () => {
    const response = await call("GET", server.served.url);
    expect(response.status).toBe(303);
    expect(response.headers["location"]).toBe("/");
    const setCookie = String(response.headers["set-cookie"]?.[0]);
    expect(setCookie).toContain("HttpOnly");
    expect(setCookie).toContain("SameSite=Strict");
    expect(setCookie).not.toContain(server.secret);
    expect((await get("/v1/me", { cookie })).status).toBe(200);
    expect((await get(`/?secret=${"x".repeat(43)}`)).status).toBe(401);
  });

  test("refuses a cookie that was changed", async () => {
    const [name, value = ""] = cookie.split("=", 2);
    const [account, secret = ""] = value.split(".");
    const forged = [
      `${account}.${secret.slice(0, -1)}`,
      `${account}.${"A".repeat(43)}`,
      `local:ann.${secret}`,
      `${account}.`,
      account,
    ];
    for (const text of forged) {
      expect((await get("/v1/me", { cookie: `${name}=${text}` })).status).toBe(401);
    }
  });

  test("sends security headers with every response", async () => {
    for (const path of ["/", "/v1/health", "/v1/nothing", "/assets/index-1a2b.js"]) {
      const { headers } = await get(path);
      expect(headers["content-security-policy"]).toContain("default-src 'self'");
      expect(headers["content-security-policy"]).not.toContain("unsafe");
      expect(headers["x-content-type-options"]).toBe("nosniff");
      expect(headers["referrer-policy"]).toBe("no-referrer");
    }
  });

  test("serves the console's files and nothing outside its folder", async () => {
    const asset = await get("/assets/index-1a2b.js");
    expect(asset.headers["cache-control"]).toContain("immutable");
    expect((await get("/assets/missing.js")).status).toBe(404);
    const { hostname, port } = new URL(server.served.apiUrl);
    for (const path of [
      "/../outside.txt",
      "/..%2foutside.txt",
      "/assets/../../outside.txt",
      "//etc/passwd",
    ]) {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        request({ hostname, port, path }, resolve).on("error", reject).end();
      });
      const text = await readText(response);
      expect(text).not.toContain("outside");
      expect(text).not.toContain("root:");
    }
  });
});

describe("a hostile request", () => {
  const secret = () => ({ authorization: `Bearer ${server.secret}` });
  const path = "/v1/clusters/prod/modules/shop/commands";
  const post = (body: string | Uint8Array, type = "application/json") =>
    call("POST", `${server.served.apiUrl}${path}`, {
      headers: { ...secret(), "content-type": type, "idempotency-key": "k" },
      body,
    });

  test("with an oversized body is rejected before the body is read", async () => {
    const declared = await raw(
      `POST ${path} HTTP/1.1\r\nhost: ${new URL(server.served.apiUrl).host}\r\nauthorization: Bearer ${server.secret}\r\ncontent-type: application/json\r\ncontent-length: 1000000000\r\n\r\n`,
    );
    expect(declared).toContain("413");
    expect((await post(`"${"x".repeat(300_000)}"`)).status).toBe(413);
  });

  test("without authentication is rejected before the body is read", async () => {
    const { host } = new URL(server.served.apiUrl);
    const head = `PUT ${path.replace("commands", "configuration")} HTTP/1.1\r\nhost: ${host}`;
    // The server must respond although the body never arrives.
    const response = await raw(`${head}\r\ncontent-length: 1000000\r\n\r\n`);
    expect(response).toContain(" 401 ");
  });

  test("with an invalid body is rejected without echoing long values", async () => {
    const secret = JSON.stringify({ kind: "explode".repeat(6) });
    const bad = ["", "{", "[".repeat(100_000), "\ufeff{}", secret, "null", "[]"];
    for (const body of bad) {
      const response = await post(body);
      expect(response.status, body.slice(0, 20)).toBe(400);
      expect(response.text).not.toContain("explode");
    }
    expect((await post(new Uint8Array([0x22, 0xff, 0x22]))).status).toBe(400);
    expect((await post("{}", "text/plain")).status).toBe(415);
  });

  test("with a __proto__ key does not pollute prototypes", async () => {
    const response = await post('{"kind":"start","__proto__":{"role":"admin"},"constructor":1}');
    expect(response.json).toMatchObject({ code: "notFound" });
    expect(Reflect.get({}, "role")).toBeUndefined();
  });

  test("cannot set an API key's id or owner", async () => {
    const key = { name: "x", grants: { "*": "viewer" }, expiresInMs: 60_000 };
    const created = await server.admin("POST", "/v1/keys", { ...key, id: "y", accountId: "z" });
    expect(created.json).toMatchObject({ key: { name: "x", madeBy: "machine-key" } });
    expect(created.json).not.toMatchObject({ key: { id: "y" } });
  });

  test("with an invalid path, method or number gets an error without a stack trace", async () => {
    const cases = [
      ["GET", "/v1/clusters/UPPER", 404],
      ["POST", "/v1/health", 404],
      ["GET", "/v1/clusters/prod/changes?after=-1", 400],
      ["GET", "/v1/clusters/prod/changes?after=1e400", 400],
      ["GET", "/v1/clusters/prod/events?limit=1000000000", 400],
      ["GET", "/v1/clusters/prod/events?limit=x", 400],
    ] as const;
    for (const [method, target, status] of cases) {
      const response = await call(method, `${server.served.apiUrl}${target}`, {
        headers: secret(),
      });
      expect(response.status, target).toBe(status);
      expect(response.text).not.toMatch(/node_modules|\.ts:| {4}at /);
    }
  });

  test("with conflicting lengths or an oversized header is rejected", async () => {
    const { host } = new URL(server.served.apiUrl);
    const smuggled = await raw(
      `POST /v1/health HTTP/1.1\r\nhost: ${host}\r\ncontent-length: 5\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n`,
    );
    expect(smuggled).toContain("400");
    const long = await raw(`GET / HTTP/1.1\r\nhost: ${host}\r\nx: ${"y".repeat(40_000)}\r\n\r\n`);
    expect(long).toContain("431");
    expect(await raw(`TRACE / HTTP/1.1\r\nhost: ${host}\r\n\r\n`)).not.toContain(" 200 ");
  });

  /** Sends raw bytes and returns the start of the response. */
  function raw(text: string): Promise<string> {
    const { hostname, port } = new URL(server.served.apiUrl);
    return new Promise((resolve, reject) => {
      const socket = connect({ host: hostname, port: Number(port) });
      socket.setTimeout(5_000, () => socket.destroy(new Error("no answer")));
      socket.on("error", reject);
      socket.once("data", (chunk) => {
        resolve(chunk.toString("latin1").slice(0, 200));
        socket.destroy();
      });
      socket.write(text);
    });
  }
});
