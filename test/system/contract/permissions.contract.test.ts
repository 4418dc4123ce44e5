/**
 * Tests the permission preflight for clouds without a dry run. The documented role passes, a
 * missing permission is named, and a denied permission query gives an unknown result.
 */
// Preloaded, because the import takes seconds on a busy machine and would count towards a check.
import "google-auth-library";
import "@azure/arm-network";
import "@azure/identity";
import { afterEach, describe, expect, test } from "vitest";
import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import { RoleDefinition } from "../../../demo/cloud-emulator/azure/roles.ts";
import { startTokenService as startAzureTokens } from "../../../demo/cloud-emulator/azure/token-service.ts";
import {
  INTERFACES,
  OVERLAY_IP,
  POOLS,
  PUBLIC_IP,
  ROUTE_TABLES,
  VIP,
} from "../../../demo/cloud-emulator/azure/two-vms.ts";
import { nameOf, PROJECT } from "../../../demo/cloud-emulator/gcp/links.ts";
import { TEST_PERMISSIONS } from "../../../demo/cloud-emulator/gcp/permissions.ts";
import { startTokenService } from "../../../demo/cloud-emulator/gcp/token-service.ts";
import {
  EXTERNAL_IP,
  OVERLAY_IP as GCP_OVERLAY_IP,
  VIP as GCP_VIP,
  INSTANCES,
  SERVICES,
  VMS,
  ZONES,
} from "../../../demo/cloud-emulator/gcp/two-vms.ts";
import { startGcp } from "../../../demo/cloud-emulator/testing/start-gcp.ts";
import { findCloudDriver } from "../../../functions/addresses/drivers/cloud-drivers.ts";
import type { GcpRole } from "../../../functions/addresses/drivers/gcp/role.ts";
import { NODES, preflightFindings, startAzure } from "./preflight-findings.ts";

/** The SDKs read their credentials from the environment. */
Object.assign(process.env, (await startTokenService()).environment);
Object.assign(process.env, (await startAzureTokens()).environment);

let stop = async (): Promise<void> => undefined;
afterEach(() => stop());

const permissionFindings = async (...args: Parameters<typeof preflightFindings>) =>
  (await preflightFindings(...args)).filter(({ subject }) => subject.startsWith("permission"));
const outcomes = (findings: readonly PreflightFinding[]) => [
  ...new Set(findings.map(({ outcome }) => outcome)),
];

describe("Azure", () => {
  const interfaces = {
    nodes: Object.fromEntries(NODES.map((node) => [node, { interface: INTERFACES[node] }])),
  };
  const settingsFor = (module: object) => ({ ...interfaces, modules: { shop: module } });

  test.each([
    ["azure-ip-config", settingsFor({ address: VIP }), "virtualNetworks/subnets/join/action"],
    ["azure-public-ip", settingsFor({ publicIp: PUBLIC_IP.id }), "publicIPAddresses/join/action"],
    [
      "azure-backend-pool",
      settingsFor({ pool: POOLS.byPool }),
      "virtualNetworks/joinLoadBalancer/action",
    ],
    [
      "azure-user-defined-route",
      settingsFor({ address: OVERLAY_IP, routeTables: [...ROUTE_TABLES] }),
      "routeTables/routes/write",
    ],
  ])("%s", async (kind, settings, action) => {
    const role = RoleDefinition.parse(findCloudDriver(kind)?.permissions(settings));
    const Actions = role.Actions.filter((name) => name !== `Microsoft.Network/${action}`);
    expect(Actions).toHaveLength(role.Actions.length - 1);

    const azure = await startAzure(role);
    stop = azure.stop;
    expect(outcomes(await permissionFindings(kind, settings, azure.server))).toEqual(["green"]);
    azure.server.faults.plan({ kind: "forbidden", operation: "permissions_list", times: 10 });
    const [inconclusive] = await permissionFindings(kind, settings, azure.server);
    expect(inconclusive).toMatchObject({
      outcome: "unknown",
      text: expect.stringMatching(/cannot/),
    });
    expect(azure.server.violations).toEqual([]);
    await azure.stop();

    const restricted = await startAzure({ ...role, Actions });
    stop = restricted.stop;
    const [refused] = await permissionFindings(kind, settings, restricted.server);
    expect(refused).toMatchObject({ outcome: "red", text: expect.stringContaining(action) });
    expect(restricted.server.violations).toEqual([]);
  });
});

describe("Google Cloud", () => {
  const machines = Object.fromEntries(
    NODES.map((node) => [node, { zone: ZONES[node], instance: VMS[node] }]),
  );
  const settingsFor = (module: object) => ({
    project: PROJECT,
    nodes: machines,
    modules: { shop: module },
  });

  test.each([
    ["gcp-alias-ip", settingsFor({ address: GCP_VIP }), "compute.instances.updateNetworkInterface"],
    ["gcp-access-config", settingsFor({ address: EXTERNAL_IP.name }), "compute.addresses.use"],
    ["gcp-route", settingsFor({ address: GCP_OVERLAY_IP }), "compute.routes.create"],
    [
      "gcp-neg",
      settingsFor({ instanceGroup: nameOf(INSTANCES[0]) }),
      "compute.instanceGroups.update",
    ],
    [
      "gcp-ha-policy",
      settingsFor({ backendService: nameOf(SERVICES.led) }),
      "compute.instances.use",
    ],
  ])("%s", async (kind, settings, permission) => {
    const role = findCloudDriver(kind)?.permissions(settings) as GcpRole | undefined;
    const permissions = role?.includedPermissions ?? [];
    const fewer = permissions.filter((name) => name !== permission);
    expect(fewer).toHaveLength(permissions.length - 1);

    const gcp = await startGcp({ permissions });
    stop = gcp.stop;
    expect(outcomes(await permissionFindings(kind, settings, gcp.server))).toEqual(["green"]);
    gcp.server.faults.plan({ kind: "forbidden", operation: TEST_PERMISSIONS });
    const [inconclusive] = await permissionFindings(kind, settings, gcp.server);
    expect(inconclusive).toMatchObject({
      outcome: "unknown",
      text: expect.stringMatching(/cannot check/),
    });
    expect(gcp.server.violations).toEqual([]);
    await gcp.stop();

    const restricted = await startGcp({ permissions: fewer });
    stop = restricted.stop;
    const [refused] = await permissionFindings(kind, settings, restricted.server);
    expect(refused).toMatchObject({ outcome: "red", text: expect.stringContaining(permission) });
    expect(restricted.server.violations).toEqual([]);
  });
});
