/** Reads an instance, and chooses the subnets and the routed address of the pair that takes its place. */
import {
  DescribeAddressesCommand,
  DescribeInstanceAttributeCommand,
  DescribeInstancesCommand,
  DescribeInstanceTypesCommand,
  DescribeKeyPairsCommand,
  DescribeNetworkAclsCommand,
  DescribeSecurityGroupsCommand,
  DescribeVolumesCommand,
  type Instance,
  type InstanceNetworkInterface,
} from "@aws-sdk/client-ec2";
import { GetInstanceProfileCommand, IAMClient } from "@aws-sdk/client-iam";
import { CliError, EXIT } from "../../../shared/exit.ts";
import { filter } from "../../address/read-aws.ts";
import { readVpc, zonesOffering } from "../../checks/aws.ts";
import { freeRoutedAddress, secondSubnet } from "../../checks/aws-network.ts";
import { accountOf, checked, REGIONS, subnetsOf } from "../../choices.ts";
import { AwsClients, reportAs } from "../../operate/aws-clients.ts";
import { fixedAddress, LOCAL_DISKS, severalKeys } from "../obstacles.ts";
import { type FoundVm, type Obstacle, present, type VmContext } from "../vm-cloud.ts";
import { checkInstance, groupWarnings } from "./check-instance.ts";
import { classicBalancers } from "./classic-balancers.ts";
import { type Balancers, readBalancers } from "./read-balancers.ts";

async function readInstance(aws: AwsClients, id: string, region: string) {
  const found = await aws.ec2.send(new DescribeInstancesCommand(filter("instance-id", [id])));
  const [instance] = found.Reservations?.flatMap(({ Instances = [] }) => Instances) ?? [];
  const nic = instance?.NetworkInterfaces?.find(({ Attachment }) => Attachment?.DeviceIndex === 0);
  if (instance !== undefined && nic !== undefined) return { instance, nic };
  throw new CliError(
    EXIT.notFound,
    `${region} has no instance ${id} in this account`,
    "check --region and AWS_PROFILE",
  );
}

async function readIdentity(aws: AwsClients, { IamInstanceProfile }: Instance) {
  const instanceProfile = IamInstanceProfile?.Arn;
  if (instanceProfile === undefined) return undefined;
  const iam = new IAMClient(aws.settings);
  iam.middlewareStack.add(reportAs("iam"));
  const InstanceProfileName = instanceProfile.split("/").at(-1);
  const { InstanceProfile } = await iam.send(
    new GetInstanceProfileCommand({ InstanceProfileName }),
  );
  const role = InstanceProfile?.Roles?.[0]?.Arn;
  return role === undefined ? undefined : { instanceProfile, role };
}

/** The largest comes first. */
async function readDisks({ ec2 }: AwsClients, id: string) {
  const found = await ec2.send(new DescribeVolumesCommand(filter("attachment.instance-id", [id])));
  const volumes = (found.Volumes ?? []).toSorted((a, b) => Number(b.Size) - Number(a.Size));
  return {
    diskGbs: volumes.map(({ Size = 0 }) => Size),
    keys: volumes.flatMap(({ KmsKeyId }) => KmsKeyId || []),
  };
}

/** A launch fails with a key pair that has been deleted. */
async function readKeyName({ ec2 }: AwsClients, { KeyName }: Instance) {
  if (!KeyName) return undefined;
  const found = await ec2.send(new DescribeKeyPairsCommand(filter("key-name", [KeyName])));
  return found.KeyPairs?.[0]?.KeyName;
}

async function readPublicAddress({ ec2 }: AwsClients, nic: InstanceNetworkInterface) {
  const host = nic.Association?.PublicIp;
  if (!host) return undefined;
  const found = await ec2.send(new DescribeAddressesCommand(filter("public-ip", [host])));
  const allocation = found.Addresses?.[0]?.AllocationId;
  const origin = nic.NetworkInterfaceId ?? "";
  return { host, existing: allocation === undefined ? undefined : { host, allocation, origin } };
}

async function hasLocalDisks({ ec2 }: AwsClients, { InstanceType }: Instance): Promise<boolean> {
  const found = await ec2.send(
    new DescribeInstanceTypesCommand({ InstanceTypes: present(InstanceType) }),
  );
  return found.InstanceTypes?.[0]?.InstanceStorageSupported === true;
}

async function shareNetworkAcl({ ec2 }: AwsClients, subnets: string[]): Promise<boolean> {
  const found = await ec2.send(
    new DescribeNetworkAclsCommand(filter("association.subnet-id", [...new Set(subnets)])),
  );
  return (found.NetworkAcls?.length ?? 0) <= 1;
}

async function placeNodes(
  aws: AwsClients,
  { request }: VmContext,
  instance: Instance,
  { region, zones: served }: Pick<Balancers, "zones"> & { readonly region: string },
) {
  const { SubnetId = "", InstanceType = "", VpcId } = instance;
  const vpc = await readVpc(aws.ec2, { region, subnets: [SubnetId] });
  const zones = (await zonesOffering(aws.ec2, InstanceType)).filter((zone) =>
    served.every((some) => some.includes(zone)),
  );
  const own = vpc.subnets.find((subnet) => subnet.SubnetId === SubnetId) ?? {};
  const subnets =
    subnetsOf(request.subnets, { cloud: "aws", region }) ??
    present(SubnetId, secondSubnet(vpc, own, zones)?.SubnetId);
  const routedAddress = request.routedAddress ?? freeRoutedAddress(vpc);
  const isUsable = (id: string): boolean =>
    vpc.subnets.some((one) => one.SubnetId === id && zones.includes(one.AvailabilityZone ?? ""));
  const obstacles = present<Obstacle>(
    (subnets.length !== 2 || !subnets.every(isUsable)) && {
      text: `the nodes need two subnets of ${VpcId} that are routed like ${SubnetId}, in two zones that offer ${InstanceType}${served.length > 0 ? " and that the instance's load balancers serve" : ""}`,
      remedy: `create one in another of the zones ${zones.join(", ")}, or name both with --subnets`,
    },
    !(await shareNetworkAcl(aws, [SubnetId, ...subnets])) && {
      loss: "firewall",
      text: `${subnets.join(" and ")} do not both have the network ACL of ${SubnetId}`,
      remedy: "name others with --subnets, or add --accept firewall if the rules are the same",
    },
    routedAddress === undefined && {
      text: "the VPC has routes to every address that Mirrorfarm would choose for private clients",
      remedy: "name an unused one with --routed-address",
    },
  );
  return { subnets, routedAddress, obstacles };
}

export async function readVm(context: VmContext): Promise<FoundVm> {
  const { session, request, controlPlane } = context;
  const id = checked("--from", request.from, [
    /^i-[0-9a-f]{8,17}$/,
    "an instance ID, such as i-0a1b2c3d",
  ]);
  accountOf(request, session.environment);
  const given = request.region ?? (session.environment["AWS_REGION"] || controlPlane.region);
  const region = checked("--region", given, REGIONS.aws);
  const aws = new AwsClients(session.terminal, region);
  const { instance, nic } = await readInstance(aws, id, region);
  const address = nic.PrivateIpAddress ?? "";
  const securityGroups = nic.Groups?.map(({ GroupId = "" }) => GroupId) ?? [];
  const [identity, { diskGbs, keys }, keyName, open, found, described, attribute] =
    await Promise.all([
      readIdentity(aws, instance),
      readDisks(aws, id),
      readKeyName(aws, instance),
      readPublicAddress(aws, nic),
      readBalancers(aws, instance.VpcId ?? "", [id, address]),
      aws.ec2.send(new DescribeSecurityGroupsCommand({ GroupIds: securityGroups })),
      aws.ec2.send(
        new DescribeInstanceAttributeCommand({ InstanceId: id, Attribute: "disableApiStop" }),
      ),
    ]);
  const { obstacles, ...placed } = await placeNodes(aws, context, instance, { ...found, region });
  const groups = described.SecurityGroups ?? [];
  const { HttpTokens, HttpPutResponseHopLimit: hopLimit = 1 } = instance.MetadataOptions ?? {};
  return {
    ...placed,
    region,
    vmSize: instance.InstanceType ?? "",
    isRunning: instance.State?.Name === "running",
    server: {
      id,
      name: instance.Tags?.find(({ Key }) => Key === "Name")?.Value || id,
      address,
      architecture: instance.Architecture === "arm64" ? "arm64" : "x64",
      diskGbs,
      diskKey: keys[0],
      publicAddress: open && {
        host: open.host,
        id: open.existing?.allocation,
        origin: open.existing && { interface: open.existing.origin },
      },
      balancers: found.balancers,
      props: {
        address,
        securityGroups,
        identity,
        kmsKey: keys[0],
        keyName,
        metadata: { requiresToken: HttpTokens !== "optional", hopLimit },
        targetGroups: found.balancers.flatMap((one) => (one.target === id ? one.id : [])),
        publicAddress: open && { existing: open.existing },
      },
    },
    rights: { firewall: securityGroups, identity: present(identity?.role) },
    obstacles: [
      ...checkInstance(instance, groups, attribute.DisableApiStop?.Value === true),
      ...present(open && !open.existing && fixedAddress(open.host, "it is no Elastic IP")),
      ...present((await hasLocalDisks(aws, instance)) && LOCAL_DISKS),
      ...severalKeys(keys),
      ...found.obstacles,
      ...(await classicBalancers(aws, instance.VpcId ?? "", groups)),
      ...obstacles,
    ],
    warnings: groupWarnings(groups, found.securityGroups),
  };
}
