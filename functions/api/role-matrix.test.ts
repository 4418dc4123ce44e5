/**
 * Tests every route with every kind of caller. Routes come from the server's OpenAPI document, so
 * new ones are covered automatically.
 */

import { beforeAll, describe, expect, test } from "vitest";
import * as z from "zod/mini";
import type { Grants } from "#model/contract/access/grants.ts";
import { KeyList } from "#model/contract/access/users.ts";
import { serverForFile } from "../testing/server-for-file.ts";
import { TestNode } from "../testing/test-node.ts";
import { type Answer, call } from "../testing/test-server.ts";

const Description = z.object({
  paths: z.record(
    z.string(),
    z.record(
      z.string(),
      z.object({
        "x-role": z.string(),
        "x-scope": z.enum(["cluster", "everywhere", "anywhere"]),
        requestBody: z.optional(z.unknown()),
      }),
    ),
  ),
});
interface DocumentedRoute {
  readonly method: string;
  readonly path: string;
  readonly role: string;
  readonly scope: "cluster" | "everywhere" | "anywhere";
  readonly hasBody: boolean;
}

const ROLES: readonly (string | undefined)[] = ["viewer", "operator", "admin"];
/** Grants by caller. `nowhere` is the cluster named in the request paths. */
const GRANTS: Readonly<Record<string, Grants>> = {
  viewer: { "*": "viewer" },
  operator: { "*": "operator" },
  admin: { "*": "admin" },
  "viewer-here": { nowhere: "viewer" },
  "operator-here": { nowhere: "operator" },
  "admin-here": { nowhere: "admin" },
  "admin-elsewhere": { test: "admin" },
  "operator-admin-here": { "*": "operator", nowhere: "admin" },
};
const CALLERS = ["nobody", "wrong secret", "node", ...Object.keys(GRANTS)];

let routes: readonly DocumentedRoute[] = [];
const secrets = new Map<string, string>([["wrong secret", "x".repeat(43)]]);

const server = await serverForFile();
const node = await TestNode.enrolled(server, "node1");
beforeAll(async () => {
  for (const [name, grants] of Object.entries(GRANTS)) {
    secrets.set(name, await server.key(name, grants));
  }
  const described = await call("GET", `${server.served.apiUrl}/openapi.json`);
  const { paths } = Description.parse(described.json);
  routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({
      method: method.toUpperCase(),
      path,
      role: operation["x-role"],
      scope: operation["x-scope"],
      hasBody: operation.requestBody !== undefined,
    })),
  );
});

/** Names nonexistent resources, so that authorized requests change nothing. */
const pathOf = ({ path }: DocumentedRoute): string =>
  path
    .replace("{c}", "nowhere")
    .replace("{m}", "none")
    .replace("{id}", "none")
    .concat(path.includes("self/co") ? "?waitMs=0" : "");

const isAgentRoute = (route: DocumentedRoute): boolean =>
  route.path.startsWith("/v1/nodes/") || route.path === "/v1/modules/{m}/votes";

async function send(route: DocumentedRoute, caller: string): Promise<Answer> {
  const path = pathOf(route);
  // No cluster has this version, so the request creates nothing.
  const body = route.hasBody ? { seenVersion: 99 } : undefined;
  if (caller === "node" && isAgentRoute(route)) return node.call(route.method, path, body);
  const secret = secrets.get(caller);
  const baseUrl = isAgentRoute(route) ? server.served.agentUrl : server.served.apiUrl;
  const options = {
    ca: server.served.caCertificate,
    headers: {
      ...(secret === undefined ? {} : { authorization: `Bearer ${secret}` }),
      ...(body === undefined ? {} : { "content-type": "application/json" }),
    },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  };
  return call(route.method, `${baseUrl}${path}`, options);
}

function isAuthorized({ role, scope, ...route }: DocumentedRoute, caller: string): boolean {
  if (isAgentRoute({ role, scope, ...route })) return role === "none" || caller === "node";
  // An invalid secret is rejected even on public routes.
  if (caller === "wrong secret") return false;
  if (role === "none") return true;
  const grants = GRANTS[caller];
  if (grants === undefined) return false;
  if (role === "person") return true;
  const scopes = { cluster: ["*", "nowhere"], everywhere: ["*"], anywhere: Object.keys(grants) };
  const ranks = scopes[scope].map((cluster) => ROLES.indexOf(grants[cluster]));
  return Math.max(...ranks) >= ROLES.indexOf(role);
}

describe("every route for every caller", () => {
  test("the document lists at least 45 routes", () => {
    expect(routes.length).toBeGreaterThanOrEqual(45);
  });

  test.each(CALLERS)(
    "every route allows or denies the caller %s according to its role",
    async (caller) => {
      const mismatches: string[] = [];
      for (const route of routes) {
        const response = await send(route, caller);
        const isDenied = response.status === 401 || response.status === 403;
        if (isDenied === isAuthorized(route, caller)) {
          mismatches.push(`${route.method} ${route.path} (${route.role}): ${response.status}`);
        }
        expect(response.status, `${route.method} ${route.path}`).toBeLessThan(500);
      }
      expect(mismatches).toEqual([]);
    },
  );

  test("node signatures are rejected on operator routes, and API keys on node routes", async () => {
    const signed = await node.call("GET", "/v1/clusters");
    expect(signed.status).toBe(404);
    const path = "/v1/nodes/self/configuration?waitMs=0";
    const response = await call("GET", `${server.served.agentUrl}${path}`, {
      ca: server.served.caCertificate,
      headers: { authorization: `Bearer ${server.secret}` },
    });
    expect(response.status).toBe(401);
  });

  test("commands that can lose data require the admin role", async () => {
    const operator = secrets.get("operator") ?? "";
    const path = "/v1/clusters/prod/modules/none/commands";
    const forced = await server.asUser(operator, "POST", path, { kind: "force-primary" });
    expect(forced.status).toBe(403);
    expect((await server.asUser(operator, "POST", path, { kind: "start" })).status).toBe(404);
  });

  test("the cluster list shows only clusters that the caller may view", async () => {
    await server.admin("PUT", "/v1/clusters/test", { nodes: [] });
    const visibleClusters = async (grants: Grants) => {
      const secret = await server.key("looks", grants);
      const response = await server.asUser(secret, "GET", "/v1/clusters");
      return z
        .object({ clusters: z.array(z.object({ id: z.string() })) })
        .parse(response.json)
        .clusters.map(({ id }) => id);
    };
    expect(await visibleClusters({ "*": "viewer" })).toEqual(["prod", "test"]);
    expect(await visibleClusters({ test: "admin" })).toEqual(["test"]);
  });

  test("a revoked API key is rejected", async () => {
    const secret = await server.key("guest", { "*": "viewer" });
    expect((await server.asUser(secret, "GET", "/v1/me")).status).toBe(200);
    const { keys } = KeyList.parse((await server.admin("GET", "/v1/keys")).json);
    const { id } = keys.find(({ name }) => name === "guest") ?? {};
    expect((await server.admin("DELETE", `/v1/keys/${id}`)).status).toBe(200);
    expect((await server.asUser(secret, "GET", "/v1/me")).status).toBe(401);
  });
});
