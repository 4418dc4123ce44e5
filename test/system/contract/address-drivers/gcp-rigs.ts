// Preloaded, so that slow loading on a busy machine does not count as part of a move.
import "../../../../functions/addresses/drivers/gcp/sdk-compute.ts";
import { CloudServer } from "../../../../demo/cloud-emulator/core/cloud-server.ts";
import { MemoryFabric } from "../../../../demo/cloud-emulator/core/fabric.ts";
import type { CloudTime } from "../../../../demo/cloud-emulator/core/time.ts";
import { GcpCloud } from "../../../../demo/cloud-emulator/gcp/gcp-cloud.ts";
import { nameOf, PROJECT } from "../../../../demo/cloud-emulator/gcp/links.ts";
import { TEST_PERMISSIONS } from "../../../../demo/cloud-emulator/gcp/permissions.ts";
import type { GcpState } from "../../../../demo/cloud-emulator/gcp/state.ts";
import { startTokenService } from "../../../../demo/cloud-emulator/gcp/token-service.ts";
import {
  BALANCED,
  ENDPOINTS,
  EXTERNAL_IP,
  GCP_STATE,
  INSTANCES,
  OVERLAY_IP,
  SERVICES,
  VIP,
  VMS,
  ZONES,
} from "../../../../demo/cloud-emulator/gcp/two-vms.ts";
import { findCloudDriver } from "../../../../functions/addresses/drivers/cloud-drivers.ts";
import { ACCESS_CONFIG_CALLS } from "../../../../functions/addresses/drivers/gcp/access-config/settings.ts";
import { ALIAS_IP_CALLS } from "../../../../functions/addresses/drivers/gcp/alias-ip/settings.ts";
import {
  type ComputeOperation,
  shapeOf,
} from "../../../../functions/addresses/drivers/gcp/compute.ts";
import {
  ENDPOINT_CALLS,
  INSTANCE_GROUP_CALLS,
} from "../../../../functions/addresses/drivers/gcp/endpoints/settings.ts";
import { FORWARDING_RULE_CALLS } from "../../../../functions/addresses/drivers/gcp/forwarding-rule/settings.ts";
import { HA_POLICY_CALLS } from "../../../../functions/addresses/drivers/gcp/ha-policy/settings.ts";
import { GCP_LOAD_BALANCER_CALLS } from "../../../../functions/addresses/drivers/gcp/load-balancer/settings.ts";
import type { GcpRole } from "../../../../functions/addresses/drivers/gcp/role.ts";
import { GCP_ROUTE_CALLS } from "../../../../functions/addresses/drivers/gcp/route/settings.ts";
import { type CloudRigOptions, MODULE, NODES, type Node, type Rig } from "./rig.ts";

/** Application Default Credentials find this service through the environment. */
const tokens = await startTokenService();
Object.assign(process.env, tokens.environment);

interface GcpRigOptions extends CloudRigOptions<GcpState> {
  readonly calls: readonly ComputeOperation[];
  readonly settings: Readonly<Record<string, unknown>>;
}

/** The real cloud's typical delay, beyond the emulator's 2 s per operation and 0.5 s for routing. */
const PROPAGATION_MS: Readonly<Record<string, number>> = {
  "gcp-alias-ip": 10_000,
  "gcp-access-config": 10_000,
  "gcp-route": 10_000,
  "gcp-neg": 10_000,
  "gcp-forwarding-rule": 8_000,
};

function gcpRig({
  kind,
  variant,
  calls,
  settings,
  address,
  unassign,
  isProbeDriven = false,
}: GcpRigOptions): Rig {
  const operationsTo = (to: "read" | "move") => calls.filter((call) => shapeOf(call).to === to);
  return {
    name: variant === undefined ? kind : `${kind} ${variant}`,
    isProbeDriven,
    isLongRunning: true,
    // A read-only driver runs no permission check.
    reads: [
      ...operationsTo("read"),
      ...(operationsTo("move").length > 0 ? [TEST_PERMISSIONS] : []),
    ],
    moves: operationsTo("move"),
    propagationMs: PROPAGATION_MS[kind] ?? 0,
    async open(time: CloudTime) {
      const fabric = new MemoryFabric();
      let primary: Node | null = "node1";
      const driverSettings = { project: PROJECT, ...settings };
      const role = findCloudDriver(kind)?.permissions(driverSettings) as GcpRole | undefined;
      const cloud = new GcpCloud({
        time,
        fabric,
        state: GCP_STATE,
        readLagMs: 300,
        routingLagMs: 500,
        // The emulator enforces the driver's documented role.
        permissions: role?.includedPermissions ?? [],
        passesProbe: (machine) => primary !== null && machine === VMS[primary],
      });
      const server = await CloudServer.start(cloud, time);
      return {
        settings: {
          addressDriver: kind,
          addressSettings: { ...driverSettings, endpoint: server.endpoint },
        },
        cloud: server,
        reached: () => fabric.reached(address).map(nodeOf),
        ...(unassign === undefined ? {} : { unassign: () => cloud.change(unassign) }),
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

const machines = Object.fromEntries(
  NODES.map((node) => [node, { zone: ZONES[node], instance: VMS[node] }]),
);
const settingsFor = (module: object) => ({ nodes: machines, modules: { [MODULE]: module } });

const withoutAddresses = ({ instances, ...rest }: GcpState): GcpState => ({
  ...rest,
  instances: Object.fromEntries(
    Object.entries(instances).map(([path, instance]) => [
      path,
      { ...instance, aliases: [], accessConfig: null },
    ]),
  ),
});
const withoutMembers =
  (paths: readonly string[]) =>
  ({ groups, ...rest }: GcpState): GcpState => ({
    ...rest,
    groups: { ...groups, ...Object.fromEntries(paths.map((path) => [path, []])) },
  });

const aliasIp = {
  kind: "gcp-alias-ip",
  calls: ALIAS_IP_CALLS,
  address: VIP,
  unassign: withoutAddresses,
};

export const GCP_RIGS: readonly Rig[] = [
  gcpRig({
    kind: "gcp-load-balancer",
    calls: GCP_LOAD_BALANCER_CALLS,
    address: BALANCED.probed,
    settings: settingsFor({ backendService: nameOf(SERVICES.probed) }),
    isProbeDriven: true,
  }),
  gcpRig({
    kind: "gcp-neg",
    calls: ENDPOINT_CALLS,
    address: BALANCED.endpoints,
    settings: settingsFor({ networkEndpointGroup: nameOf(ENDPOINTS[0]) }),
    unassign: withoutMembers(ENDPOINTS),
  }),
  gcpRig({
    kind: "gcp-neg",
    variant: "by instance groups",
    calls: INSTANCE_GROUP_CALLS,
    address: BALANCED.instances,
    unassign: withoutMembers(INSTANCES),
    settings: settingsFor({ instanceGroup: nameOf(INSTANCES[0]) }),
  }),
  gcpRig({ ...aliasIp, settings: settingsFor({ address: VIP }) }),
  gcpRig({
    kind: "gcp-access-config",
    calls: ACCESS_CONFIG_CALLS,
    address: EXTERNAL_IP.address,
    settings: settingsFor({ address: EXTERNAL_IP.name }),
    unassign: withoutAddresses,
  }),
  gcpRig({
    kind: "gcp-route",
    calls: GCP_ROUTE_CALLS,
    address: OVERLAY_IP,
    settings: settingsFor({ address: OVERLAY_IP }),
    unassign: (state) => ({ ...state, routes: {} }),
  }),
  gcpRig({
    kind: "gcp-ha-policy",
    calls: HA_POLICY_CALLS,
    address: BALANCED.led,
    settings: settingsFor({ backendService: nameOf(SERVICES.led) }),
    unassign({ backendServices, ...rest }) {
      const service = backendServices[SERVICES.led];
      if (service === undefined) throw new Error("no backend service");
      const leaderless = { ...service, policy: { leader: null } };
      return { ...rest, backendServices: { ...backendServices, [SERVICES.led]: leaderless } };
    },
  }),
  gcpRig({
    kind: "gcp-forwarding-rule",
    calls: FORWARDING_RULE_CALLS,
    address: BALANCED.forwarded,
    settings: {
      nodes: Object.fromEntries(
        NODES.map((node) => [node, { zone: ZONES[node], targetInstance: `${VMS[node]}-target` }]),
      ),
      modules: { [MODULE]: { forwardingRule: "shop-ip" } },
    },
  }),
];
