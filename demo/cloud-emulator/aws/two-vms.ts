/** The initial state: two instances in one subnet, with all virtual IPs on the first. */
import type { AwsState } from "./operation.ts";

export const REGION = "eu-west-1";
export const VIP = "10.0.1.50";
/** A routed address outside all subnets. */
export const OVERLAY_IP = "10.99.0.50";
export const ROUTE_TABLES = ["rtb-0a1b2c3d4e5f60001", "rtb-0a1b2c3d4e5f60002"] as const;
export const ELASTIC_IP = {
  allocation: "eipalloc-0a1b2c3d4e5f60001",
  address: "203.0.113.5",
} as const;
export const VMS = {
  node1: "i-0a1b2c3d4e5f60001",
  node2: "i-0a1b2c3d4e5f60002",
} as const;
/** The primary interface of each instance. */
export const INTERFACES = {
  node1: "eni-0a1b2c3d4e5f60001",
  node2: "eni-0a1b2c3d4e5f60002",
} as const;

/** An additional interface that moves between the instances. */
export const MOVING_INTERFACE = { id: "eni-0a1b2c3d4e5f60009", address: "10.0.1.90" } as const;
export const TARGET_GROUP =
  "arn:aws:elasticloadbalancing:eu-west-1:123456789012:targetgroup/shop/0a1b2c3d4e5f6001";
export const ZONE = "Z0A1B2C3D4E5F6";
export const NAME = "shop.example.com";

const attachment = (node: keyof typeof VMS) => ({
  id: `eni-attach-of-${node}`,
  instanceId: VMS[node],
  deviceIndex: 0,
  status: "attached" as const,
  untilMs: 0,
});

const RECORDS = [
  { name: "example.com.", type: "NS", ttl: 172_800, values: ["ns-1.awsdns-01.org."] },
  { name: `${NAME}.`, type: "A", ttl: 5, values: ["10.0.1.11"] },
  { name: "www.example.com.", type: "A", ttl: 300, values: ["198.51.100.7"] },
];

export const AWS_STATE: AwsState = {
  ec2: {
    attachMs: 4_000,
    detachMs: 6_000,
    subnets: {
      "subnet-1": { vpcId: "vpc-1", cidr: "10.0.1.0/24", zone: "eu-west-1a" },
      "subnet-2": { vpcId: "vpc-1", cidr: "10.0.2.0/24", zone: "eu-west-1b" },
    },
    instances: {
      [VMS.node1]: { isRunning: true, addressesMax: 4 },
      [VMS.node2]: { isRunning: true, addressesMax: 4 },
    },
    interfaces: {
      [INTERFACES.node1]: {
        subnetId: "subnet-1",
        primary: "10.0.1.11",
        secondary: [VIP],
        attachment: attachment("node1"),
        sourceDestCheck: false,
      },
      [INTERFACES.node2]: {
        subnetId: "subnet-1",
        primary: "10.0.1.12",
        secondary: [],
        attachment: attachment("node2"),
        sourceDestCheck: false,
      },
      [MOVING_INTERFACE.id]: {
        subnetId: "subnet-1",
        primary: MOVING_INTERFACE.address,
        secondary: [],
        attachment: { ...attachment("node1"), id: "eni-attach-0a1b2c3d", deviceIndex: 1 },
        sourceDestCheck: true,
      },
    },
    elasticIps: {
      [ELASTIC_IP.allocation]: {
        address: ELASTIC_IP.address,
        changes: 1,
        association: { id: "eipassoc-00000001", interfaceId: INTERFACES.node1 },
      },
    },
    routeTables: Object.fromEntries(
      ROUTE_TABLES.map((id) => [
        id,
        { vpcId: "vpc-1", routes: { [`${OVERLAY_IP}/32`]: INTERFACES.node1 } },
      ]),
    ),
  },
  targetGroups: {
    [TARGET_GROUP]: {
      intervalMs: 5_000,
      healthyThreshold: 2,
      unhealthyThreshold: 2,
      checkedMs: 0,
      registrationMs: 10_000,
      deregistrationMs: 20_000,
      targets: {
        [VMS.node1]: { state: "healthy", streak: 0, fromMs: 0 },
        [VMS.node2]: { state: "unhealthy", streak: 0, fromMs: 0 },
      },
    },
  },
  dns: {
    propagationMs: 5_000,
    changes: {},
    zones: { [ZONE]: { name: "example.com.", records: RECORDS, served: RECORDS } },
  },
};
