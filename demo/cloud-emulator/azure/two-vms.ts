/** The initial state: two VMs in one subnet, with all virtual IPs on the first. */
import type { AzureState, Json, Resource } from "./state.ts";

export const SUBSCRIPTION = "0a1b2c3d-0000-4000-8000-000000000001";
export const GROUP = "shop";
const NETWORK = `/subscriptions/${SUBSCRIPTION}/resourceGroups/${GROUP}/providers/Microsoft.Network`;
const COMPUTE = `/subscriptions/${SUBSCRIPTION}/resourceGroups/${GROUP}/providers/Microsoft.Compute`;

export const VIP = "10.0.1.50";
/** A routed address outside all subnets. */
export const OVERLAY_IP = "10.99.0.50";
/** Frontend addresses: one balancer probes both VMs, and the other has a single member. */
export const BALANCED_IPS = { byProbe: "10.0.1.60", byPool: "10.0.1.61" } as const;

export const INTERFACES = {
  node1: `${NETWORK}/networkInterfaces/nic-node1`,
  node2: `${NETWORK}/networkInterfaces/nic-node2`,
} as const;
export const ADDRESSES = { node1: "10.0.1.11", node2: "10.0.1.12" } as const;
export const VNET = `${NETWORK}/virtualNetworks/net`;
export const SUBNET = `${VNET}/subnets/machines`;
export const PUBLIC_IP = {
  id: `${NETWORK}/publicIPAddresses/shop`,
  address: "203.0.113.5",
} as const;
export const ROUTE_TABLES = [
  `${NETWORK}/routeTables/clients`,
  `${NETWORK}/routeTables/offices`,
] as const;
export const POOLS = {
  byProbe: `${NETWORK}/loadBalancers/probing/backendAddressPools/shop`,
  byPool: `${NETWORK}/loadBalancers/plain/backendAddressPools/shop`,
} as const;

type Node = keyof typeof INTERFACES;

const resource = (id: string, properties: Json, more: Json = {}): readonly [string, Resource] => {
  const [name, kind] = id.split("/").reverse();
  const head = { id, name, type: `Microsoft.Network/${kind}`, location: "westeurope" };
  const body = { ...head, ...more, properties };
  return [
    id.toLowerCase(),
    { requested: body, applied: body, changes: 1, provisioningState: "Succeeded" },
  ];
};

/** Has every optional setting, to check that a move preserves them. */
const nic = (node: Node, address: string, more: readonly Json[]) =>
  resource(
    INTERFACES[node],
    {
      ipConfigurations: [
        {
          name: "main",
          properties: {
            privateIPAddress: address,
            privateIPAllocationMethod: "Dynamic",
            primary: true,
            privateIPAddressVersion: "IPv4",
            subnet: { id: SUBNET },
            applicationSecurityGroups: [{ id: `${NETWORK}/applicationSecurityGroups/web` }],
            loadBalancerBackendAddressPools: [
              { id: `${NETWORK}/loadBalancers/other/backendAddressPools/web` },
            ],
            applicationGatewayBackendAddressPools: [
              { id: `${NETWORK}/applicationGateways/web/backendAddressPools/shop` },
            ],
            gatewayLoadBalancer: {
              id: `${NETWORK}/loadBalancers/firewall/frontendIPConfigurations/main`,
            },
            virtualNetworkTaps: [{ id: `${NETWORK}/virtualNetworkTaps/audit` }],
            loadBalancerInboundNatRules: [
              { id: `${NETWORK}/loadBalancers/other/inboundNatRules/ssh-${node}` },
            ],
            ...(node === "node1" ? { publicIPAddress: { id: PUBLIC_IP.id } } : {}),
          },
        },
        ...more,
      ],
      networkSecurityGroup: { id: `${NETWORK}/networkSecurityGroups/web` },
      dnsSettings: { dnsServers: ["10.0.0.4"], internalDnsNameLabel: node },
      enableIPForwarding: true,
      enableAcceleratedNetworking: true,
      settingOfALaterVersion: { isKept: true },
      virtualMachine: { id: `${COMPUTE}/virtualMachines/${node}` },
    },
    { tags: { owner: "shop" } },
  );

const FLOATING = {
  name: "mirrorfarm-shop",
  properties: {
    privateIPAddress: VIP,
    privateIPAllocationMethod: "Static",
    primary: false,
    privateIPAddressVersion: "IPv4",
    subnet: { id: SUBNET },
    applicationSecurityGroups: [{ id: `${NETWORK}/applicationSecurityGroups/web` }],
  },
};

const balancer = (pool: string, address: string, members: readonly Node[]) => {
  const id = pool.split("/backendAddressPools/")[0] ?? "";
  const probe = {
    protocol: "Http",
    port: 9010,
    requestPath: "/var/modules/shop/ready.txt",
    intervalInSeconds: 5,
    probeThreshold: 2,
    noHealthyBackendsBehavior: "AllProbedDown",
  };
  const frontend = { privateIPAddress: address, subnet: { id: SUBNET } };
  const rule = {
    protocol: "Tcp",
    frontendPort: 443,
    backendPort: 443,
    enableTcpReset: true,
    backendAddressPool: { id: pool },
    ...(pool === POOLS.byProbe ? { probe: { id: `${id}/probes/leads` } } : {}),
  };
  const addresses = members.map((node) => ({
    name: node,
    properties: { ipAddress: ADDRESSES[node], virtualNetwork: { id: VNET } },
  }));
  return resource(
    id,
    {
      frontendIPConfigurations: [{ name: "front", properties: frontend }],
      backendAddressPools: [
        { name: "shop", properties: { loadBalancerBackendAddresses: addresses } },
      ],
      loadBalancingRules: [{ name: "https", properties: rule }],
      probes: [{ name: "leads", properties: probe }],
    },
    { sku: { name: "Standard", tier: "Regional" } },
  );
};

const route = {
  name: "to-shop",
  properties: {
    addressPrefix: `${OVERLAY_IP}/32`,
    nextHopType: "VirtualAppliance",
    nextHopIpAddress: ADDRESSES.node1,
  },
};
const defaultRoute = { addressPrefix: "0.0.0.0/0", nextHopType: "Internet" };

export const AZURE_STATE: AzureState = {
  resources: Object.fromEntries([
    nic("node1", ADDRESSES.node1, [FLOATING]),
    nic("node2", ADDRESSES.node2, []),
    resource(PUBLIC_IP.id, { ipAddress: PUBLIC_IP.address, publicIPAllocationMethod: "Static" }),
    ...ROUTE_TABLES.map((id) =>
      resource(id, { routes: [{ name: "out", properties: defaultRoute }, route] }),
    ),
    balancer(POOLS.byProbe, BALANCED_IPS.byProbe, ["node1", "node2"]),
    balancer(POOLS.byPool, BALANCED_IPS.byPool, ["node1"]),
  ]),
  operations: {},
  machines: { node1: { isRunning: true }, node2: { isRunning: true } },
  subnets: { [SUBNET.toLowerCase()]: "10.0.1.0/24" },
  health: {
    [`${POOLS.byProbe.split("/backend")[0]} node1`.toLowerCase()]: { isUp: true, streak: 0 },
  },
  probedMs: 0,
  canMoveIpConfigurations: true,
};
