import {
  CreateRouteCommand,
  DescribeRouteTablesCommand,
  ReplaceRouteCommand,
} from "@aws-sdk/client-ec2";
import { expect, test } from "vitest";
import { refusalOf, startAws } from "../../testing/start-aws.ts";
import { startForEachTest } from "../../testing/start-for-each-test.ts";
import { INTERFACES, OVERLAY_IP, ROUTE_TABLES, VMS } from "../two-vms.ts";

const aws = startForEachTest(startAws);

const [TABLE] = ROUTE_TABLES;
const route = (address: string, node: "node1" | "node2") => ({
  RouteTableId: TABLE,
  DestinationCidrBlock: `${address}/32`,
  NetworkInterfaceId: INTERFACES[node],
});
async function routes() {
  const Filters = [{ Name: "route-table-id", Values: [TABLE] }];
  const response = await aws.ec2.send(new DescribeRouteTablesCommand({ Filters }));
  return response.RouteTables?.[0]?.Routes ?? [];
}

test("ReplaceRoute needs an existing route, and CreateRoute rejects one", async () => {
  const replace = new ReplaceRouteCommand(route("10.99.0.9", "node1"));
  const missing = await refusalOf(aws.ec2.send(replace));
  expect(missing).toMatch(/^InvalidParameterValue: There is no route defined/);
  const duplicate = new CreateRouteCommand(route(OVERLAY_IP, "node1"));
  expect(await refusalOf(aws.ec2.send(duplicate))).toMatch(/^RouteAlreadyExists/);
  await aws.ec2.send(new CreateRouteCommand(route("10.99.0.9", "node1")));
  expect(aws.fabric.reachedFrom(TABLE, "10.99.0.9")).toEqual([VMS.node1]);
});

// API_Route: "The blackhole state indicates that the route's target isn't available".
test("a route to a stopped instance is a blackhole", async () => {
  expect((await routes())[0]?.State).toBe("active");
  aws.cloud.change((previous) => {
    const off = { isRunning: false, addressesMax: 4 };
    const instances = { ...previous.ec2.instances, [VMS.node1]: off };
    return { ...previous, ec2: { ...previous.ec2, instances } };
  });
  expect((await routes())[0]?.State).toBe("blackhole");
});

// See "Source/destination checking".
test("an interface with source/destination checking drops routed packets", async () => {
  aws.cloud.change((previous) => {
    const { interfaces } = previous.ec2;
    const node1 = interfaces[INTERFACES.node1];
    if (node1 === undefined) throw new Error("no interface");
    const checking = { ...interfaces, [INTERFACES.node1]: { ...node1, sourceDestCheck: true } };
    return { ...previous, ec2: { ...previous.ec2, interfaces: checking } };
  });
  aws.time.advance(0);
  expect(aws.fabric.reachedFrom(TABLE, OVERLAY_IP)).toEqual([]);
});
