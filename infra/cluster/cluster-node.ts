import { Aws, Duration, Lazy, RemovalPolicy, Size, Stack, Tags } from "aws-cdk-lib";
import { CfnAutoScalingGroup } from "aws-cdk-lib/aws-autoscaling";
import {
  BlockDeviceVolume,
  CfnLaunchTemplate,
  CfnNetworkInterface,
  EbsDeviceVolumeType,
  type IKeyPair,
  type IMachineImage,
  type InstanceType,
  type ISecurityGroup,
  type ISubnet,
  KeyPair,
  LaunchTemplate,
  LaunchTemplateHttpTokens,
  UserData,
  Volume,
} from "aws-cdk-lib/aws-ec2";
import { ManagedPolicy, PolicyStatement, Role, ServicePrincipal } from "aws-cdk-lib/aws-iam";
import { type IKey, Key } from "aws-cdk-lib/aws-kms";
import { Construct } from "constructs";
import type { NodeOnAws } from "./addresses.ts";
import { firstBootScript } from "./first-boot.ts";
import { addOwnAddress, grantRoleChange, type ServerProps } from "./server.ts";

/** The props of a cluster that apply unchanged to each node. */
export interface NodeOptions {
  /** Bash commands that install the application. They run as root on each new instance, before the agent. */
  readonly installScript?: string;
  /** How long stack creation waits for each node's first boot. @default 20 minutes */
  readonly bootTimeout?: Duration;
  /** Allows Session Manager. A `machineImage` must include the SSM agent. @default false */
  readonly ssm?: boolean;
  /** For SSH, together with `sshFrom`. */
  readonly keyPair?: IKeyPair;
  /** The root device of `machineImage`; Debian's is /dev/xvda. @default /dev/sda1, or that of `distribution` */
  readonly rootDeviceName?: string;
  /** Node roles are named PREFIX-NODE, which must be unique in the account. @default the cluster's name */
  readonly roleNamePrefix?: string;
  /** For `mirrorfarm protect --machine --from`: the instance whose place the nodes take. */
  readonly server?: ServerProps;
}

export interface ClusterNodeProps extends NodeOptions {
  readonly cluster: string;
  readonly name: string;
  readonly subnet: ISubnet;
  readonly securityGroup: ISecurityGroup;
  readonly instanceType: InstanceType;
  readonly machineImage: IMachineImage;
  /** Installs the SSM agent, if the image lacks it. */
  readonly ssmScript?: string | undefined;
  readonly diskGb: number;
  /** Retains a terminated instance's root disk, which may hold replicated or set-aside files. */
  readonly keepsDisk: boolean;
  readonly dataDisk?: { readonly sizeGb: number; readonly mountPath: string } | undefined;
  /** Receives traffic for an address that is not its own. */
  readonly isRouted: boolean;
  /** Installs the agent. */
  readonly userData: (node: NodeOnAws) => UserData;
}

/** A permanent network interface and data disk, and an instance that is replaced when it fails. */
export class ClusterNode extends Construct implements NodeOnAws {
  readonly name: string;
  readonly interfaceId: string;
  readonly privateIp: string;
  /** Identifies the instance when it joins (docs/guides/operate.md). It cannot move addresses. */
  readonly role: Role;
  readonly roleName: string;
  readonly dataVolume: Volume | null;
  readonly ownAllocation: string | undefined;
  readonly #key: IKey | undefined;

  constructor(scope: Construct, id: string, props: ClusterNodeProps) {
    super(scope, id);
    const { cluster, name, subnet, securityGroup, dataDisk, server } = props;
    this.name = name;
    const networkInterface = new CfnNetworkInterface(this, "Interface", {
      subnetId: subnet.subnetId,
      groupSet: [securityGroup.securityGroupId, ...(server?.securityGroups ?? [])],
      sourceDestCheck: !props.isRouted,
      description: `Mirrorfarm: ${name} of ${cluster}`,
    });
    this.interfaceId = networkInterface.ref;
    this.privateIp = networkInterface.attrPrimaryPrivateIpAddress;
    this.roleName = `${props.roleNamePrefix ?? cluster}-${name}`;
    this.role = new Role(this, "Role", {
      roleName: this.roleName,
      assumedBy: new ServicePrincipal("ec2.amazonaws.com"),
      description: `Mirrorfarm: identifies an instance as ${name} of ${cluster}`,
      managedPolicies:
        props.ssm === true
          ? [ManagedPolicy.fromAwsManagedPolicyName("AmazonSSMManagedInstanceCore")]
          : [],
    });
    this.role.addToPrincipalPolicy(
      new PolicyStatement({
        actions: ["cloudformation:SignalResource"],
        resources: [Aws.STACK_ID],
      }),
    );
    if (server !== undefined) grantRoleChange(this.role, server, this.#isOwnInstance);
    this.#key = server?.kmsKey ? Key.fromKeyArn(this, "Key", server.kmsKey) : undefined;
    this.dataVolume = dataDisk === undefined ? null : this.#createVolume(dataDisk.sizeGb, props);
    const own = server?.publicAddress && addOwnAddress(this, networkInterface);
    this.ownAllocation = own?.allocation;
    const group = this.#createGroup(props);
    if (own !== undefined) group.addResourceDependency(own.association);
  }

  get #isOwnInstance(): Record<string, object> {
    return { StringEquals: { "aws:ResourceTag/mirrorfarm:node": this.roleName } };
  }

  #createVolume(sizeGb: number, { cluster, subnet }: ClusterNodeProps): Volume {
    const volume = new Volume(this, "Data", {
      volumeName: `${cluster}-${this.name}-data`,
      availabilityZone: subnet.availabilityZone,
      size: Size.gibibytes(sizeGb),
      volumeType: EbsDeviceVolumeType.GP3,
      encrypted: true,
      ...(this.#key && { encryptionKey: this.#key }),
      removalPolicy: RemovalPolicy.RETAIN_ON_UPDATE_OR_DELETE,
    });
    const arn = (resource: string) => Stack.of(this).formatArn({ service: "ec2", resource });
    const actions = ["ec2:AttachVolume"];
    this.role.addToPrincipalPolicy(
      new PolicyStatement({ actions, resources: [arn(`volume/${volume.volumeId}`)] }),
    );
    this.role.addToPrincipalPolicy(
      new PolicyStatement({
        actions,
        resources: [arn("instance/*")],
        conditions: this.#isOwnInstance,
      }),
    );
    // With a customer-managed default key, EC2 attaches the volume with the caller's access to that key.
    this.role.addToPrincipalPolicy(
      new PolicyStatement({
        actions: ["CreateGrant", "Decrypt", "DescribeKey", "GenerateDataKeyWithoutPlaintext"].map(
          (action) => `kms:${action}`,
        ),
        resources: [Stack.of(this).formatArn({ service: "kms", account: "*", resource: "key/*" })],
        conditions: { StringEquals: { "kms:ViaService": `ec2.${Aws.REGION}.amazonaws.com` } },
      }),
    );
    return volume;
  }

  #createGroup(props: ClusterNodeProps): CfnAutoScalingGroup {
    const { cluster, subnet, server, bootTimeout = Duration.minutes(20) } = props;
    const template = this.#createTemplate(props, Lazy.string({ produce: () => group.logicalId }));
    // With an existing interface, a group takes a zone instead of a subnet, and at most one instance.
    const group: CfnAutoScalingGroup = new CfnAutoScalingGroup(this, "Group", {
      minSize: "1",
      maxSize: "1",
      availabilityZones: [subnet.availabilityZone],
      ...(server?.targetGroups.length && { targetGroupArns: [...server.targetGroups] }),
      launchTemplate: {
        launchTemplateId: template.launchTemplateId ?? "",
        version: template.latestVersionNumber,
      },
    });
    group.cfnOptions.creationPolicy = {
      resourceSignal: { count: 1, timeout: bootTimeout.toIsoString() },
    };
    // The first boot needs the NAT route and the role's policy.
    group.node.addDependency(subnet.internetConnectivityEstablished, this.role);
    Tags.of(group).add("Name", `${cluster}-${this.name}`);
    Tags.of(group).add("mirrorfarm:node", this.roleName);
    return group;
  }

  #createTemplate(props: ClusterNodeProps, groupLogicalId: string): LaunchTemplate {
    const { dataDisk, installScript, ssm, ssmScript, server } = props;
    const keyPair = server?.keyName
      ? KeyPair.fromKeyPairName(this, "KeyPair", server.keyName)
      : props.keyPair;
    // Keeps the instance's credentials from containers, unless the server's applications had them.
    const { requiresToken, hopLimit } = server?.metadata ?? { requiresToken: true, hopLimit: 1 };
    const script = firstBootScript({
      resource: groupLogicalId,
      roleChange: server && { from: this.roleName, to: server.identity?.instanceProfile ?? "" },
      disk:
        dataDisk === undefined || this.dataVolume === null
          ? null
          : { volumeId: this.dataVolume.volumeId, mountPath: dataDisk.mountPath },
      scripts: [ssm ? ssmScript : undefined, installScript, props.userData(this).render()].filter(
        (text) => text !== undefined,
      ),
    });
    const template = new LaunchTemplate(this, "Template", {
      instanceType: props.instanceType,
      machineImage: props.machineImage,
      role: this.role,
      ...(keyPair !== undefined && { keyPair }),
      requireImdsv2: requiresToken,
      httpTokens: LaunchTemplateHttpTokens[requiresToken ? "REQUIRED" : "OPTIONAL"],
      httpPutResponseHopLimit: hopLimit,
      userData: UserData.custom(script),
      blockDevices: [
        {
          deviceName: props.rootDeviceName ?? "/dev/sda1",
          volume: BlockDeviceVolume.ebs(props.diskGb, {
            encrypted: true,
            ...(this.#key && { kmsKey: this.#key }),
            deleteOnTermination: !props.keepsDisk,
            volumeType: EbsDeviceVolumeType.GP3,
          }),
        },
      ],
    });
    const resource = template.node.defaultChild;
    if (resource instanceof CfnLaunchTemplate) {
      resource.addPropertyOverride("LaunchTemplateData.NetworkInterfaces", [
        { DeviceIndex: 0, NetworkInterfaceId: this.interfaceId },
      ]);
    }
    return template;
  }
}
