/** EC2 describes the interfaces of a Classic Load Balancer, but not its instances. */
import {
  type IpPermission,
  type NetworkInterface,
  paginateDescribeNetworkInterfaces,
  type SecurityGroup,
} from "@aws-sdk/client-ec2";
import { contains } from "../../checks/findings.ts";
import type { AwsClients } from "../../operate/aws-clients.ts";
import type { Obstacle } from "../vm-cloud.ts";

/** The other kinds have descriptions such as `ELB app/NAME/ID`. */
const DESCRIPTION = /^ELB ([a-z0-9-]+)$/i;

/** The ranges of a prefix list are unknown here. */
const mayAdmit = (
  { IpProtocol = "", IpRanges = [], UserIdGroupPairs = [], PrefixListIds = [] }: IpPermission,
  { PrivateIpAddress = "", Groups = [] }: NetworkInterface,
): boolean =>
  ["tcp", "6", "-1"].includes(IpProtocol) &&
  (PrefixListIds.length > 0 ||
    IpRanges.some(({ CidrIp = "" }) => contains(CidrIp, PrivateIpAddress)) ||
    UserIdGroupPairs.some((pair) => Groups.some(({ GroupId }) => GroupId === pair.GroupId)));

/** One obstacle for each Classic Load Balancer of the VPC that the instance's `groups` admit. */
export async function classicBalancers(
  { ec2: client }: AwsClients,
  vpcId: string,
  groups: readonly SecurityGroup[],
): Promise<Obstacle[]> {
  const rules = groups.flatMap(({ IpPermissions = [] }) => IpPermissions);
  const Filters = [
    { Name: "vpc-id", Values: [vpcId] },
    { Name: "description", Values: ["ELB *"] },
  ];
  const names = new Set<string>();
  for await (const page of paginateDescribeNetworkInterfaces({ client }, { Filters })) {
    for (const nic of page.NetworkInterfaces ?? []) {
      const name = DESCRIPTION.exec(nic.Description ?? "")?.[1];
      if (name !== undefined && rules.some((rule) => mayAdmit(rule, nic))) names.add(name);
    }
  }
  return [...names].map((name) => ({
    loss: "balancer",
    text: `the Classic Load Balancer ${name} can reach the instance, and the nodes cannot replace the instance in it`,
    remedy: `list its instances with aws elb describe-instance-health --load-balancer-name ${name}. If this one is absent, add --accept balancer; otherwise first migrate to an Application or Network Load Balancer`,
  }));
}
