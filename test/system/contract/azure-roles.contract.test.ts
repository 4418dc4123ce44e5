/**
 * Checks that the documented Azure roles have no unnecessary action. The driver contract checks
 * that none is missing.
 */
import { expect, test } from "vitest";
import { AZURE_OPERATIONS } from "../../../demo/cloud-emulator/azure/azure-cloud.ts";
import { AZURE_STATE, INTERFACES } from "../../../demo/cloud-emulator/azure/two-vms.ts";
import { AZURE_CALLS, actionName } from "../../../functions/addresses/drivers/azure/azure-calls.ts";

/** A network interface that references every kind of resource. */
const BODY = AZURE_STATE.resources[INTERFACES.node1.toLowerCase()]?.requested;

test.each(Object.entries(AZURE_CALLS))(
  "%s declares exactly the actions that Azure requires",
  (name, { needs }) => {
    const { action, joinActions } = AZURE_OPERATIONS[name] ?? {};
    const required = [action, ...(joinActions?.(BODY) ?? [])];
    expect(needs.map(actionName).sort()).toEqual(required.sort());
  },
);
