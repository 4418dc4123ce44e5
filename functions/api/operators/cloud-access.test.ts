import { beforeEach, expect, test } from "vitest";
import { serverForFile } from "../../testing/server-for-file.ts";

const PATH = "/v1/clusters/shop";
const DRIVER = "aws-secondary-ip";
const SETTINGS = {
  region: "eu-west-1",
  endpoint: "http://127.0.0.1:1",
  roleArn: "arn:aws:iam::123456789012:role/mirrorfarm/shop",
  nodes: { node1: { interface: "eni-0a1b2c3d" } },
  modules: { shop: { address: "10.0.1.50" } },
};
const APPROVED = {
  nodes: [{ id: "node1", addresses: {} }],
  addressDriver: DRIVER,
  addressSettings: SETTINGS,
};

const server = await serverForFile();
const clusterAdmin = await server.key("customer", { shop: "admin", "*": "operator" });
beforeEach(async () => {
  expect((await server.admin("PUT", PATH, APPROVED)).status).toBe(200);
});

test.each([
  { roleArn: "arn:aws:iam::123456789012:role/mirrorfarm/bank" },
  { roleArn: undefined },
  { endpoint: "http://127.0.0.1:2" },
  { modules: { shop: { address: "10.0.1.51" } } },
])("a cluster's admin cannot set %o, directly or by module", async (change) => {
  const settings = { ...SETTINGS, ...change };
  const modules = { shop: { driver: DRIVER, settings } };
  for (const body of [
    { addressSettings: settings },
    { addressDriver: "by-module", addressSettings: { modules } },
  ]) {
    const response = await server.asUser(clusterAdmin, "PUT", PATH, body);
    expect(response.status).toBe(403);
    expect(response.text).toContain("admin role in all clusters");
  }
});

test.each([APPROVED, { timers: "tolerant" }, { addressDriver: "none" }])(
  "a cluster's admin can keep or remove the driver (%#)",
  async (body) => {
    expect((await server.asUser(clusterAdmin, "PUT", PATH, body)).status).toBe(200);
  },
);
