import {
  AttachNetworkInterfaceCommand,
  DescribeNetworkInterfacesCommand,
  DetachNetworkInterfaceCommand,
} from "@aws-sdk/client-ec2";
import { expect, test } from "vitest";
import { refusalOf, startAws } from "../../testing/start-aws.ts";
import { startForEachTest } from "../../testing/start-for-each-test.ts";
import { INTERFACES, MOVING_INTERFACE, VMS } from "../two-vms.ts";

const aws = startForEachTest(startAws);

async function readInterface(id: string = MOVING_INTERFACE.id) {
  const Filters = [{ Name: "network-interface-id", Values: [id] }];
  const response = await aws.ec2.send(new DescribeNetworkInterfacesCommand({ Filters }));
  return response.NetworkInterfaces?.[0];
}
const attach = (DeviceIndex: number) =>
  new AttachNetworkInterfaceCommand({
    NetworkInterfaceId: MOVING_INTERFACE.id,
    InstanceId: VMS.node2,
    DeviceIndex,
  });
const detach = (AttachmentId = "") => new DetachNetworkInterfaceCommand({ AttachmentId });

// User guide, "Network interface life cycle": in-use, detaching, available, attaching, in-use.
test("an interface passes through detaching, available and attaching when it moves", async () => {
  await aws.ec2.send(detach((await readInterface())?.Attachment?.AttachmentId));
  expect((await readInterface())?.Attachment?.Status).toBe("detaching");
  expect(await refusalOf(aws.ec2.send(attach(1)))).toMatch(/^InvalidNetworkInterface.InUse/);
  aws.time.advance(10_000);
  expect((await readInterface())?.Status).toBe("available");
  await aws.ec2.send(attach(1));
  expect((await readInterface())?.Attachment?.Status).toBe("attaching");
  expect(aws.fabric.reached(MOVING_INTERFACE.address)).toEqual([]);
  aws.time.advance(10_000);
  expect((await readInterface())?.Attachment).toMatchObject({
    Status: "attached",
    InstanceId: VMS.node2,
  });
  expect(aws.fabric.reached(MOVING_INTERFACE.address)).toEqual([VMS.node2]);
});

// User guide: "You can't detach a primary network interface from an instance."
test("an instance's primary interface cannot be detached", async () => {
  const primaryAttachment = (await readInterface(INTERFACES.node1))?.Attachment?.AttachmentId;
  expect(await refusalOf(aws.ec2.send(detach(primaryAttachment)))).toMatch(
    /^OperationNotPermitted/,
  );
});

test("a used device index and a stale attachment id are rejected", async () => {
  const id = (await readInterface())?.Attachment?.AttachmentId;
  await aws.ec2.send(detach(id));
  aws.time.advance(10_000);
  expect(await refusalOf(aws.ec2.send(attach(0)))).toMatch(/^InvalidParameterValue/);
  expect(await refusalOf(aws.ec2.send(detach(id)))).toMatch(/^InvalidAttachmentID.NotFound/);
});
