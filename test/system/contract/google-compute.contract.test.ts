/** How the drivers' Compute Engine calls behave through the SDK. */
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { PROJECT } from "../../../demo/cloud-emulator/gcp/links.ts";
import {
  startTokenService,
  type TokenService,
} from "../../../demo/cloud-emulator/gcp/token-service.ts";
import { VMS, ZONES } from "../../../demo/cloud-emulator/gcp/two-vms.ts";
import { startGcp } from "../../../demo/cloud-emulator/testing/start-gcp.ts";
import type { Compute } from "../../../functions/addresses/drivers/gcp/compute.ts";
import { ComputeRefusal } from "../../../functions/addresses/drivers/gcp/compute.ts";
import { GoogleCredentials } from "../../../functions/addresses/drivers/gcp/credentials.ts";
import { sdkCompute } from "../../../functions/addresses/drivers/gcp/sdk-compute.ts";

let tokens: TokenService;
beforeAll(async () => {
  tokens = await startTokenService();
  Object.assign(process.env, tokens.environment);
});
afterAll(() => tokens.stop());

let gcp: Awaited<ReturnType<typeof startGcp>>;
beforeEach(async () => {
  gcp = await startGcp();
});
afterEach(async () => {
  expect(gcp.server.violations).toEqual([]);
  await gcp.stop();
});

const NEVER_ABORTED = new AbortController().signal;

function openCompute(): Compute {
  const target = { project: PROJECT, endpoint: gcp.server.endpoint };
  return sdkCompute(target, new GoogleCredentials(target));
}

describe("the SDK", () => {
  test("reports Google's error reason, without affecting the next request", async () => {
    const compute = openCompute();
    const send = (name: string) =>
      compute.send(
        { operation: "compute.instances.get", at: { zone: ZONES.node1, instance: name } },
        NEVER_ABORTED,
      );
    const refused = await send("no-such").catch((thrown: unknown) => thrown);
    expect(refused).toBeInstanceOf(ComputeRefusal);
    expect(refused).toMatchObject({ status: 404, reason: "notFound" });
    for (const kind of ["throttled", "serverError", "forbidden", "expired"] as const) {
      gcp.server.faults.plan({ kind });
      await expect(send(VMS.node1), kind).rejects.toBeInstanceOf(ComputeRefusal);
    }
    expect(await send(VMS.node1)).toMatchObject({ name: VMS.node1 });
    expect(gcp.server.calls, "the SDK does not retry").toHaveLength(6);
  });
});
