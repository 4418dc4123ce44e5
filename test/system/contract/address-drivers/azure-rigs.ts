import { areEqual } from "#model/shared/equal.ts";
import { AzureCloud } from "../../../../demo/cloud-emulator/azure/azure-cloud.ts";
import { RoleDefinition } from "../../../../demo/cloud-emulator/azure/roles.ts";
import {
  type AzureState,
  type ChildResource,
  splitId,
  withChildren,
} from "../../../../demo/cloud-emulator/azure/state.ts";
import { startTokenService } from "../../../../demo/cloud-emulator/azure/token-service.ts";
import {
  AZURE_STATE,
  BALANCED_IPS,
  INTERFACES,
  OVERLAY_IP,
  POOLS,
  PUBLIC_IP,
  ROUTE_TABLES,
  VIP,
} from "../../../../demo/cloud-emulator/azure/two-vms.ts";
import { CloudServer } from "../../../../demo/cloud-emulator/core/cloud-server.ts";
import { MemoryFabric } from "../../../../demo/cloud-emulator/core/fabric.ts";
import type { CloudTime } from "../../../../demo/cloud-emulator/core/time.ts";
import {
  AZURE_CALLS,
  type AzureOperation,
} from "../../../../functions/addresses/drivers/azure/azure-calls.ts";
import { BACKEND_POOL_CALLS } from "../../../../functions/addresses/drivers/azure/backend-pool/settings.ts";
import { IP_CONFIG_CALLS } from "../../../../functions/addresses/drivers/azure/ip-config/settings.ts";
import { LOAD_BALANCER_CALLS } from "../../../../functions/addresses/drivers/azure/load-balancer/settings.ts";
import { PUBLIC_IP_CALLS } from "../../../../functions/addresses/drivers/azure/public-ip/settings.ts";
import { USER_DEFINED_ROUTE_CALLS } from "../../../../functions/addresses/drivers/azure/user-defined-route/settings.ts";
import { findCloudDriver } from "../../../../functions/addresses/drivers/cloud-drivers.ts";
import { MODULE, NODES, type Node, type Rig, type RoutedRigOptions } from "./rig.ts";

/** Azure's default credential chain reads these variables. */
Object.assign(process.env, (await startTokenService()).environment);

/** The duration of an operation, in emulated time. */
const OPERATION_MS = 2_000;

interface AzureRigOptions extends RoutedRigOptions<AzureState> {
  readonly calls: readonly AzureOperation[];
  /** Granted in addition to the printed role. */
  readonly extraActions?: readonly string[];
  readonly module: object;
}

function azureRig(options: AzureRigOptions): Rig {
  const {
    kind,
    variant,
    calls,
    module,
    address,
    checkedTables,
    initialState,
    unassign,
    isForOneResource,
  } = options;
  const operationsTo = (to: "read" | "move") => calls.filter((name) => AZURE_CALLS[name].to === to);
  const nodes = Object.fromEntries(NODES.map((node) => [node, { interface: INTERFACES[node] }]));
  const settings = { nodes, modules: { [MODULE]: module } };
  return {
    name: variant === undefined ? kind : `${kind} ${variant}`,
    isProbeDriven: options.isProbeDriven ?? false,
    isLongRunning: true,
    reads: operationsTo("read"),
    moves: operationsTo("move"),
    propagationMs: options.propagationMs ?? 0,
    async open(time: CloudTime) {
      const fabric = new MemoryFabric();
      let primary: Node | null = "node1";
      const role = RoleDefinition.parse(findCloudDriver(kind)?.permissions(settings));
      const cloud = new AzureCloud({
        time,
        fabric,
        operationMs: OPERATION_MS,
        retryAfterS: 10,
        state: initialState?.(AZURE_STATE) ?? AZURE_STATE,
        // The emulator enforces the driver's documented role.
        role: { ...role, Actions: [...role.Actions, ...(options.extraActions ?? [])] },
        passesProbe: (machine) => machine === primary,
      });
      const server = await CloudServer.start(cloud, time);
      return {
        settings: {
          addressDriver: kind,
          addressSettings: { endpoint: server.endpoint, ...settings },
        },
        cloud: server,
        reached: () =>
          checkedTables === undefined
            ? fabric.reached(address)
            : [
                ...new Set(
                  checkedTables.flatMap((entry) => orDropped(fabric.reachedFrom(entry, address))),
                ),
              ],
        ...(unassign === undefined ? {} : { unassign: () => cloud.change(unassign) }),
        ...(isForOneResource === undefined ? {} : { isForOneResource }),
        setModuleName: (name) => cloud.change((state) => withProbePath(state, name)),
        onPrimary(node) {
          primary = node;
        },
        async stop() {
          server.violations.push(...lostSettings(cloud.state));
          cloud.stop();
          await server.stop();
        },
      };
    },
  };
}

/** Sets the module name in the path of every load balancer probe. */
const withProbePath = (state: AzureState, module: string): AzureState =>
  withChildren(state, "probes", (probes) =>
    probes.map((probe) => {
      const requestPath = `/var/modules/${module}/ready.txt`;
      return { ...probe, properties: { ...probe.properties, requestPath } };
    }),
  );

const orDropped = (to: readonly string[]) => (to.length === 0 ? ["dropped"] : to);

/** Lists the interfaces whose unrelated settings a move has changed. */
function lostSettings(state: AzureState): readonly string[] {
  const withoutVips = (all: AzureState) =>
    withChildren(all, "ipConfigurations", (parts) => withoutPublicIp(parts.filter(isMain)))
      .resources;
  const [before, after] = [withoutVips(AZURE_STATE), withoutVips(state)];
  return Object.values(INTERFACES).flatMap((id) => {
    const [expected, actual] = [
      before[id.toLowerCase()]?.requested,
      after[id.toLowerCase()]?.requested,
    ];
    return areEqual(expected, actual)
      ? []
      : [`settings of ${id} are lost: ${JSON.stringify(actual)}`];
  });
}
const isMain = ({ name }: ChildResource): boolean => name === "main";
const withoutPublicIp = (parts: readonly ChildResource[]): readonly ChildResource[] =>
  parts.map((part) => {
    const { publicIPAddress: _, ...properties } = part.properties;
    return { ...part, properties };
  });

const withoutSecondaryIps = (state: AzureState): AzureState =>
  withChildren(state, "ipConfigurations", (parts) => parts.filter(isMain));

export const AZURE_RIGS: readonly Rig[] = [
  azureRig({
    kind: "azure-load-balancer",
    calls: LOAD_BALANCER_CALLS,
    isProbeDriven: true,
    module: { pool: POOLS.byProbe },
    address: BALANCED_IPS.byProbe,
  }),
  azureRig({
    kind: "azure-backend-pool",
    calls: BACKEND_POOL_CALLS,
    propagationMs: 8_000,
    module: { pool: POOLS.byPool },
    address: BALANCED_IPS.byPool,
    unassign: (state) =>
      withChildren(state, "backendAddressPools", (pools) =>
        pools.map((pool) => ({ ...pool, properties: { loadBalancerBackendAddresses: [] } })),
      ),
  }),
  azureRig({
    kind: "azure-ip-config",
    calls: IP_CONFIG_CALLS,
    propagationMs: 8_000,
    extraActions: ["Microsoft.Network/virtualNetworks/moveIpConfigurations/action"],
    module: { address: VIP },
    address: VIP,
    unassign: withoutSecondaryIps,
  }),
  azureRig({
    kind: "azure-ip-config",
    variant: "by two changes",
    calls: IP_CONFIG_CALLS,
    propagationMs: 20_000,
    module: { address: VIP },
    address: VIP,
    unassign: withoutSecondaryIps,
    initialState: (state) => ({ ...state, canMoveIpConfigurations: false }),
  }),
  azureRig({
    kind: "azure-public-ip",
    calls: PUBLIC_IP_CALLS,
    propagationMs: 20_000,
    module: { publicIp: PUBLIC_IP.id },
    address: PUBLIC_IP.address,
    unassign: (state) => withChildren(state, "ipConfigurations", withoutPublicIp),
  }),
  azureRig({
    kind: "azure-user-defined-route",
    calls: USER_DEFINED_ROUTE_CALLS,
    propagationMs: 8_000,
    module: { address: OVERLAY_IP, routeTables: [...ROUTE_TABLES] },
    address: OVERLAY_IP,
    checkedTables: ROUTE_TABLES.map((id) => splitId(id).name),
    unassign: (state) =>
      withChildren(state, "routes", (routes) => routes.filter(({ name }) => name === "out")),
    isForOneResource: (input) => JSON.stringify(input).includes(splitId(ROUTE_TABLES[1]).name),
  }),
];
