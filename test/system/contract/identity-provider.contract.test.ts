/** Tests single sign-on against a real OpenID provider, including invalid and forged tokens. */

import { generateKeyPair, type JWTPayload } from "jose";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { Me, ProviderUrl } from "#model/contract/access/users.ts";
import { serverForFile } from "../../../functions/testing/server-for-file.ts";
import { type Answer, call } from "../../../functions/testing/test-server.ts";
import { CLIENT, TestProvider } from "./oidc/identity-provider.ts";

const server = await serverForFile();
const provider = await TestProvider.start(`${server.served.apiUrl}/signed-in`);
beforeAll(async () => {
  const configured = await server.admin("PUT", "/v1/provider", {
    name: "Our company",
    issuer: provider.issuer,
    clientId: CLIENT.id,
    clientSecret: CLIENT.secret,
    groups: { dba: { prod: "operator" }, bosses: { "*": "viewer" } },
  });
  expect(configured.status).toBe(200);
});
afterEach(() => {
  provider.mutate = (claims) => claims;
  provider.forger = null;
  provider.rejects = null;
  provider.user = { sub: "ann", groups: ["dba"] };
});
afterAll(() => provider.stop());

const cookieOf = ({ headers }: Answer): string =>
  [headers["set-cookie"] ?? []]
    .flat()
    .map((text) => text.split(";")[0])
    .join("; ");
const post = (path: string, cookie: string, body?: object) =>
  call("POST", `${server.served.apiUrl}${path}`, {
    headers: { cookie, "content-type": "application/json" },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });

async function begin(): Promise<{ url: string; cookie: string }> {
  const begun = await post("/v1/sign-in/provider", "");
  return { url: ProviderUrl.parse(begun.json).url, cookie: cookieOf(begun) };
}
const finish = (cookie: string, query: string) =>
  post("/v1/sign-in/provider/answer", cookie, { query });

async function signIn(): Promise<Answer> {
  const { url, cookie } = await begin();
  return finish(cookie, await provider.visit(url));
}
async function me(signedIn: Answer): Promise<Me> {
  const headers = { cookie: cookieOf(signedIn) };
  return Me.parse((await call("GET", `${server.served.apiUrl}/v1/me`, { headers })).json);
}

describe("single sign-on", () => {
  test("grants users the roles of their groups", async () => {
    expect((await call("GET", `${server.served.apiUrl}/v1/sign-in`)).json).toMatchObject({
      provider: "Our company",
    });
    const ann = await me(await signIn());
    expect(ann).toMatchObject({ name: "ann@127.0.0.1", grants: { prod: "operator" } });
    provider.user = { sub: "ann", groups: ["dba", "bosses", "others"] };
    const later = await me(await signIn());
    expect(later).toMatchObject({ id: ann.id, grants: { "*": "viewer", prod: "operator" } });
  });

  test("rejects a user without a role, and creates no account", async () => {
    provider.user = { sub: "eve", groups: ["others"] };
    expect((await signIn()).json).toMatchObject({ code: "forbidden" });
    const users = await server.admin("GET", "/v1/people");
    expect(users.text).not.toContain("eve");
  });

  test.each(["basic", "post"] as const)(
    "works if the provider rejects client_secret_%s",
    async (method) => {
      provider.rejects = method;
      expect((await signIn()).status).toBe(200);
    },
  );

  test.each([
    ["Google", {}, "--groups-claim email"],
    ["Entra ID above 200", { _claim_names: { groups: "src1" } }, "--groups-claim roles"],
  ])("suggests a fix if the provider sends no groups, like %s", async (_name, extra, remedy) => {
    provider.user = { sub: "bob" };
    provider.mutate = (claims) => ({ ...claims, ...extra });
    expect(await signIn()).toMatchObject({ status: 403, text: expect.stringContaining(remedy) });
  });

  test("uses PKCE with a fresh state and nonce each time", async () => {
    const [first, second] = [await begin(), await begin()].map(
      ({ url }) => new URL(url).searchParams,
    );
    expect(first?.get("code_challenge_method")).toBe("S256");
    for (const name of ["state", "nonce", "code_challenge"]) {
      expect(first?.get(name)).toHaveLength(43);
      expect(first?.get(name)).not.toBe(second?.get(name));
    }
  });

  test("completes only once, and only in the browser that started it", async () => {
    const original = await begin();
    const otherBrowser = await begin();
    const query = await provider.visit(original.url);
    expect((await finish("", query)).status).toBe(401);
    expect((await finish(otherBrowser.cookie, query)).status).toBe(401);
    expect((await finish(original.cookie, query)).status).toBe(200);
    expect((await finish(original.cookie, query)).status).toBe(401);
  });

  test("rejects a callback that names another issuer", async () => {
    const { url, cookie } = await begin();
    const query = new URLSearchParams(await provider.visit(url));
    query.set("iss", "https://evil.example");
    expect((await finish(cookie, `?${query}`)).status).toBe(401);
  });

  const hour = 3_600;
  test.each<[string, (claims: JWTPayload) => JWTPayload]>([
    ["of another issuer", (claims) => ({ ...claims, iss: "https://evil.example" })],
    ["for another audience", (claims) => ({ ...claims, aud: "another-client" })],
    ["that has expired", (claims) => ({ ...claims, exp: (claims.exp ?? 0) - 2 * hour })],
    ["with another nonce", (claims) => ({ ...claims, nonce: "x".repeat(43) })],
    ["without a nonce", ({ nonce: _, ...claims }) => claims],
  ])("rejects a token %s", async (_name, mutate) => {
    provider.mutate = mutate;
    const response = await signIn();
    expect(response.json).toMatchObject({ code: "notSignedIn" });
    expect(response.headers["set-cookie"]).toBeUndefined();
  });

  test("rejects a token signed with another key", async () => {
    provider.forger = (await generateKeyPair("RS256")).privateKey;
    expect((await signIn()).json).toMatchObject({ code: "notSignedIn" });
  });

  test("never returns the client secret, and rejects a plain HTTP issuer", async () => {
    const shown = await server.admin("GET", "/v1/provider");
    expect(shown.json).toMatchObject({ provider: { issuer: provider.issuer } });
    const audit = await server.admin("GET", "/v1/audit?limit=200");
    expect(`${shown.text}${audit.text}`).not.toContain(CLIENT.secret);
    const settings = { name: "x", clientId: CLIENT.id, groups: {} };
    const plain = await server.admin("PUT", "/v1/provider", {
      ...settings,
      issuer: "http://provider.example",
    });
    expect(plain.status).toBe(400);
  });
});
