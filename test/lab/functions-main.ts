/**
 * Runs the control plane as cloud functions on the lab's control machine:
 * `functions-main.ts BUNDLES STATE API AGENTS CLUSTER [replicated]`.
 *
 * BUNDLES has a folder per function, API and AGENTS are HOST:PORT listeners, and CLUSTER is the
 * first cluster as JSON. STATE receives the API secret and `ca.crt`, which stands in for a public
 * certificate authority that clients must be configured to trust.
 *
 * With `replicated`, a second Region listens on the port after AGENTS, and
 * `API/lab/stopped?first=vote,mover` sets which functions cannot start.
 */
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { createServer as createHttp } from "node:http";
import { createServer as createHttps } from "node:https";
import { join } from "node:path";
import * as z from "zod/mini";
import { KeyWithSecret } from "#model/contract/access/users.ts";
import { ReplicatedTable } from "../../demo/cloud-emulator/testing/aws/dynamodb/replicated-table.ts";
import { EmulatedDeployment } from "../../demo/cloud-emulator/testing/aws/lambda/deployment.ts";
import { createCaKey, fileCaKey } from "../../functions/access/nodes/ca-key.ts";
import { createCaCertificate, openCa } from "../../functions/access/nodes/certificate-authority.ts";
import { parseHostPort } from "../../functions/hosts/server/listeners.ts";
import { waitFor } from "./command.ts";

const SETUP_MS_MAX = 45_000;
const SECOND_REGION = "eu-west-2";
const RETRY_MS = 1_000;
const KEY_MS = 30 * 24 * 3_600_000;

const [bundles = "", state = "", api = "", agents = "", cluster = ""] = process.argv.slice(2);
const [apiEndpoint, agentEndpoint] = [parseHostPort(api), parseHostPort(agents)];
const log = (text: string) => console.error(`${new Date().toISOString()} ${text}`);

mkdirSync(state, { recursive: true, mode: 0o700 });
const replicated = process.argv.at(-1) === "replicated" ? await ReplicatedTable.start(log) : null;
const replicaIn = async (region: string): Promise<Record<string, string> | null> =>
  replicated && {
    ...(await replicated.addRegion(region)),
    MIRRORFARM_SECOND_REGION: SECOND_REGION,
  };
const instancesMax = replicated === null ? undefined : 3;
const deployment = await EmulatedDeployment.start({
  bundles,
  instancesMax,
  writeLog: log,
  environment: {
    ...(await replicaIn("eu-west-1")),
    MIRRORFARM_URL: `https://${agents}`,
    MIRRORFARM_PUSH_URL: `wss://${agents}/push`,
    MIRRORFARM_ALERT_ALLOW: "127.0.0.1",
    NODE_EXTRA_CA_CERTS: join(state, "ca.crt"),
  },
  meter: {
    pace: { latencyMs: 5 },
    record: (usage) => appendFileSync(join(state, "usage.jsonl"), `${JSON.stringify(usage)}\n`),
  },
});
deployment.scheduleSweeps();
deployment.gateway.onDelivery = () => log("pushed to an agent");

const keyPem = createCaKey();
const caPem = await createCaCertificate(fileCaKey(keyPem), Date.now());
const publicAuthority = await openCa(caPem, fileCaKey(keyPem), Date.now);
const issued = await publicAuthority.issueForListener([agentEndpoint.host]);
writeFileSync(join(state, "ca.key"), keyPem, { mode: 0o600 });
writeFileSync(join(state, "ca.crt"), caPem);

const listener: Parameters<typeof createHttp>[1] = (request, response) =>
  void deployment.answer(request, response);
createHttps({ key: issued.keyPem, cert: issued.certificatePem }, listener)
  .on("upgrade", (request, socket, head) => void deployment.gateway.upgrade(request, socket, head))
  .listen(agentEndpoint.port, agentEndpoint.host);

async function startSecondRegion(): Promise<EmulatedDeployment> {
  const port = agentEndpoint.port + 1;
  const region = await EmulatedDeployment.start({
    bundles,
    instancesMax,
    writeLog: (text) => log(`${SECOND_REGION} ${text}`),
    environment: {
      ...(await replicaIn(SECOND_REGION)),
      MIRRORFARM_VOTE_URL: `https://${agentEndpoint.host}:${port}/`,
      MIRRORFARM_ALERT_ALLOW: "127.0.0.1",
    },
  });
  region.stopped = ["api"];
  createHttps(
    { key: issued.keyPem, cert: issued.certificatePem },
    (request, response) => void region.answer(request, response),
  ).listen(port, agentEndpoint.host);
  // Schedule no further sweeps: one could hide that the Region was not notified of a failover.
  await waitFor(
    "the first sweep",
    () => region.invoke("sweep", {}).then(() => true),
    SETUP_MS_MAX,
    RETRY_MS,
  );
  return region;
}
const second = replicated && (await startSecondRegion());

const apiServer = createHttp((request, response) => {
  if (second === null || !request.url?.startsWith("/lab/stopped?"))
    return listener(request, response);
  const query = new URLSearchParams(request.url.split("?")[1]);
  deployment.stopped = query.get("first")?.split(",") ?? [];
  second.stopped = ["api", ...(query.get("second")?.split(",") ?? [])];
  response.end();
});
await new Promise<void>((resolve) => {
  apiServer.listen(apiEndpoint.port, apiEndpoint.host, resolve);
});

const key = { name: "lab", grants: { "*": "admin" }, expiresInMs: KEY_MS };
// On a busy machine, a cold function can exceed its one-second timeouts.
const makeKey = async (): Promise<z.infer<typeof KeyWithSecret>> =>
  KeyWithSecret.parse(await deployment.invoke("api", { key }));
const { secret } = await waitFor("the first key", makeKey, SETUP_MS_MAX, RETRY_MS);
const { id, ...settings } = z.looseObject({ id: z.string() }).parse(JSON.parse(cluster));
async function putCluster(): Promise<void> {
  const response = await fetch(`http://${api}/v1/clusters/${id}`, {
    method: "PUT",
    headers: { authorization: `Bearer ${secret}`, "content-type": "application/json" },
    body: JSON.stringify(settings),
  });
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
}
await waitFor(`cluster ${id}`, putCluster, SETUP_MS_MAX, RETRY_MS);
// Written last, because clients treat this file as the readiness signal.
writeFileSync(join(state, "secret"), secret, { mode: 0o600 });
log("the functions answer");
