import { AwsCloud } from "../../../../demo/cloud-emulator/aws/aws-cloud.ts";
import { PolicyDocument } from "../../../../demo/cloud-emulator/aws/iam.ts";
import type { AwsState } from "../../../../demo/cloud-emulator/aws/operation.ts";
import {
  AWS_STATE,
  ELASTIC_IP,
  INTERFACES,
  MOVING_INTERFACE,
  NAME,
  OVERLAY_IP,
  REGION,
  ROUTE_TABLES,
  TARGET_GROUP,
  VIP,
  VMS,
  ZONE,
} from "../../../../demo/cloud-emulator/aws/two-vms.ts";
import { CloudServer } from "../../../../demo/cloud-emulator/core/cloud-server.ts";
import { MemoryFabric } from "../../../../demo/cloud-emulator/core/fabric.ts";
import type { CloudTime } from "../../../../demo/cloud-emulator/core/time.ts";
import type { AwsCalls } from "../../../../functions/addresses/drivers/aws/aws-calls.ts";
import { ELASTIC_IP_CALLS } from "../../../../functions/addresses/drivers/aws/elastic-ip/settings.ts";
import { ENI_CALLS } from "../../../../functions/addresses/drivers/aws/eni/settings.ts";
import { ROUTE_CALLS } from "../../../../functions/addresses/drivers/aws/route/settings.ts";
import { ROUTE53_CALLS } from "../../../../functions/addresses/drivers/aws/route53/settings.ts";
import { SECONDARY_IP_CALLS } from "../../../../functions/addresses/drivers/aws/secondary-ip/settings.ts";
import { TARGET_GROUP_CALLS } from "../../../../functions/addresses/drivers/aws/target-group/settings.ts";
import { findCloudDriver } from "../../../../functions/addresses/drivers/cloud-drivers.ts";
import { MODULE, NODES, type Node, type Rig, type RoutedRigOptions } from "./rig.ts";

/** The SDK's default credential chain reads these. */
process.env["AWS_ACCESS_KEY_ID"] = "AKIDEXAMPLE";
process.env["AWS_SECRET_ACCESS_KEY"] = "not-a-secret";

interface AwsRigOptions extends RoutedRigOptions<AwsState> {
  readonly calls: AwsCalls;
  readonly settings: Readonly<Record<string, unknown>>;
  unassign(state: AwsState): AwsState;
}

function awsRig(options: AwsRigOptions): Rig {
  const {
    kind,
    variant,
    calls,
    settings,
    address,
    checkedTables,
    unassign,
    isForOneResource,
    isProbeDriven = false,
    propagationMs = 0,
    initialState,
  } = options;
  const operationsTo = (to: "read" | "move") =>
    Object.entries(calls).flatMap(([name, call]) =>
      call.to === to ? [name.slice(name.indexOf(":") + 1)] : [],
    );
  return {
    name: variant === undefined ? kind : `${kind} ${variant}`,
    isProbeDriven,
    reads: operationsTo("read"),
    moves: operationsTo("move"),
    propagationMs,
    async open(time: CloudTime) {
      const fabric = new MemoryFabric();
      let primary: Node | null = "node1";
      const permissions = findCloudDriver(kind)?.permissions({ region: REGION, ...settings });
      const cloud = new AwsCloud({
        time,
        fabric,
        region: REGION,
        state: initialState?.(AWS_STATE) ?? AWS_STATE,
        readLagMs: 300,
        routingLagMs: 500,
        // The emulator enforces the driver's documented policy.
        policy: PolicyDocument.parse(permissions),
        passesProbe: (target) => primary !== null && target === VMS[primary],
      });
      const server = await CloudServer.start(cloud, time);
      const connection = { region: REGION, endpoint: server.endpoint };
      return {
        settings: { addressDriver: kind, addressSettings: { ...connection, ...settings } },
        cloud: server,
        reached: () =>
          checkedTables === undefined
            ? fabric.reached(address).map(nodeOf)
            : [
                ...new Set(
                  checkedTables.flatMap((entry) => orDropped(fabric.reachedFrom(entry, address))),
                ),
              ],
        unassign: () => cloud.change(unassign),
        ...(isForOneResource === undefined ? {} : { isForOneResource }),
        onPrimary(node) {
          primary = node;
        },
        async stop() {
          cloud.stop();
          await server.stop();
        },
      };
    },
  };
}

const nodeOf = (machine: string): string => NODES.find((node) => VMS[node] === machine) ?? machine;
function mapValues<T>(
  record: Readonly<Record<string, T>>,
  change: (value: T) => T,
): Readonly<Record<string, T>> {
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key, change(value)]));
}
const orDropped = (to: readonly string[]) => (to.length === 0 ? ["dropped"] : to.map(nodeOf));

const nodes = Object.fromEntries(NODES.map((node) => [node, { interface: INTERFACES[node] }]));

const targets = Object.fromEntries(NODES.map((node) => [node, { target: VMS[node] }]));
const { "elasticloadbalancing:DeregisterTargets": _, ...PROBE_MODE_CALLS } = TARGET_GROUP_CALLS;
const withoutTargets = ({ targetGroups, ...rest }: AwsState): AwsState => ({
  ...rest,
  targetGroups: mapValues(targetGroups, (group) => ({ ...group, targets: {} })),
});

export const AWS_RIGS: readonly Rig[] = [
  awsRig({
    kind: "aws-secondary-ip",
    calls: SECONDARY_IP_CALLS,
    settings: { nodes, modules: { [MODULE]: { address: VIP } } },
    address: VIP,
    propagationMs: 2_000,
    unassign: ({ ec2, ...rest }) => ({
      ...rest,
      ec2: {
        ...ec2,
        interfaces: mapValues(ec2.interfaces, (entry) => ({ ...entry, secondary: [] })),
      },
    }),
  }),
  awsRig({
    kind: "aws-elastic-ip",
    calls: ELASTIC_IP_CALLS,
    settings: { nodes, modules: { [MODULE]: { allocation: ELASTIC_IP.allocation } } },
    address: ELASTIC_IP.address,
    propagationMs: 4_000,
    unassign: ({ ec2, ...rest }) => ({
      ...rest,
      ec2: { ...ec2, elasticIps: mapValues(ec2.elasticIps, (o) => ({ ...o, association: null })) },
    }),
  }),
  awsRig({
    kind: "aws-route",
    calls: ROUTE_CALLS,
    settings: {
      nodes,
      modules: { [MODULE]: { address: OVERLAY_IP, routeTables: [...ROUTE_TABLES] } },
    },
    address: OVERLAY_IP,
    propagationMs: 2_000,
    checkedTables: ROUTE_TABLES,
    unassign: ({ ec2, ...rest }) => ({
      ...rest,
      ec2: {
        ...ec2,
        routeTables: mapValues(ec2.routeTables, (entry) => ({ ...entry, routes: {} })),
      },
    }),
    isForOneResource: (input) => JSON.stringify(input).includes(ROUTE_TABLES[1]),
  }),
  awsRig({
    kind: "aws-target-group",
    calls: PROBE_MODE_CALLS,
    settings: { nodes: targets, modules: { [MODULE]: { targetGroups: [TARGET_GROUP] } } },
    address: TARGET_GROUP,
    unassign: withoutTargets,
    isProbeDriven: true,
  }),
  awsRig({
    kind: "aws-target-group",
    variant: "by registration",
    calls: TARGET_GROUP_CALLS,
    settings: {
      nodes: targets,
      modules: { [MODULE]: { targetGroups: [TARGET_GROUP], switchBy: "register" } },
    },
    address: TARGET_GROUP,
    unassign: withoutTargets,
    initialState: ({ targetGroups, ...rest }) => ({
      ...rest,
      targetGroups: mapValues(
        targetGroups,
        ({ targets: { [VMS.node2]: _, ...remainingTargets }, ...group }) => ({
          ...group,
          targets: remainingTargets,
        }),
      ),
    }),
  }),
  awsRig({
    kind: "aws-eni",
    calls: ENI_CALLS,
    settings: {
      nodes: Object.fromEntries(NODES.map((node) => [node, { instance: VMS[node] }])),
      modules: { [MODULE]: { interface: MOVING_INTERFACE.id } },
    },
    address: MOVING_INTERFACE.address,
    propagationMs: 10_000,
    unassign({ ec2, ...rest }) {
      const { [MOVING_INTERFACE.id]: moving, ...others } = ec2.interfaces;
      if (moving === undefined) throw new Error("no interface");
      const interfaces = { ...others, [MOVING_INTERFACE.id]: { ...moving, attachment: null } };
      return { ...rest, ec2: { ...ec2, interfaces } };
    },
  }),
  awsRig({
    kind: "aws-route53",
    calls: ROUTE53_CALLS,
    settings: {
      nodes: { node1: { address: "10.0.1.11" }, node2: { address: "10.0.1.12" } },
      modules: { [MODULE]: { hostedZone: ZONE, name: NAME } },
    },
    address: `${NAME}.`,
    propagationMs: 30_000,
    unassign({ dns, ...rest }) {
      const zones = mapValues(dns.zones, (zone) => ({
        ...zone,
        records: zone.records.filter(({ name }) => name !== `${NAME}.`),
      }));
      return { ...rest, dns: { ...dns, zones } };
    },
  }),
];
