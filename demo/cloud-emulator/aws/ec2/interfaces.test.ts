import {
  AssignPrivateIpAddressesCommand,
  DescribeNetworkInterfacesCommand,
  type EC2Client,
} from "@aws-sdk/client-ec2";
import { describe, expect, test } from "vitest";
import { refusalOf, startAws } from "../../testing/start-aws.ts";
import { startForEachTest } from "../../testing/start-for-each-test.ts";
import { AWS_STATE, INTERFACES, VIP, VMS } from "../two-vms.ts";

const aws = startForEachTest(startAws);

const assign = (node: "node1" | "node2", address: string, AllowReassignment = true) =>
  new AssignPrivateIpAddressesCommand({
    NetworkInterfaceId: INTERFACES[node],
    PrivateIpAddresses: [address],
    AllowReassignment,
  });
async function holders(client: EC2Client, address: string): Promise<readonly unknown[]> {
  const Filters = [{ Name: "addresses.private-ip-address", Values: [address] }];
  const response = await client.send(new DescribeNetworkInterfacesCommand({ Filters }));
  return (response.NetworkInterfaces ?? []).map((nic) => nic.NetworkInterfaceId);
}

// API_AssignPrivateIpAddresses: "AllowReassignment: Indicates whether to allow an IP address that is
// already assigned to another network interface or instance to be reassigned".
describe("a secondary private address", () => {
  test("does not move without AllowReassignment", async () => {
    const refused = await refusalOf(aws.ec2.send(assign("node2", VIP, false)));
    expect(refused).toMatch(/^InvalidParameterValue: .*move is not allowed/);
    expect(await holders(aws.ec2, VIP)).toEqual([INTERFACES.node1]);
  });

  test("can be assigned again to its current holder", async () => {
    await aws.ec2.send(assign("node1", VIP));
    expect(await holders(aws.ec2, VIP)).toEqual([INTERFACES.node1]);
  });

  // User guide, "Secondary IP addresses for your EC2 instances": the address comes "from the IPv4
  // CIDR block range of the subnet for the network interface"; the primary one cannot be moved.
  test("must be in the subnet and must not be a primary address", async () => {
    expect(await refusalOf(aws.ec2.send(assign("node2", "10.0.2.9")))).toMatch(/address range/);
    expect(await refusalOf(aws.ec2.send(assign("node2", "10.0.1.11")))).toMatch(/not allowed/);
  });

  // "The number of secondary IP addresses that you can assign to an instance varies by type."
  test("is rejected if the interface has reached its limit", async () => {
    for (const last of [60, 61, 62]) await aws.ec2.send(assign("node2", `10.0.1.${last}`));
    const refused = await refusalOf(aws.ec2.send(assign("node2", "10.0.1.63")));
    expect(refused).toMatch(/^PrivateIpAddressLimitExceeded/);
  });
});

// "Remapping an IP address is an asynchronous operation."
test("routing changes after a delay", async () => {
  await aws.restart({ routingLagMs: 1_000 });
  await aws.ec2.send(assign("node2", VIP));
  expect(aws.fabric.reached(VIP)).toEqual([VMS.node1]);
  aws.time.advance(1_000);
  expect(aws.fabric.reached(VIP)).toEqual([VMS.node2]);
});

// "Eventual consistency in the Amazon EC2 API": a read after a write may not show it yet.
test("a read can return stale state", async () => {
  await aws.restart({ readLagMs: 500 });
  await aws.ec2.send(assign("node2", VIP));
  expect(await holders(aws.ec2, VIP)).toEqual([INTERFACES.node1]);
  aws.time.advance(500);
  expect(await holders(aws.ec2, VIP)).toEqual([INTERFACES.node2]);
});

// "Request throttling for the Amazon EC2 API": 50 writes at once, then 5 a second.
test("a burst of calls is throttled until the token bucket refills", async () => {
  for (let call = 0; call < 50; call += 1) await aws.ec2.send(assign("node1", VIP));
  const refused = await refusalOf(aws.ec2.send(assign("node1", VIP)));
  expect(refused).toMatch(/^RequestLimitExceeded/);
  aws.time.advance(200);
  await aws.ec2.send(assign("node1", VIP));
});

// "Policy evaluation logic": what no statement allows is denied.
test("a policy allows only the actions and resources that it names", async () => {
  const arn = `arn:aws:ec2:eu-west-1:*:network-interface/${INTERFACES.node2}`;
  const Action = ["ec2:AssignPrivateIpAddresses"];
  const Statement = [{ Effect: "Allow" as const, Action, Resource: [arn] }];
  await aws.restart({ policy: { Version: "2012-10-17", Statement } });
  await aws.ec2.send(assign("node2", VIP));
  expect(await refusalOf(aws.ec2.send(assign("node1", VIP)))).toMatch(/^UnauthorizedOperation/);
  expect(await refusalOf(holders(aws.ec2, VIP))).toMatch(/^UnauthorizedOperation/);
});

test("a stopped instance receives no packets", () => {
  aws.cloud.change((previous) => ({
    ...previous,
    ec2: { ...previous.ec2, instances: { ...AWS_STATE.ec2.instances, [VMS.node1]: STOPPED } },
  }));
  aws.time.advance(0);
  expect(aws.fabric.reached(VIP)).toEqual([]);
});
const STOPPED = { isRunning: false, addressesMax: 4 };
