import {
  type _InstanceType,
  DescribeAddressesCommand,
  DescribeAvailabilityZonesCommand,
  DescribeInstanceTypeOfferingsCommand,
  DescribeInstanceTypesCommand,
  DescribeNatGatewaysCommand,
  DescribeRouteTablesCommand,
  DescribeSubnetsCommand,
  DescribeVpcsCommand,
  EC2Client,
  paginateDescribeInstances,
} from "@aws-sdk/client-ec2";
import { GetServiceQuotaCommand, ServiceQuotasClient } from "@aws-sdk/client-service-quotas";
import { requestHandler } from "../aws-sdk.ts";
import type { Placement } from "../choices.ts";
import { newAddresses } from "../estimate.ts";
import { checkEbsKey } from "./aws-key.ts";
import { placeInVpc, type VpcFacts } from "./aws-network.ts";
import {
  cannotReadSubnets,
  type Findings,
  type Inspection,
  invalidSubnets,
  type Quota,
  type Subject,
} from "./findings.ts";

/** The families of the quota "Running On-Demand Standard instances". */
const STANDARD = /^([acdhimrtz]|im|is)\d/;

const filter = (Name: string, ...Values: string[]) => [{ Name, Values }];

export async function readVpc(
  ec2: EC2Client,
  choices: Pick<Subject["choices"], "subnets" | "region">,
): Promise<VpcFacts> {
  const [first = ""] = choices.subnets ?? [];
  const found = await ec2.send(new DescribeSubnetsCommand({ Filters: filter("subnet-id", first) }));
  const id = found.Subnets?.[0]?.VpcId;
  if (id === undefined) throw invalidSubnets(`${choices.region} has no ${first} in this account`);
  const Filters = filter("vpc-id", id);
  const [{ Vpcs: [vpc] = [] }, { Subnets = [] }, { RouteTables = [] }, { NatGateways = [] }] =
    await Promise.all([
      ec2.send(new DescribeVpcsCommand({ VpcIds: [id] })),
      ec2.send(new DescribeSubnetsCommand({ Filters })),
      ec2.send(new DescribeRouteTablesCommand({ Filters })),
      ec2.send(new DescribeNatGatewaysCommand({ Filter: Filters })),
    ]);
  const associated = (vpc?.CidrBlockAssociationSet ?? []).filter(
    ({ CidrBlockState }) => CidrBlockState?.State === "associated",
  );
  const ranges = [...new Set([vpc, ...associated].flatMap((one) => one?.CidrBlock ?? []))];
  return { id, ranges, subnets: Subnets, routeTables: RouteTables, natGateways: NatGateways };
}

export async function zonesOffering(ec2: EC2Client, vmSize: string): Promise<string[]> {
  const { AvailabilityZones = [] } = await ec2.send(
    new DescribeAvailabilityZonesCommand({ Filters: filter("zone-type", "availability-zone") }),
  );
  const { InstanceTypeOfferings = [] } = await ec2.send(
    new DescribeInstanceTypeOfferingsCommand({
      LocationType: "availability-zone",
      Filters: filter("instance-type", vmSize),
    }),
  );
  return AvailabilityZones.flatMap(({ ZoneName = "" }) =>
    InstanceTypeOfferings.some(({ Location }) => Location === ZoneName) ? ZoneName : [],
  );
}

async function checkZones(
  ec2: EC2Client,
  subject: Subject,
  fixed: readonly string[] | undefined,
  findings: Findings,
): Promise<Placement> {
  const { vmSize, nodes } = subject.settings;
  const offered = await zonesOffering(ec2, vmSize);
  if (fixed === undefined) return findings.chooseZones(subject, offered, []);
  for (const zone of fixed.slice(0, nodes).filter((one) => !offered.includes(one)))
    findings.problems.push(`${zone} does not offer ${vmSize}: choose another --vm-size or subnet`);
  return {};
}

type Demand = Pick<Quota, "used" | "needed">;

async function cpuDemand(
  client: EC2Client,
  { vmSize, nodes }: Subject["settings"],
): Promise<Demand> {
  const { InstanceTypes = [] } = await client.send(
    new DescribeInstanceTypesCommand({ InstanceTypes: [vmSize as _InstanceType] }),
  );
  let used = 0;
  const Filters = filter("instance-state-name", "pending", "running");
  for await (const { Reservations = [] } of paginateDescribeInstances({ client }, { Filters })) {
    for (const instance of Reservations.flatMap(({ Instances = [] }) => Instances)) {
      const { CoreCount = 0, ThreadsPerCore = 1 } = instance.CpuOptions ?? {};
      const isCounted =
        STANDARD.test(instance.InstanceType ?? "") && instance.InstanceLifecycle !== "spot";
      if (isCounted) used += CoreCount * ThreadsPerCore;
    }
  }
  return { used, needed: nodes * (InstanceTypes[0]?.VCpuInfo?.DefaultVCpus ?? 0) };
}

async function checkQuotas(
  ec2: EC2Client,
  { choices, settings }: Subject,
  findings: Findings,
): Promise<void> {
  const quotas = new ServiceQuotasClient({
    region: choices.region,
    requestHandler,
  });
  const limitOf = async (ServiceCode: string, QuotaCode: string): Promise<number> => {
    const { Quota } = await quotas.send(new GetServiceQuotaCommand({ ServiceCode, QuotaCode }));
    if (Quota?.Value === undefined) throw new Error("AWS reports no value");
    return Quota.Value;
  };
  const check = (name: string, service: string, code: string, demand: () => Promise<Demand>) =>
    findings.attempt(`the quota ${name}`, async () =>
      findings.requireQuota({
        name: `${name} (${code})`,
        ...(await demand()),
        limit: await limitOf(service, code),
      }),
    );
  if (STANDARD.test(settings.vmSize))
    await check("of vCPUs", "ec2", "L-1216C47A", () => cpuDemand(ec2, settings));
  if (choices.subnets === undefined)
    await check("of VPCs", "vpc", "L-F678F1CE", async () => ({
      used: (await ec2.send(new DescribeVpcsCommand())).Vpcs?.length ?? 0,
      needed: 1,
    }));
  const needed = choices.subnets === undefined ? 2 : newAddresses(choices);
  if (needed === 0) return;
  await check("of Elastic IPs", "ec2", "L-0263D0A3", async () => {
    const { Addresses = [] } = await ec2.send(new DescribeAddressesCommand());
    // The addresses of load balancers and of the account's own pools do not count.
    const counted = Addresses.filter(
      ({ ServiceManaged, PublicIpv4Pool = "amazon" }) =>
        !ServiceManaged && PublicIpv4Pool === "amazon",
    );
    return { used: counted.length, needed };
  });
}

export async function inspect(subject: Subject, findings: Findings): Promise<Inspection> {
  const ec2 = new EC2Client({ region: subject.choices.region, requestHandler });
  const existing =
    subject.choices.subnets === undefined
      ? null
      : placeInVpc(await readVpc(ec2, subject.choices).catch(cannotReadSubnets), subject, findings);
  const zones = await findings.attempt("the Region, zones and quotas", () =>
    checkZones(ec2, subject, existing?.placement.zones, findings),
  );
  if (zones !== null) {
    await checkQuotas(ec2, subject, findings);
    await findings.attempt("the default EBS key", () => checkEbsKey(ec2, subject, findings));
  }
  return existing ?? { placement: { ...zones } };
}
