/** The plan's obstacles for an instance, with fake responses of the AWS clients. */
import { EC2Client, type IpPermission } from "@aws-sdk/client-ec2";
import { ElasticLoadBalancingV2Client } from "@aws-sdk/client-elastic-load-balancing-v2";
import { beforeEach, expect, test, vi } from "vitest";
import type { FoundVm, VmContext } from "../vm-cloud.ts";
import { readVm } from "./read-vm.ts";

const ID = "i-0a1b2c3d";
const ZONES = ["eu-west-1a", "eu-west-1b"];
const SUBNETS = ["subnet-0a1b2c31", "subnet-0a1b2c32"];

type Input = { readonly Filters?: readonly { Name: string; Values: string[] }[] };
/** By action. */
let responses: Record<string, object | ((input: Input) => object)>;

const from = (CidrIp: string): IpPermission => ({ IpProtocol: "-1", IpRanges: [{ CidrIp }] });
const admitting = (...IpPermissions: IpPermission[]): object => ({
  SecurityGroups: [{ GroupId: "sg-web", IpPermissions, IpPermissionsEgress: [from("0.0.0.0/0")] }],
});

beforeEach(() => {
  const nic = { Attachment: { DeviceIndex: 0 }, PrivateIpAddress: "10.0.1.5" };
  const instance = { InstanceType: "m6id.large", VpcId: "vpc-1", SubnetId: SUBNETS[0] };
  const Routes = [{ DestinationCidrBlock: "0.0.0.0/0", GatewayId: "igw-1" }];
  responses = {
    DescribeInstances: {
      Reservations: [{ Instances: [{ ...instance, NetworkInterfaces: [nic] }] }],
    },
    DescribeSecurityGroups: admitting(),
    DescribeSubnets: {
      Subnets: SUBNETS.map((SubnetId, index) => ({
        ...{ SubnetId, VpcId: "vpc-1", AvailabilityZone: ZONES[index] },
        AvailableIpAddressCount: 200,
      })),
    },
    DescribeRouteTables: { RouteTables: [{ Associations: [{ Main: true }], Routes }] },
    DescribeAvailabilityZones: { AvailabilityZones: ZONES.map((ZoneName) => ({ ZoneName })) },
    DescribeInstanceTypeOfferings: {
      InstanceTypeOfferings: ZONES.map((Location) => ({ Location })),
    },
  };
  async function send(command: { readonly input: Input }): Promise<object> {
    const response = responses[command.constructor.name.replace(/Command$/, "")] ?? {};
    return typeof response === "function" ? response(command.input) : response;
  }
  for (const { prototype } of [EC2Client, ElasticLoadBalancingV2Client])
    vi.spyOn(prototype as EC2Client, "send").mockImplementation(send as never);
});

const read = (): Promise<FoundVm> =>
  readVm({
    session: { environment: {} },
    request: { cloud: "aws", from: ID, region: "eu-west-1" },
  } as VmContext);

const obstacles = async (): Promise<string[]> =>
  (await read()).obstacles.map(({ loss, text }) => `${loss}: ${text}`);

test("an ordinary instance has no obstacle", async () => {
  expect(await read()).toMatchObject({ obstacles: [], subnets: SUBNETS });
});

test("an instance store blocks the plan", async () => {
  responses["DescribeInstanceTypes"] = { InstanceTypes: [{ InstanceStorageSupported: true }] };
  expect(await obstacles()).toEqual([expect.stringMatching(/^local-disk: the stop erases/)]);
});

test.each([
  ["one network ACL do not block", [SUBNETS], []],
  [
    "different network ACLs block",
    SUBNETS.map((id) => [id]),
    [`firewall: ${SUBNETS.join(" and ")} do not both have the network ACL of ${SUBNETS[0]}`],
  ],
])("subnets with %s the plan", async (_, acls, expected) => {
  responses["DescribeNetworkAcls"] = ({ Filters }: Input) => ({
    NetworkAcls: acls.filter((ids) => ids.some((id) => Filters?.[0]?.Values.includes(id))),
  });
  expect(await obstacles()).toEqual(expected);
});

const UNHEALTHY =
  "balancer: the nodes cannot replace the VM in web, because it passes no health check there";

test.each([
  ["healthy", ID, 1, []],
  ["unhealthy", ID, 0, [UNHEALTHY]],
  ["unavailable", "10.0.1.5", 0, [UNHEALTHY]],
  ["draining", ID, 0, []],
  ["unhealthy.draining", ID, 0, [UNHEALTHY]],
  ["unhealthy", "i-0f0f0f0f", 0, []],
])(
  "with the state %s, the target %s is replaced in %i target groups",
  async (State, Id, count, expected) => {
    const group = { TargetGroupName: "web", VpcId: "vpc-1", TargetType: "instance", Port: 80 };
    responses["DescribeTargetGroups"] = { TargetGroups: [group] };
    responses["DescribeTargetHealth"] = {
      TargetHealthDescriptions: [{ Target: { Id, Port: 80 }, TargetHealth: { State } }],
    };
    expect(await obstacles()).toEqual(expected);
    expect((await read()).server.balancers).toHaveLength(count);
  },
);

const BY_GROUP = { IpProtocol: "tcp", UserIdGroupPairs: [{ GroupId: "sg-elb" }] };

test.each<[string, string, IpPermission, number]>([
  ["ELB shop", "its security group", BY_GROUP, 1],
  ["ELB shop", "its subnet", from("10.0.9.0/24"), 1],
  ["ELB shop", "everybody", from("0.0.0.0/0"), 1],
  ["ELB shop", "a prefix list", { IpProtocol: "tcp", PrefixListIds: [{ PrefixListId: "pl" }] }, 1],
  ["ELB shop", "another subnet", from("10.0.8.0/24"), 0],
  ["ELB shop", "only UDP", { ...BY_GROUP, IpProtocol: "udp" }, 0],
  ["ELB app/shop/50dc6c495c0c9188", "its security group", BY_GROUP, 0],
])(
  "with the interfaces %j and a rule for %s, Classic Load Balancers are reported",
  async (Description, _, rule, count) => {
    responses["DescribeSecurityGroups"] = admitting(rule);
    responses["DescribeNetworkInterfaces"] = {
      NetworkInterfaces: ["10.0.9.7", "10.0.9.8"].map((PrivateIpAddress) => ({
        ...{ Description, PrivateIpAddress },
        Groups: [{ GroupId: "sg-elb" }],
      })),
    };
    const expected = expect.stringMatching(/^balancer: the Classic Load Balancer shop /);
    expect(await obstacles()).toEqual(Array(count).fill(expected));
  },
);
