/** Tests sign-in, cookies and the audit log against the real listener. */

import { beforeAll, describe, expect, test } from "vitest";
import { AuditPage, KeyWithSecret, Me, PersonWithPassword } from "#model/contract/access/users.ts";
import { serverForFile } from "../../testing/server-for-file.ts";
import { type Answer, call } from "../../testing/test-server.ts";

const NAME = "farm.example";
const PASSWORD = "seven small boats at sea";

let host = "";
const server = await serverForFile({ names: [NAME] });
beforeAll(() => {
  host = `${NAME}:${new URL(server.served.apiUrl).port}`;
});

/** A remote browser with a cookie jar, behind a TLS-terminating proxy. */
class Browser {
  readonly #cookies = new Map<string, string>();

  get cookie(): string {
    return [...this.#cookies].map(([name, value]) => `${name}=${value}`).join("; ");
  }

  async send(method: string, path: string, body?: object): Promise<Answer> {
    const response = await call(method, `${server.served.apiUrl}${path}`, {
      headers: {
        host,
        cookie: this.cookie,
        origin: `https://${host}`,
        "sec-fetch-site": "same-origin",
        "x-forwarded-for": "203.0.113.9",
        "idempotency-key": "a-key",
        ...(body === undefined ? {} : { "content-type": "application/json" }),
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    for (const text of [response.headers["set-cookie"] ?? []].flat()) {
      const [name = "", value = ""] = text.split(";")[0]?.split("=") ?? [];
      if (text.includes("Max-Age=0")) this.#cookies.delete(name);
      else this.#cookies.set(name, value);
    }
    return response;
  }

  signIn(name: string, password: string): Promise<Answer> {
    return this.send("POST", "/v1/session", { name, password });
  }

  /** Returns the new user's temporary password. */
  async addUser(name: string, grants: object): Promise<string> {
    const created = await this.send("POST", "/v1/people", { name, grants });
    return PersonWithPassword.parse(created.json).password;
  }
}
const entries = async () => {
  const page = await server.admin("GET", "/v1/audit?limit=200");
  return { text: page.text, all: AuditPage.parse(page.json).entries };
};

describe("user management on a new control plane (sequential steps)", () => {
  const browser = new Browser();
  const secrets: string[] = [];

  test("the printed URL makes the first admin, once", async () => {
    const url = new URL(server.served.welcomeUrl ?? "");
    const token = url.hash.slice(1);
    secrets.push(token, PASSWORD, server.secret);
    // Browsers do not send the fragment, so the token stays out of proxy logs.
    expect(url.search).toBe("");
    expect((await browser.send("GET", "/v1/sign-in")).json).toMatchObject({ isFirstRun: true });
    const request = { token, name: "ann", password: PASSWORD };
    const created = await browser.send("POST", "/v1/first-admin", request);
    expect(created.status).toBe(200);
    expect((await browser.send("GET", "/v1/sign-in")).json).toMatchObject({ isFirstRun: false });
    const again = await new Browser().send("POST", "/v1/first-admin", { ...request, name: "eve" });
    expect(again.json).toMatchObject({ code: "badToken" });
    expect(Me.parse((await browser.send("GET", "/v1/me")).json)).toMatchObject({
      name: "ann",
      grants: { "*": "admin" },
    });
    await server.restart();
    expect(server.served.welcomeUrl).toBeNull();
    expect((await browser.send("GET", "/v1/me")).status).toBe(200);
  });

  test("a remote browser gets host-bound, HTTPS-only cookies", async () => {
    const response = await browser.signIn("Ann ", PASSWORD);
    const cookies = [response.headers["set-cookie"] ?? []].flat();
    expect(cookies).toHaveLength(2);
    for (const cookie of cookies) {
      expect(cookie).toMatch(/^__Host-mirrorfarm_/);
      for (const part of ["Path=/", "HttpOnly", "Secure", "SameSite=Strict"]) {
        expect(cookie.split("; ")).toContain(part);
      }
    }
    expect(response.headers["strict-transport-security"]).toBe("max-age=31536000");
  });

  test("a wrong name and a wrong password return the same error", async () => {
    const responses = await Promise.all(
      ["ann", "nobody"].map((name) => new Browser().signIn(name, "a wrong password")),
    );
    const [known, unknown] = responses.map(({ json }) => ({ ...Object(json), requestId: "" }));
    expect(known).toMatchObject({ code: "notSignedIn" });
    expect(known).toEqual(unknown);
  });

  test("a new user has no access until they change the temporary password", async () => {
    const password = await browser.addUser("bob", { prod: "operator" });
    const bob = new Browser();
    await bob.signIn("bob", password);
    expect((await bob.send("GET", "/v1/clusters/prod")).status).toBe(403);
    expect(Me.parse((await bob.send("GET", "/v1/me")).json).mustChangePassword).toBe(true);
    const next = "eight large ships ashore";
    secrets.push(password, next);
    const changed = await bob.send("PUT", "/v1/me/password", { current: password, next });
    expect(changed.status).toBe(200);
    expect((await bob.send("GET", "/v1/clusters/prod")).status).toBe(200);
    const path = "/v1/clusters/prod/modules/none/commands";
    expect((await bob.send("POST", path, { kind: "force-primary" })).status).toBe(403);
  });

  test("signing out ends the session at the server too", async () => {
    const other = new Browser();
    await other.signIn("ann", PASSWORD);
    const { cookie } = other;
    expect((await other.send("DELETE", "/v1/session")).status).toBe(200);
    const replayed = await call("GET", `${server.served.apiUrl}/v1/me`, {
      headers: { host, cookie },
    });
    expect(replayed.status).toBe(401);
  });

  test("users cannot change their own role, and a removed user loses access immediately", async () => {
    const own = await browser.send("PUT", "/v1/people/local:ann", { grants: { "*": "viewer" } });
    expect(own.json).toMatchObject({ code: "refused" });
    const password = await browser.addUser("cid", { "*": "admin" });
    secrets.push(password);
    const cid = new Browser();
    await cid.signIn("cid", password);
    expect((await cid.send("GET", "/v1/me")).status).toBe(200);
    expect((await browser.send("DELETE", "/v1/people/local:cid")).status).toBe(200);
    expect((await cid.send("GET", "/v1/me")).status).toBe(401);
  });

  test("each change is audited with its actor, address, command and differences", async () => {
    const created = await browser.send("POST", "/v1/keys", {
      name: "ci",
      grants: { prod: "operator" },
      expiresInMs: 86_400_000,
    });
    secrets.push(KeyWithSecret.parse(created.json).secret);
    await browser.send("PUT", "/v1/people/local:bob", { grants: { prod: "viewer" } });
    await browser.send("PUT", "/v1/clusters/prod", { timers: "fast" });
    const token = await browser.send("POST", "/v1/clusters/prod/tokens", { node: "node1" });
    secrets.push(String(Object(token.json).token));
    const { all, text } = await entries();
    expect(all.slice(0, 4).reverse()).toMatchObject([
      { command: "mirrorfarm key create ci --role prod=operator --for 1d" },
      {
        actor: "person:ann",
        actorId: "local:ann",
        address: "203.0.113.9",
        outcome: "done",
        command: "mirrorfarm user grant bob --role prod=viewer",
        changes: [{ path: "grants.prod", before: "operator", after: "viewer" }],
      },
      {
        clusterId: "prod",
        command: `mirrorfarm api PUT /v1/clusters/prod --data '{"timers":"fast"}'`,
        changes: [{ path: "timers", before: "default", after: "fast" }],
      },
      { command: "mirrorfarm --cluster prod token create node1" },
    ]);
    const commands = all.map(({ command }) => command);
    expect(commands).toContain("first admin: ann");
    expect(commands).toContain("mirrorfarm user remove cid");
    for (const secret of secrets) expect(text).not.toContain(secret);
  });

  test("a refused request creates no audit entry", async () => {
    const before = (await entries()).all.length;
    await browser.send("DELETE", "/v1/people/local:nobody");
    await browser.send("PUT", "/v1/clusters/prod", { seenVersion: 999 });
    expect((await entries()).all).toHaveLength(before);
  });
});
