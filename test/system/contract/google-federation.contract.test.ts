/** The control plane authenticates to Google Cloud without a stored key. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, test, vi } from "vitest";
import { PROJECT } from "../../../demo/cloud-emulator/gcp/links.ts";
import {
  federatedCredentials,
  startTokenService,
  type TokenService,
} from "../../../demo/cloud-emulator/gcp/token-service.ts";
import { VMS, ZONES } from "../../../demo/cloud-emulator/gcp/two-vms.ts";
import { identityOf, startGateway } from "../../../demo/cloud-emulator/testing/gcp/gateway.ts";
import { startGcp } from "../../../demo/cloud-emulator/testing/start-gcp.ts";
import type { ComputeSettings } from "../../../functions/addresses/drivers/gcp/compute.ts";
import { GoogleCredentials } from "../../../functions/addresses/drivers/gcp/credentials.ts";
import { gcpFailure } from "../../../functions/addresses/drivers/gcp/gcp-errors.ts";
import { sdkCompute } from "../../../functions/addresses/drivers/gcp/sdk-compute.ts";

let tokens: TokenService;
let gateway: Awaited<ReturnType<typeof startGateway>>;

beforeEach(async () => {
  const folder = mkdtempSync(join(tmpdir(), "federation-"));
  const gcp = await startGcp();
  tokens = await startTokenService();
  gateway = await startGateway(gcp.server.endpoint);
  const file = join(folder, "credentials.json");
  writeFileSync(file, JSON.stringify(federatedCredentials(tokens.url)));
  const environment = {
    ...tokens.environment,
    GOOGLE_APPLICATION_CREDENTIALS: file,
    AWS_PROFILE: undefined,
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_REGION: "eu-west-1",
    AWS_ACCESS_KEY_ID: "AKIDEXAMPLE",
    AWS_SECRET_ACCESS_KEY: "not-a-secret",
    AWS_SESSION_TOKEN: "session-token",
  };
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
  return async () => {
    vi.unstubAllEnvs();
    gateway.stop();
    await gcp.stop();
    await tokens.stop();
    rmSync(folder, { recursive: true });
  };
});

function getInstance(
  identity?: ComputeSettings["identity"],
  signal = new AbortController().signal,
) {
  const target = { project: PROJECT, endpoint: gateway.url, identity };
  const at = { zone: ZONES.node1, instance: VMS.node1 };
  const compute = sdkCompute(target, new GoogleCredentials(target));
  return compute.send({ operation: "compute.instances.get", at }, signal);
}

test("a cluster without an identity uses the control plane's credential file", async () => {
  expect(await getInstance()).toMatchObject({ name: VMS.node1 });
  expect(tokens.exchanges).toHaveLength(1);
});

test("each cluster exchanges the AWS role for its own service account", async () => {
  const identities = [identityOf("first"), identityOf("second")];
  await Promise.all(identities.map((identity) => getInstance(identity)));
  expect(gateway.callers).toEqual(new Set(identities.map(({ serviceAccount }) => serviceAccount)));
  const proof = decodeURIComponent(gateway.exchanges[0]?.get("subject_token") ?? "");
  expect(proof).toContain("sts.eu-west-1.amazonaws.com");
  expect(proof).toContain("session-token");
  expect(proof).not.toContain("not-a-secret");
});

test("without a provider, the default credentials impersonate the service account", async () => {
  const { serviceAccount } = identityOf("first");
  await getInstance({ serviceAccount });
  expect([...gateway.callers]).toEqual([serviceAccount]);
});

test("a rejected identity is reported and never replaced by the default credentials", async () => {
  const mixedUp = { ...identityOf("first"), provider: identityOf("second").provider };
  expect(await getInstance(mixedUp).catch((thrown) => gcpFailure("get", thrown).problem)).toEqual({
    kind: "auth",
    text: expect.stringMatching(/getAccessToken' denied.*addressSettings\.identity/),
  });
  expect(gateway.callers.size).toBe(0);
});

test("an aborted request is not sent when its token arrives", async () => {
  await expect(getInstance(identityOf("first"), AbortSignal.abort())).rejects.toThrow("aborted");
  expect(gateway.callers.size).toBe(0);
});
