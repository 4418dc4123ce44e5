/** Chooses an instance type, image and agent package of one CPU architecture. */
import { Aws, Token } from "aws-cdk-lib";
import {
  type IMachineImage,
  InstanceArchitecture,
  InstanceType,
  MachineImage,
  OperatingSystemType,
} from "aws-cdk-lib/aws-ec2";
import { ARCHITECTURES, type Architecture } from "../../packaging/agent/architecture.ts";
import type { ControlPlaneFacts } from "./user-data.ts";

const DISTRIBUTIONS = ["ubuntu-24.04", "debian-12", "debian-13"] as const;

export interface VmOptions {
  /** @default that of `instanceType`, or x64 */
  readonly architecture?: Architecture;
  /** @default t3.small, or t4g.small for arm64 */
  readonly instanceType?: InstanceType;
  /** Selects the distribution's latest official image. @default ubuntu-24.04 */
  readonly distribution?: (typeof DISTRIBUTIONS)[number];
  /** Replaces `distribution`. Needs cloud-init, systemd and curl 7.76 or later. */
  readonly machineImage?: IMachineImage;
}

export interface Vm {
  readonly instanceType: InstanceType;
  readonly machineImage: IMachineImage;
  readonly agent: ControlPlaneFacts["agent"];
  /** Set if the image differs from Ubuntu's in these. */
  readonly rootDeviceName?: string;
  readonly ssmScript?: string;
}

const DEFAULTS = {
  x64: { type: "t3.small", cpu: "amd64" },
  arm64: { type: "t4g.small", cpu: "arm64" },
} as const;

export function chooseVm(options: VmOptions, controlPlane: ControlPlaneFacts): Vm {
  const implied = architectureOf(options.instanceType);
  const architecture = options.architecture ?? implied ?? "x64";
  if (!ARCHITECTURES.includes(architecture)) {
    throw new Error(`invalid architecture "${architecture}": use x64 or arm64`);
  }
  if (implied !== null && implied !== architecture) {
    throw new Error(
      `instanceType ${options.instanceType} is ${implied}, but architecture is ${architecture}: change one of them`,
    );
  }
  const { type, cpu } = DEFAULTS[architecture];
  return {
    instanceType: options.instanceType ?? new InstanceType(type),
    ...chooseImage(options, cpu),
    agent: agentFor(architecture, controlPlane),
  };
}

/** A node works without Session Manager, so a failure does not end the first boot. */
const installSsmAgent = (cpu: string): string =>
  `cd "$(mktemp -d)"
curl -fsS -m 120 --retry 2 -o ssm.deb https://s3.${Aws.REGION}.${Aws.URL_SUFFIX}/amazon-ssm-${Aws.REGION}/latest/debian_${cpu}/amazon-ssm-agent.deb &&
apt-get -o DPkg::Lock::Timeout=300 install -y ./ssm.deb || echo 'mirrorfarm: cannot install the SSM agent'`;

function chooseImage(
  { machineImage, distribution }: VmOptions,
  cpu: string,
): Omit<Vm, "instanceType" | "agent"> {
  if (machineImage !== undefined) {
    if (distribution === undefined) return { machineImage };
    throw new Error("both distribution and machineImage are set: remove one of them");
  }
  if (distribution !== undefined && !DISTRIBUTIONS.includes(distribution))
    throw new Error(`invalid distribution "${distribution}": use ${DISTRIBUTIONS.join(", ")}`);
  const latest = (path: string): IMachineImage =>
    MachineImage.fromSsmParameter(`/aws/service/${path}`, { os: OperatingSystemType.LINUX });
  const debian = /^debian-(\d+)$/.exec(distribution ?? "")?.[1];
  if (debian === undefined)
    return {
      machineImage: latest(
        `canonical/ubuntu/server/24.04/stable/current/${cpu}/hvm/ebs-gp3/ami-id`,
      ),
    };
  return {
    machineImage: latest(`debian/release/${debian}/latest/${cpu}`),
    rootDeviceName: "/dev/xvda",
    ssmScript: installSsmAgent(cpu),
  };
}

function architectureOf(type: InstanceType | undefined): Architecture | null {
  if (type === undefined || Token.isUnresolved(type.toString())) return null;
  return type.architecture === InstanceArchitecture.ARM_64 ? "arm64" : "x64";
}

function agentFor(architecture: Architecture, { agent, agents }: ControlPlaneFacts): Vm["agent"] {
  // Release 0.1.0 outputs one package, with the architecture in its file name.
  const named = /-linux-(x64|arm64)-/.exec(agent.url)?.[1] ?? architecture;
  const found = (agents ?? { [named]: agent })[architecture];
  if (found !== undefined) return found;
  throw new Error(
    `the control plane has no agent package for ${architecture}: add it to "architectures" in deployment.json, deploy, and use the new ForClusters output`,
  );
}
