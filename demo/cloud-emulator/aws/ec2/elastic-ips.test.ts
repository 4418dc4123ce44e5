import { AssociateAddressCommand, DescribeAddressesCommand } from "@aws-sdk/client-ec2";
import { expect, test } from "vitest";
import { refusalOf, startAws } from "../../testing/start-aws.ts";
import { startForEachTest } from "../../testing/start-for-each-test.ts";
import { ELASTIC_IP, INTERFACES, VMS } from "../two-vms.ts";

const aws = startForEachTest(startAws);

const associate = (node: "node1" | "node2", AllowReassociation: boolean) =>
  new AssociateAddressCommand({
    AllocationId: ELASTIC_IP.allocation,
    NetworkInterfaceId: INTERFACES[node],
    AllowReassociation,
  });
async function owner() {
  const Filters = [{ Name: "allocation-id", Values: [ELASTIC_IP.allocation] }];
  const response = await aws.ec2.send(new DescribeAddressesCommand({ Filters }));
  return response.Addresses?.[0]?.NetworkInterfaceId;
}

// API_AssociateAddress, AllowReassociation: "Specify false to ensure the operation fails if the
// Elastic IP address is already associated with another resource."
test("an Elastic IP moves in one call, but only with AllowReassociation", async () => {
  const refused = await refusalOf(aws.ec2.send(associate("node2", false)));
  expect(refused).toMatch(/^Resource.AlreadyAssociated/);
  expect(await owner()).toBe(INTERFACES.node1);
  await aws.ec2.send(associate("node2", true));
  expect(await owner()).toBe(INTERFACES.node2);
  expect(aws.fabric.reached(ELASTIC_IP.address)).toEqual([VMS.node2]);
});

// "This is an idempotent operation."
test("associating with the current holder succeeds with a new association id", async () => {
  const first = await aws.ec2.send(associate("node1", false));
  const second = await aws.ec2.send(associate("node1", false));
  expect(second.AssociationId).not.toBe(first.AssociationId);
  expect(await owner()).toBe(INTERFACES.node1);
});
