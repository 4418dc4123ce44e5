/**
 * A control plane in AWS authenticates to Azure with its IAM role instead of a secret. Tested with
 * the official clients against emulated STS and Microsoft Entra ID.
 */
import type { ClientAssertionCredentialOptions } from "@azure/identity";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { ROLE } from "../../../demo/cloud-emulator/aws/sts/web-identity.ts";
import { REGION } from "../../../demo/cloud-emulator/aws/two-vms.ts";
import {
  audienceOf,
  startTokenService,
  type TokenService,
} from "../../../demo/cloud-emulator/azure/token-service.ts";
import { startAws } from "../../../demo/cloud-emulator/testing/start-aws.ts";
import {
  azureCredential,
  clusterCredential,
} from "../../../functions/addresses/drivers/azure/azure-credential.ts";
import { AzureTokens } from "../../../functions/addresses/drivers/azure/azure-tokens.ts";

const AZURE = "https://management.azure.com";
const IDENTITY = {
  AZURE_TENANT_ID: "0a1b2c3d-0000-4000-8000-00000000000a",
  AZURE_CLIENT_ID: "app",
};

let aws: Awaited<ReturnType<typeof startAws>>;
beforeEach(async () => {
  aws = await startAws();
  vi.stubEnv("AWS_ENDPOINT_URL_STS", aws.server.endpoint);
  vi.stubEnv("AWS_ACCESS_KEY_ID", "AKIDEXAMPLE");
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "not-a-secret");
});
afterEach(async () => {
  vi.unstubAllEnvs();
  expect(aws.server.violations).toEqual([]);
  await aws.stop();
});

/** Redirects Microsoft's login endpoint to the local emulator. */
const optionsFor = ({ endpoint }: TokenService): ClientAssertionCredentialOptions => ({
  disableInstanceDiscovery: true,
  retryOptions: { maxRetries: 0 },
  additionalPolicies: [
    {
      position: "perRetry",
      policy: {
        name: "leadingToThisMachine",
        sendRequest(request, next) {
          request.url = request.url.replace("https://login.microsoftonline.com", endpoint);
          request.allowInsecureConnection = true;
          return next(request);
        },
      },
    },
  ],
});

async function tokenFrom(trusted: string): Promise<string> {
  const service = await startTokenService(trusted);
  try {
    const tokens = new AzureTokens(
      AZURE,
      azureCredential({ ...IDENTITY, AWS_REGION: REGION }, optionsFor(service)),
    );
    return await tokens.get("a test", AbortSignal.timeout(30_000));
  } finally {
    await service.stop();
  }
}

test("the AWS role is exchanged for an Azure token", async () => {
  expect(audienceOf(`Bearer ${await tokenFrom(ROLE)}`)).toBe(AZURE);
  const [call] = aws.server.calls;
  expect(call?.operation).toBe("GetWebIdentityToken");
});

test("each cluster signs in to its own tenant, not the control plane's", async ({
  onTestFinished,
}) => {
  const service = await startTokenService(ROLE);
  onTestFinished(() => service.stop());
  const environment = { ...IDENTITY, AWS_REGION: REGION, AZURE_CLIENT_SECRET: "shared" };
  const tenants = ["b", "c"].map((digit) => `0a1b2c3d-0000-4000-8000-00000000000${digit}`);
  for (const tenantId of tenants) {
    const credential = clusterCredential(
      { tenantId, clientId: tenantId },
      environment,
      optionsFor(service),
    );
    await credential.getToken(`${AZURE}/.default`);
  }
  expect(service.requests.map((url) => url.split("/")[1])).toEqual(tenants);
});

test("a role that Azure does not trust gets no token", async () => {
  await expect(tokenFrom(`${ROLE}-of-others`)).rejects.toMatchObject({ problem: { kind: "auth" } });
});
