import { Tags } from "aws-cdk-lib";
import { CfnAutoScalingGroup } from "aws-cdk-lib/aws-autoscaling";
import {
  BlockDeviceVolume,
  CfnLaunchTemplate,
  CfnNetworkInterface,
  EbsDeviceVolumeType,
  type IMachineImage,
  type InstanceType,
  type ISecurityGroup,
  type ISubnet,
  LaunchTemplate,
  LaunchTemplateHttpTokens,
  type UserData,
} from "aws-cdk-lib/aws-ec2";
import { Role, ServicePrincipal } from "aws-cdk-lib/aws-iam";
import { Construct } from "constructs";
import type { NodeOnAws } from "./addresses.ts";

export interface ClusterNodeProps {
  /** Of the cluster and of this node; the role's name is made of both. */
  readonly cluster: string;
  readonly name: string;
  readonly subnet: ISubnet;
  readonly securityGroup: ISecurityGroup;
  readonly instanceType: InstanceType;
  readonly machineImage: IMachineImage;
  readonly diskGb: number;
  /** Of a machine that is gone: what nobody else may have is not thrown away. */
  readonly keepsDisk: boolean;
  /** Gets traffic for an address that is not its own. */
  readonly isRouted: boolean;
  readonly userData: (node: NodeOnAws) => UserData;
}

/**
 * A node's place: an interface that stays, and a machine on it that is replaced when it dies. So a node
 * keeps its address, and whatever moves addresses finds it where it was.
 */
export class ClusterNode extends Construct implements NodeOnAws {
  readonly name: string;
  readonly interfaceId: string;
  readonly privateIp: string;
  /** It may do nothing: it says who the machine is (docs/guides/nodes.md). */
  readonly role: Role;

  constructor(scope: Construct, id: string, props: ClusterNodeProps) {
    super(scope, id);
    const { cluster, name, subnet, securityGroup } = props;
    this.name = name;
    const networkInterface = new CfnNetworkInterface(this, "Interface", {
      ...{ subnetId: subnet.subnetId, groupSet: [securityGroup.securityGroupId] },
      ...{ sourceDestCheck: !props.isRouted, description: `Mirrorfarm: ${name} of ${cluster}` },
    });
    this.interfaceId = networkInterface.ref;
    this.privateIp = networkInterface.attrPrimaryPrivateIpAddress;
    this.role = new Role(this, "Role", {
      ...{ roleName: `${cluster}-${name}`, assumedBy: new ServicePrincipal("ec2.amazonaws.com") },
      description: `Says that a machine is ${name} of ${cluster}; allows nothing`,
    });
    this.#makeMachine(props);
  }

  #makeMachine({ subnet, userData, keepsDisk, diskGb, ...props }: ClusterNodeProps): void {
    const template = new LaunchTemplate(this, "Template", {
      ...{ instanceType: props.instanceType, machineImage: props.machineImage, role: this.role },
      ...{ requireImdsv2: true, httpTokens: LaunchTemplateHttpTokens.REQUIRED },
      // No container and no proxy on the machine can ask who it is.
      httpPutResponseHopLimit: 1,
      userData: userData(this),
      blockDevices: [
        {
          deviceName: "/dev/sda1",
          volume: BlockDeviceVolume.ebs(diskGb, {
            ...{ encrypted: true, deleteOnTermination: !keepsDisk },
            volumeType: EbsDeviceVolumeType.GP3,
          }),
        },
      ],
    });
    const made = template.node.defaultChild;
    if (made instanceof CfnLaunchTemplate) {
      made.addPropertyOverride("LaunchTemplateData.NetworkInterfaces", [
        { DeviceIndex: 0, NetworkInterfaceId: this.interfaceId },
      ]);
    }
    // An interface that exists wants the zone instead of the subnet, and one machine at most ("Create a
    // launch template for an Auto Scaling group").
    const group = new CfnAutoScalingGroup(this, "Group", {
      ...{ minSize: "1", maxSize: "1", availabilityZones: [subnet.availabilityZone] },
      launchTemplate: {
        launchTemplateId: template.launchTemplateId ?? "",
        version: template.latestVersionNumber,
      },
    });
    Tags.of(group).add("Name", `${props.cluster}-${this.name}`);
  }
}
