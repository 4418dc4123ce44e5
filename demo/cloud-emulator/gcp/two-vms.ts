/** The initial state: two instances in two zones, with all virtual IPs on the first. */
import type { BackendService, GcpState, Instance } from "./state.ts";

const REGION = "regions/europe-west1";
export const NETWORK = "global/networks/shop-net";
const SUBNETWORK = `${REGION}/subnetworks/shop`;

export const VMS = { node1: "vm-1", node2: "vm-2" } as const;
export const ZONES = { node1: "europe-west1-b", node2: "europe-west1-c" } as const;
export const PATHS = {
  node1: `zones/${ZONES.node1}/instances/${VMS.node1}`,
  node2: `zones/${ZONES.node2}/instances/${VMS.node2}`,
} as const;

/** An alias address. */
export const VIP = "10.0.1.50";
/** A routed address outside all subnets. */
export const OVERLAY_IP = "10.99.0.50";
export const EXTERNAL_IP = { name: "shop-ip", address: "203.0.113.5" } as const;

/** The frontend addresses of load balancers and forwarding rules. `led` has an haPolicy leader. */
export const BALANCED = {
  probed: "10.0.1.60",
  endpoints: "10.0.1.61",
  instances: "10.0.1.62",
  led: "10.0.1.63",
  forwarded: "203.0.113.7",
} as const;
export const SERVICES = {
  probed: `${REGION}/backendServices/shop-probed`,
  endpoints: `${REGION}/backendServices/shop-endpoints`,
  instances: `${REGION}/backendServices/shop-instances`,
  led: `${REGION}/backendServices/shop-led`,
} as const;

const groupsOf = (kind: string, name: string) =>
  [`zones/${ZONES.node1}/${kind}/${name}`, `zones/${ZONES.node2}/${kind}/${name}`] as const;
const PROBED = groupsOf("instanceGroups", "shop-all");
export const ENDPOINTS = groupsOf("networkEndpointGroups", "shop");
export const INSTANCES = groupsOf("instanceGroups", "shop");
export const HA_POLICY_GROUPS = groupsOf("networkEndpointGroups", "shop-led");

const machine = (last: number): Instance => ({
  isRunning: true,
  canIpForward: true,
  subnetwork: SUBNETWORK,
  address: `10.0.1.${last}`,
  aliases: [],
  accessConfig: null,
});
const service = (groups: readonly string[]): BackendService => ({
  groups,
  checks: null,
  checkedMs: 0,
  health: {},
  dropsWhenUnhealthy: true,
  policy: null,
});
const { name, address } = EXTERNAL_IP;
const rule = (ruleName: string, ip: string, target: string) => ({
  [`${REGION}/forwardingRules/${ruleName}`]: { address: ip, target },
});
const TARGET_INSTANCES = {
  [`zones/${ZONES.node1}/targetInstances/vm-1-target`]: PATHS.node1,
  [`zones/${ZONES.node2}/targetInstances/vm-2-target`]: PATHS.node2,
};

export const GCP_STATE: GcpState = {
  operationMs: 2_000,
  routesMax: 250,
  operations: {},
  subnetworks: { [SUBNETWORK]: { network: NETWORK, cidr: "10.0.1.0/24" } },
  instances: {
    [PATHS.node1]: {
      ...machine(11),
      aliases: [{ ipCidrRange: `${VIP}/32` }],
      accessConfig: { name: "External NAT", address },
    },
    [PATHS.node2]: machine(12),
  },
  addresses: { [`${REGION}/addresses/${name}`]: address },
  routes: {
    "global/routes/to-shop": {
      network: NETWORK,
      destRange: `${OVERLAY_IP}/32`,
      nextHop: PATHS.node1,
      priority: 1000,
    },
  },
  groups: {
    [PROBED[0]]: [PATHS.node1],
    [PROBED[1]]: [PATHS.node2],
    [ENDPOINTS[0]]: [PATHS.node1],
    [ENDPOINTS[1]]: [],
    [INSTANCES[0]]: [PATHS.node1],
    [INSTANCES[1]]: [],
    [HA_POLICY_GROUPS[0]]: [PATHS.node1],
    [HA_POLICY_GROUPS[1]]: [PATHS.node2],
  },
  backendServices: {
    [SERVICES.probed]: {
      ...service(PROBED),
      checks: { intervalMs: 2_000, threshold: 2 },
      health: { [PATHS.node1]: { isHealthy: true, streak: 0 } },
    },
    [SERVICES.endpoints]: service(ENDPOINTS),
    [SERVICES.instances]: service(INSTANCES),
    [SERVICES.led]: {
      ...service(HA_POLICY_GROUPS),
      policy: { leader: { group: HA_POLICY_GROUPS[0], instance: PATHS.node1 } },
    },
  },
  targetInstances: TARGET_INSTANCES,
  forwardingRules: {
    ...rule("shop-probed", BALANCED.probed, SERVICES.probed),
    ...rule("shop-endpoints", BALANCED.endpoints, SERVICES.endpoints),
    ...rule("shop-instances", BALANCED.instances, SERVICES.instances),
    ...rule("shop-led", BALANCED.led, SERVICES.led),
    ...rule("shop-ip", BALANCED.forwarded, `zones/${ZONES.node1}/targetInstances/vm-1-target`),
  },
};
