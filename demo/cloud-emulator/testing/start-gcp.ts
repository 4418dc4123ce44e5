/**
 * For the emulator's own tests: Google Cloud with manual time, and raw REST requests.
 * test/system/contract/google-compute.contract.test.ts covers the official SDK.
 */
import * as z from "zod/mini";
import { CloudServer } from "../core/cloud-server.ts";
import { MemoryFabric } from "../core/fabric.ts";
import { ManualTime } from "../core/time.ts";
import { GcpCloud, type GcpCloudOptions } from "../gcp/gcp-cloud.ts";
import { PROJECT } from "../gcp/links.ts";
import { TOKEN } from "../gcp/token-service.ts";
import { GCP_STATE } from "../gcp/two-vms.ts";

const ResponseBody = z.looseObject({
  error: z.optional(
    z.looseObject({
      message: z.optional(z.string()),
      errors: z.array(
        z.looseObject({ reason: z.optional(z.string()), code: z.optional(z.string()) }),
      ),
    }),
  ),
});
type ResponseBody = z.infer<typeof ResponseBody>;

export async function startGcp(options: Partial<GcpCloudOptions> = {}) {
  const time = new ManualTime();
  const fabric = new MemoryFabric();
  const defaults = {
    time,
    fabric,
    state: GCP_STATE,
    readLagMs: 0,
    routingLagMs: 0,
    permissions: null,
  };
  const cloud = new GcpCloud({ ...defaults, passesProbe: () => true, ...options });
  const server = await CloudServer.start(cloud, time);

  async function request(method: string, path: string, body?: object): Promise<ResponseBody> {
    const response = await fetch(`${server.endpoint}/compute/v1/projects/${PROJECT}/${path}`, {
      method,
      headers: { authorization: `Bearer ${TOKEN}` },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    return ResponseBody.parse(await response.json());
  }

  return {
    time,
    fabric,
    cloud,
    server,
    request,
    /** Runs a change to completion. Returns "done", or the error code of the request or operation. */
    async change(method: string, path: string, body?: object): Promise<string> {
      const started = await request(method, path, body);
      const refused = started.error?.errors[0]?.reason;
      if (refused !== undefined) return refused;
      time.advance(GCP_STATE.operationMs);
      const { zone, region, name } = Operation.parse(started);
      const scope = (zone ?? region ?? "/global").split(`${PROJECT}/`).at(-1);
      const ended = await request(
        "POST",
        `${scope?.replace("/global", "global")}/operations/${name}/wait`,
      );
      return ended.error?.errors[0]?.code ?? "done";
    },
    async stop() {
      cloud.stop();
      await server.stop();
    },
  };
}

const Operation = z.object({
  name: z.string(),
  zone: z.optional(z.string()),
  region: z.optional(z.string()),
});
