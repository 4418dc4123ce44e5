/** Rules that apply to every Azure operation. */
import { describe, expect, test } from "vitest";
import { startAzure } from "../testing/start-azure.ts";
import { startForEachTest } from "../testing/start-for-each-test.ts";
import { INTERFACES, OVERLAY_IP, ROUTE_TABLES } from "./two-vms.ts";

const azure = startForEachTest(startAzure);

const ROUTE = `${ROUTE_TABLES[0]}/routes/to-shop`;
const routeTo = (nextHopIpAddress: string) => ({
  properties: {
    addressPrefix: `${OVERLAY_IP}/32`,
    nextHopType: "VirtualAppliance",
    nextHopIpAddress,
  },
});

// "Track asynchronous Azure operations": "An asynchronous operation also returns a value for
// provisioningState that indicates the operation isn't finished"; Azure-AsyncOperation is the URL "for
// checking the ongoing status of the operation".
test("a change is visible immediately, but applied only when its operation completes", async () => {
  const started = await azure.send("PUT", ROUTE, routeTo("10.0.1.12"));
  expect(started.value.properties).toMatchObject({
    nextHopIpAddress: "10.0.1.12",
    provisioningState: "Updating",
  });
  expect((await azure.send("GET", started.operationPath)).value.status).toBe("InProgress");
  expect(azure.fabric.reachedFrom("clients", OVERLAY_IP)).toEqual(["node1"]);
  azure.time.advance(4_000);
  expect((await azure.send("GET", started.operationPath)).value.status).toBe("Succeeded");
  expect(azure.fabric.reachedFrom("clients", OVERLAY_IP)).toEqual(["node2"]);
});

// "Understand how Azure Resource Manager throttles requests": "the network resource provider returns
// 429 with the RetryableErrorDueToAnotherOperation error code when the target resource is locked by
// another operation".
test("a second change is rejected while the first is in progress", async () => {
  await azure.send("PUT", ROUTE, routeTo("10.0.1.12"));
  const refused = await azure.send("PUT", ROUTE, routeTo("10.0.1.11"));
  expect(refused).toMatchObject({ status: 429, code: "RetryableErrorDueToAnotherOperation" });
  azure.time.advance(4_000);
  expect((await azure.send("PUT", ROUTE, routeTo("10.0.1.11"))).status).toBe(200);
});

// "Troubleshoot Azure Microsoft.Network failed provisioning state": "Last operation on the resource
// wasn't successful"; "To restore succeeded state, execute another write (PUT) operation".
test("a failed operation leaves routing unchanged until the write is repeated", async () => {
  azure.server.faults.plan({ kind: "failLater", operation: "routes_createOrUpdate" });
  const started = await azure.send("PUT", ROUTE, routeTo("10.0.1.12"));
  azure.time.advance(4_000);
  const ended = await azure.send("GET", started.operationPath);
  expect(ended).toMatchObject({ status: 200, value: { status: "Failed" } });
  const table = await azure.send("GET", ROUTE_TABLES[0]);
  expect(table.value.properties?.provisioningState).toBe("Failed");
  expect(azure.fabric.reachedFrom("clients", OVERLAY_IP)).toEqual(["node1"]);
  await azure.send("PUT", ROUTE, routeTo("10.0.1.12"));
  azure.time.advance(4_000);
  expect(azure.fabric.reachedFrom("clients", OVERLAY_IP)).toEqual(["node2"]);
});

// REST reference, If-Match: "Specify the last-seen ETag value to prevent accidentally overwriting
// concurrent changes."
test("a write with a stale ETag is rejected", async () => {
  const { value } = await azure.send("GET", INTERFACES.node1);
  const ifMatch = { "if-match": value.etag ?? "" };
  expect((await azure.send("PUT", INTERFACES.node1, value, ifMatch)).status).toBe(200);
  azure.time.advance(4_000);
  const late = await azure.send("PUT", INTERFACES.node1, value, ifMatch);
  expect(late).toMatchObject({ status: 412, code: "PreconditionFailed" });
});

// "Understand how Azure Resource Manager throttles requests": writes 200 at once, then 10 a second.
test("a burst of calls is throttled until the token bucket refills", async () => {
  const absent = `${ROUTE_TABLES[0]}-of-nobody/routes/x`;
  for (let call = 0; call < 200; call += 1) await azure.send("PUT", absent, routeTo("10.0.1.12"));
  const refused = await azure.send("PUT", absent, routeTo("10.0.1.12"));
  expect(refused).toMatchObject({ status: 429, code: "TooManyRequests" });
  azure.time.advance(100);
  expect((await azure.send("PUT", absent, routeTo("10.0.1.12"))).code).toBe("ResourceNotFound");
});

describe("a caller", () => {
  const role = (...Actions: string[]) => ({
    Name: "test",
    IsCustom: true as const,
    Description: "",
    Actions,
    NotActions: [],
    DataActions: [],
    NotDataActions: [],
    AssignableScopes: ["/subscriptions/x"],
  });

  test("without a valid token gets 401", async () => {
    const response = await azure.send("GET", ROUTE_TABLES[0], undefined, {
      authorization: "Bearer x",
    });
    expect(response).toMatchObject({ status: 401, code: "ExpiredAuthenticationToken" });
  });

  // "Azure custom roles": an action that no role allows is not allowed.
  test("is limited to the actions of its role", async () => {
    await azure.restart({ role: role("Microsoft.Network/routeTables/read") });
    expect((await azure.send("GET", ROUTE_TABLES[0])).status).toBe(200);
    const refused = await azure.send("PUT", ROUTE, routeTo("10.0.1.12"));
    expect(refused).toMatchObject({ status: 403, code: "AuthorizationFailed" });
  });

  // "Azure permissions for Networking": `subnets/join/action` "Joins a virtual network".
  test("needs join permissions to write an interface", async () => {
    const actions = ["Microsoft.Network/networkInterfaces/read"];
    await azure.restart({
      role: role(...actions, "Microsoft.Network/networkInterfaces/write"),
    });
    const { value } = await azure.send("GET", INTERFACES.node1);
    const refused = await azure.send("PUT", INTERFACES.node1, value);
    expect(refused).toMatchObject({ status: 403, code: "LinkedAuthorizationFailed" });
  });
});
