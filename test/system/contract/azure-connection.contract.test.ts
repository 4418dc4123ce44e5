import { expect, onTestFinished, test } from "vitest";
import { RoleDefinition } from "../../../demo/cloud-emulator/azure/roles.ts";
import { startTokenService } from "../../../demo/cloud-emulator/azure/token-service.ts";
import { INTERFACES, VIP } from "../../../demo/cloud-emulator/azure/two-vms.ts";
import type { Fault } from "../../../demo/cloud-emulator/core/faults.ts";
import { ipConfigDriver } from "../../../functions/addresses/drivers/azure/ip-config/driver.ts";
import {
  IpConfigSettings,
  ipConfigRole,
} from "../../../functions/addresses/drivers/azure/ip-config/settings.ts";
import type { Call } from "../../../functions/addresses/reconciler/address-driver.ts";
import { DESIRED } from "../../../functions/testing/driver-call.ts";
import { NODES, startAzure } from "./preflight-findings.ts";

const tokens = await startTokenService();
Object.assign(process.env, tokens.environment);
delete process.env["AWS_REGION"];

const { signal } = new AbortController();
const CALL: Call = { signal, request: (send) => send(signal), pause: async () => undefined };
const SETTINGS = IpConfigSettings.parse({
  nodes: Object.fromEntries(NODES.map((node) => [node, { interface: INTERFACES[node] }])),
  modules: { shop: { address: VIP } },
});
const MOVE = "virtualNetworks_moveIpConfigurations";
const MOVED = `${VIP} is on node2`;

/** Reconciles for ten rounds under permanent faults, and returns the last observation. */
async function move(
  faults: readonly Fault[],
  role: RoleDefinition | null = null,
  settings = SETTINGS,
): Promise<string> {
  const { server, stop } = await startAzure(role);
  onTestFinished(stop);
  for (const fault of faults) server.faults.plan({ ...fault, times: Number.POSITIVE_INFINITY });
  const driver = ipConfigDriver({ ...settings, endpoint: server.endpoint });
  let observed = await driver.observe(DESIRED, CALL);
  for (let round = 0; round < 10 && observed.kind !== "agrees"; round += 1) {
    await driver.step(DESIRED, CALL, observed);
    observed = await driver.observe(DESIRED, CALL);
  }
  expect(server.violations).toEqual([]);
  return observed.text;
}

test.each<[string, Fault[]]>([
  ["is accepted and fails", [{ kind: "failLater", operation: MOVE }]],
  [
    "fails and cannot be polled",
    [
      { kind: "failLater", operation: MOVE },
      { kind: "forbidden", operation: "asyncOperation_get" },
    ],
  ],
  ["always returns 500", [{ kind: "serverError", operation: MOVE }]],
])("an atomic move that %s falls back to two writes", async (_name, faults) => {
  expect(await move(faults)).toBe(MOVED);
});

test("the printed role has no unpublished action, and is enough for a move", async () => {
  const role = RoleDefinition.parse(ipConfigRole(SETTINGS));
  expect(role.Actions.join()).not.toContain("moveIpConfigurations");
  expect(await move([], role)).toBe(MOVED);
});

test("each cluster requests a token for its own identity", async () => {
  for (const digit of [1, 2]) {
    const clientId = `0a1b2c3d-0000-4000-8000-00000000000${digit}`;
    await move([], null, { ...SETTINGS, identity: { tenantId: clientId, clientId } });
    expect(tokens.requests.at(-1)).toContain(`client_id=${clientId}`);
  }
});
