import {
  DeregisterTargetsCommand,
  DescribeTargetHealthCommand,
  RegisterTargetsCommand,
} from "@aws-sdk/client-elastic-load-balancing-v2";
import { beforeEach, expect, test } from "vitest";
import { refusalOf, startAws } from "../../testing/start-aws.ts";
import { startForEachTest } from "../../testing/start-for-each-test.ts";
import { TARGET_GROUP, VMS } from "../two-vms.ts";

const { node1, node2 } = VMS;
let healthyMachines: readonly string[] = [];
beforeEach(() => {
  healthyMachines = [node1];
});
const aws = startForEachTest(startAws, {
  passesProbe: (target) => healthyMachines.includes(target),
});

async function states() {
  const command = new DescribeTargetHealthCommand({ TargetGroupArn: TARGET_GROUP });
  const { TargetHealthDescriptions: descriptions = [] } = await aws.elb.send(command);
  return Object.fromEntries(
    descriptions.map((entry) => [entry.Target?.Id, entry.TargetHealth?.State]),
  );
}
const inputFor = (...ids: string[]) => ({
  TargetGroupArn: TARGET_GROUP,
  Targets: ids.map((Id) => ({ Id })),
});

// "Health checks for Network Load Balancer target groups": HealthyThresholdCount and
// UnhealthyThresholdCount are "the number of consecutive successful/failed health checks required".
test("traffic moves to the healthy target after consecutive health checks", async () => {
  expect(aws.fabric.reached(TARGET_GROUP)).toEqual([node1]);
  healthyMachines = [node2];
  aws.time.advance(5_000);
  expect(await states()).toEqual({ [node1]: "healthy", [node2]: "unhealthy" });
  aws.time.advance(6_000);
  expect(await states()).toEqual({ [node1]: "unhealthy", [node2]: "healthy" });
  expect(aws.fabric.reached(TARGET_GROUP)).toEqual([node2]);
});

// "If a target group contains only unhealthy registered targets, the load balancer routes requests
// to all its targets, regardless of their health status" (fail open).
test("traffic goes to all targets if none is healthy", async () => {
  healthyMachines = [];
  aws.time.advance(20_000);
  expect(await states()).toEqual({ [node1]: "unhealthy", [node2]: "unhealthy" });
  expect(aws.fabric.reached(TARGET_GROUP)).toEqual([node1, node2]);
});

// API_DeregisterTargets: "the load balancer stops sending requests to targets that are deregistering";
// the target is "draining" until the delay has passed.
test("a deregistered target drains, and a newly registered one is checked first", async () => {
  await aws.elb.send(new DeregisterTargetsCommand(inputFor(node1)));
  expect(await states()).toMatchObject({ [node1]: "draining" });
  aws.time.advance(30_000);
  expect(await states()).toEqual({ [node2]: "unhealthy" });
  await aws.elb.send(new RegisterTargetsCommand(inputFor(node1)));
  expect(await states()).toMatchObject({ [node1]: "initial" });
  aws.time.advance(20_000);
  expect(await states()).toMatchObject({ [node1]: "healthy" });
});

// API_RegisterTargets, errors: "InvalidTarget: The specified target does not exist, is not in the
// same VPC as the target group, or has an unsupported instance type"; TargetGroupNotFound.
test("an unknown target or target group is rejected", async () => {
  const unknown = await refusalOf(aws.elb.send(new RegisterTargetsCommand(inputFor("i-0a1b2c3d"))));
  expect(unknown).toMatch(/^InvalidTargetException/);
  const command = new DescribeTargetHealthCommand({ TargetGroupArn: `${TARGET_GROUP}0` });
  expect(await refusalOf(aws.elb.send(command))).toMatch(/^TargetGroupNotFoundException/);
});
