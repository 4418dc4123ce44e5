/** Rules that apply to every Compute Engine call. */
import { expect, test } from "vitest";
import { startForEachTest } from "../testing/start-for-each-test.ts";
import { startGcp } from "../testing/start-gcp.ts";
import { GCP_STATE, OVERLAY_IP, PATHS } from "./two-vms.ts";

const gcp = startForEachTest(startGcp);

const ROUTE = "global/routes/to-shop";
const reasonOf = async (response: ReturnType<typeof gcp.request>) =>
  (await response).error?.errors[0]?.reason;

// "Handling API responses": a request that changes something is answered by an operation, which is
// PENDING or RUNNING until it is DONE.
test("a change is accepted immediately and applied later", async () => {
  expect(await gcp.request("DELETE", ROUTE)).toMatchObject({ status: "RUNNING" });
  expect(gcp.fabric.reached(OVERLAY_IP)).toHaveLength(1);
  gcp.time.advance(GCP_STATE.operationMs);
  expect(gcp.fabric.reached(OVERLAY_IP)).toHaveLength(0);
});

test("a second change of a resource is rejected while the first is in progress", async () => {
  await gcp.request("DELETE", ROUTE);
  expect(await reasonOf(gcp.request("DELETE", ROUTE))).toBe("resourceNotReady");
});

// Operation.error: "If errors are generated during processing of the operation, this field will be
// populated."
test("an accepted operation can fail without effect", async () => {
  gcp.server.faults.plan({ kind: "failLater" });
  expect(await gcp.change("DELETE", ROUTE)).toBe("INTERNAL_ERROR");
  expect(gcp.fabric.reached(OVERLAY_IP)).toHaveLength(1);
});

// "Compute Engine rate quotas": "you receive a 403 error with the reason rateLimitExceeded"; "the quota
// refills at the start of the next synchronized interval".
test("requests above the quota are throttled until the next minute", async () => {
  for (let count = 0; count < 1500; count += 1) {
    const call = { operation: "compute.instances.get", isAuthenticated: true, rate: null };
    gcp.cloud.refusalOf({ ...call, input: { parameters: {}, body: null } });
  }
  expect(await reasonOf(gcp.request("GET", PATHS.node1))).toBe("rateLimitExceeded");
  gcp.time.advance(60_000);
  expect(await gcp.request("GET", PATHS.node1)).toMatchObject({ status: "RUNNING" });
});

// "IAM permissions" of each method's reference.
test("a caller is limited to the permissions of its role", async () => {
  await gcp.restart({ permissions: ["compute.instances.get"] });
  expect(await gcp.request("GET", PATHS.node1)).toMatchObject({ status: "RUNNING" });
  expect(await reasonOf(gcp.request("DELETE", ROUTE))).toBe("forbidden");
});
