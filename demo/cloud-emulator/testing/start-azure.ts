/** For the emulator's own tests: Azure with manual time, and the official client. */
import { NetworkManagementClient } from "@azure/arm-network";
import { ManagedIdentityCredential } from "@azure/identity";
import * as z from "zod/mini";
import { AzureCloud, type AzureCloudOptions } from "../azure/azure-cloud.ts";
import { startTokenService } from "../azure/token-service.ts";
import { AZURE_STATE, SUBSCRIPTION } from "../azure/two-vms.ts";
import { CloudServer } from "../core/cloud-server.ts";
import { MemoryFabric } from "../core/fabric.ts";
import { ManualTime } from "../core/time.ts";

const PUBLIC_ENDPOINT = "https://management.azure.com";
const VERSION = "api-version=2025-09-01";
const ResponseBody = z.looseObject({
  status: z.optional(z.string()),
  etag: z.optional(z.string()),
  properties: z.optional(z.looseObject({ provisioningState: z.optional(z.string()) })),
  error: z.optional(
    z.looseObject({
      code: z.string(),
      details: z.optional(z.array(z.object({ code: z.string() }))),
    }),
  ),
});

export async function startAzure(options: Partial<AzureCloudOptions> = {}) {
  const tokens = await startTokenService();
  Object.assign(process.env, tokens.environment);
  const time = new ManualTime();
  const fabric = new MemoryFabric();
  const defaults = { time, fabric, state: AZURE_STATE, operationMs: 4_000, retryAfterS: 10 };
  const cloud = new AzureCloud({ ...defaults, role: null, passesProbe: () => true, ...options });
  const server = await CloudServer.start(cloud, time);
  const credential = new ManagedIdentityCredential();

  /** Sends a raw request. `id` is a resource id, optionally followed by an action. */
  async function send(
    method: "GET" | "PUT" | "POST",
    id: string,
    body?: unknown,
    headers: Readonly<Record<string, string>> = {},
  ) {
    const { token } = await credential.getToken(`${PUBLIC_ENDPOINT}/.default`);
    const response = await fetch(`${server.endpoint}${id}?${VERSION}`, {
      method,
      body: body === undefined ? null : JSON.stringify(body),
      headers: { authorization: `Bearer ${token}`, "content-type": "application/json", ...headers },
    });
    const text = await response.text();
    const value = ResponseBody.parse(text === "" ? {} : JSON.parse(text));
    const operation = response.headers.get("azure-asyncoperation");
    const operationPath = operation === null ? "" : new URL(operation).pathname;
    const { code, details } = value.error ?? {};
    return { status: response.status, value, operationPath, code: details?.[0]?.code ?? code };
  }

  return {
    time,
    fabric,
    cloud,
    server,
    send,
    /** The official client, redirected to the emulator. */
    client: new NetworkManagementClient(credential, SUBSCRIPTION, {
      retryOptions: { maxRetries: 0 },
      additionalPolicies: [{ position: "perRetry", policy: redirectTo(server) }],
    }),
    async stop() {
      cloud.stop();
      await Promise.all([server.stop(), tokens.stop()]);
    },
  };
}

type ClientOptions = NonNullable<ConstructorParameters<typeof NetworkManagementClient>[2]>;
type Policy = NonNullable<ClientOptions["additionalPolicies"]>[number]["policy"];

const redirectTo = ({ endpoint }: CloudServer): Policy => ({
  name: "leadingToThisMachine",
  async sendRequest(request, next) {
    const { url } = request;
    request.url = url.replace(PUBLIC_ENDPOINT, endpoint);
    request.allowInsecureConnection = true;
    try {
      return await next(request);
    } finally {
      // The client reuses the request object for a retry.
      request.url = url;
    }
  },
});
