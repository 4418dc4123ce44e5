import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import { AzureCloud } from "../../../demo/cloud-emulator/azure/azure-cloud.ts";
import type { RoleDefinition } from "../../../demo/cloud-emulator/azure/roles.ts";
import { AZURE_STATE } from "../../../demo/cloud-emulator/azure/two-vms.ts";
import { CloudServer } from "../../../demo/cloud-emulator/core/cloud-server.ts";
import { MemoryFabric } from "../../../demo/cloud-emulator/core/fabric.ts";
import { ManualTime } from "../../../demo/cloud-emulator/core/time.ts";
import { findCloudDriver } from "../../../functions/addresses/drivers/cloud-drivers.ts";
import type { Call } from "../../../functions/addresses/reconciler/address-driver.ts";

export const NODES = ["node1", "node2"] as const;
/** No timeout, so that a busy machine cannot change a result. */
const { signal } = new AbortController();
const CALL: Call = { signal, request: (send) => send(signal), pause: async () => undefined };

/** The findings for moving the address from node1 to node2. */
export async function preflightFindings(
  kind: string,
  settings: object,
  { endpoint }: CloudServer,
): Promise<readonly PreflightFinding[]> {
  const driver = await findCloudDriver(kind)?.open({ ...settings, endpoint }, new Map());
  const desired = { clusterId: "prod", moduleId: "shop", epoch: 2, nodeId: "node2" };
  return (await driver?.preflight?.({ ...desired, nodeAddress: null, nodes: NODES }, CALL)) ?? [];
}

/** `serving` is the machine whose health probe succeeds. */
export async function startAzure(role: RoleDefinition | null, serving = "node1") {
  const time = new ManualTime();
  const cloud = new AzureCloud({
    time,
    fabric: new MemoryFabric(),
    state: AZURE_STATE,
    operationMs: 0,
    retryAfterS: 0,
    role,
    passesProbe: (machine) => machine === serving,
  });
  const server = await CloudServer.start(cloud, time);
  const close = async (): Promise<void> => {
    cloud.stop();
    await server.stop();
  };
  return { time, server, stop: close };
}
