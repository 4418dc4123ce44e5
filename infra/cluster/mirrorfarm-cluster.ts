import { CfnOutput, Stack } from "aws-cdk-lib";
import {
  type IMachineImage,
  InstanceType,
  type IPeer,
  type ISubnet,
  type IVpc,
  MachineImage,
  OperatingSystemType,
  Peer,
  Port,
  SecurityGroup,
} from "aws-cdk-lib/aws-ec2";
import { Policy, Role } from "aws-cdk-lib/aws-iam";
import { Construct } from "constructs";
import {
  balancedAddress,
  type ClusterAddress,
  type MovedAddress,
  movedAddress,
} from "./addresses.ts";
import { ClusterBalancer } from "./cluster-balancer.ts";
import { ClusterNode } from "./cluster-node.ts";
import { type ControlPlaneFacts, joinAtFirstStart } from "./user-data.ts";

export interface MirrorfarmClusterProps {
  readonly vpc: IVpc;
  /** One node in each: node1, node2, … The same subnet may stand there twice. */
  readonly subnets: readonly ISubnet[];
  readonly controlPlane: ControlPlaneFacts & {
    /** `AddressRoles` of its stack: who moves the address. */
    readonly addressRoles: readonly string[];
  };
  /** The cluster's name in the control plane. */
  readonly cluster: string;
  /** The module that the address is for, and the TCP ports of its service. */
  readonly module: {
    readonly name: string;
    readonly mode: "mirror" | "farm";
    readonly ports: readonly number[];
  };
  readonly address: ClusterAddress;
  /** Who may use the service. @default everybody in the VPC */
  readonly clients?: IPeer;
  /** @default t3.small */
  readonly instanceType?: InstanceType;
  /** Debian or Ubuntu, for the architecture of the agent's package. @default Ubuntu 24.04 for x86-64 */
  readonly machineImage?: IMachineImage;
  /** @default 20 */
  readonly diskGb?: number;
}

/** Canonical keeps it up to date; it is looked up by the deployment. */
const UBUNTU = "/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id";
/** Between agents: "Ports" in docs/internals/architecture.md. */
const PEER_PORTS = [
  [Port.tcp(7401), "link between the agents"],
  [Port.udp(7402), "heartbeats"],
  [Port.tcpRange(7410, 7473), "replication"],
] as const;

/** Two or more machines that keep one service alive, each replaced by itself when it dies. */
export class MirrorfarmCluster extends Construct {
  readonly securityGroup: SecurityGroup;
  readonly nodes: readonly ClusterNode[];

  constructor(scope: Construct, id: string, props: MirrorfarmClusterProps) {
    super(scope, id);
    const { vpc, subnets, module, address, clients = Peer.ipv4(vpc.vpcCidrBlock) } = props;
    judge(props);
    this.securityGroup = makeSecurityGroup(this, vpc);
    this.nodes = subnets.map((subnet, index) => this.#makeNode(`node${index + 1}`, subnet, props));
    const place = { region: Stack.of(this).region, module: module.name, nodes: this.nodes };
    if (address.kind === "loadBalancer") {
      const { groups } = new ClusterBalancer(this, "Balancer", {
        ...{ vpc, subnets, clients, module, nodes: this.nodes, behind: this.securityGroup },
        isInternetFacing: address.isInternetFacing ?? false,
      });
      this.#tell(balancedAddress(groups, place), props);
      return;
    }
    for (const port of module.ports) this.securityGroup.addIngressRule(clients, Port.tcp(port));
    this.#tell(movedAddress(address, place), props);
  }

  #makeNode(name: string, subnet: ISubnet, props: MirrorfarmClusterProps): ClusterNode {
    const { cluster, module, address, controlPlane, diskGb = 20 } = props;
    const ubuntu = MachineImage.fromSsmParameter(UBUNTU, { os: OperatingSystemType.LINUX });
    return new ClusterNode(this, name, {
      ...{ cluster, name, subnet, diskGb, securityGroup: this.securityGroup },
      instanceType: props.instanceType ?? new InstanceType("t3.small"),
      machineImage: props.machineImage ?? ubuntu,
      keepsDisk: module.mode === "mirror",
      isRouted: address.kind === "overlayIp",
      userData: ({ privateIp }) => joinAtFirstStart(controlPlane, { cluster, name, privateIp }),
    });
  }

  /** Lets the control plane move the address, and prints what people tell it. */
  #tell({ driver, settings, rights }: MovedAddress, props: MirrorfarmClusterProps): void {
    const roles = props.controlPlane.addressRoles.map((name) =>
      Role.fromRoleName(this, `Mover-${name}`, name),
    );
    new Policy(this, "AddressRights", { roles, statements: [...rights] });
    const account = Stack.of(this).account;
    const allow = this.nodes.map(
      ({ name }) =>
        `mirrorfarm --cluster ${props.cluster} node allow ${name} --aws ${account}/${props.cluster}-${name} --replaces`,
    );
    new CfnOutput(this, "Allow", { value: allow.join(" && ") });
    new CfnOutput(this, "AddressDriver", { value: driver });
    new CfnOutput(this, "AddressSettings", { value: Stack.of(this).toJsonString(settings) });
  }
}

function judge({ subnets, address, module }: MirrorfarmClusterProps): void {
  if (subnets.length < 2)
    throw new Error("a cluster has two nodes at least: name a subnet for each");
  const isOneSubnet = new Set(subnets.map(({ subnetId }) => subnetId)).size === 1;
  if (address.kind === "secondaryIp" && !isOneSubnet) {
    throw new Error(
      "a secondary address moves inside one subnet: name the same one for each node, or take overlayIp",
    );
  }
  if (module.mode === "farm" && address.kind !== "loadBalancer") {
    throw new Error("clients of a farm are shared by a balancer: take loadBalancer");
  }
}

/** In: the other nodes. Out: the control plane, and the distribution's updates. */
function makeSecurityGroup(scope: Construct, vpc: IVpc): SecurityGroup {
  const group = new SecurityGroup(scope, "Nodes", {
    ...{ vpc, allowAllOutbound: false, description: "Mirrorfarm nodes" },
  });
  for (const [port, what] of PEER_PORTS) {
    group.addIngressRule(group, port, what);
    group.addEgressRule(group, port, what);
  }
  for (const port of [443, 80]) group.addEgressRule(Peer.anyIpv4(), Port.tcp(port));
  return group;
}
