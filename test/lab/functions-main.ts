/**
 * `functions-main.ts OPTIONS` runs a synthesized control plane in an emulated AWS account. OPTIONS are
 * `FunctionsOptions` as JSON.
 *
 * The operators' listener also controls the emulation:
 * - `/lab/stopped?first=vote,mover&second=` sets which functions of each Region cannot start.
 * - `/lab/deploy?stack=FOLDER` updates the stack.
 */
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { createServer as createHttp } from "node:http";
import { createServer as createHttps } from "node:https";
import { join } from "node:path";
import * as z from "zod/mini";
import { KeyWithSecret } from "#model/contract/access/users.ts";
import {
  REGION,
  readAssembly,
  type StackSource,
} from "../../demo/cloud-emulator/testing/aws/cloudformation/deployed-stack.ts";
import { ReplicatedTable } from "../../demo/cloud-emulator/testing/aws/dynamodb/replicated-table.ts";
import {
  type DeploymentOptions,
  EmulatedDeployment,
} from "../../demo/cloud-emulator/testing/aws/lambda/deployment.ts";
import { parseHostPort } from "../../functions/hosts/server/listeners.ts";
import { waitFor } from "./command.ts";
import type { FunctionsOptions } from "./functions.ts";
import { publicTls } from "./public-tls.ts";

const SETUP_MS_MAX = 45_000;
const RETRY_MS = 1_000;
const KEY_MS = 30 * 24 * 3_600_000;
const WARM_INSTANCES = 3;

const options: FunctionsOptions = JSON.parse(process.argv[2] ?? "");
const { state, secondRegion, cluster } = options;
const [operators, agents] = [parseHostPort(options.operators), parseHostPort(options.agents)];
const host = new URL(`https://${options.agents}`).host;
const log = (text: string) => console.error(`${new Date().toISOString()} ${text}`);

mkdirSync(state, { recursive: true, mode: 0o700 });
const { tls } = await publicTls(state, agents.host);

const replicated = secondRegion === undefined ? null : await ReplicatedTable.start(log);

async function regionOptions(
  source: StackSource,
  region: string,
): Promise<Omit<DeploymentOptions, "writeLog">> {
  const replica = await replicated?.addRegion(region);
  const physicalId = (id: string): string =>
    (id.includes("Nonces") && replica?.["MIRRORFARM_NONCE_TABLE"]) ||
    (id.startsWith("StateTable") && replicated?.name) ||
    id;
  return {
    stack: { ...source, region, physicalId },
    dynamoDb: replica?.["AWS_ENDPOINT_URL_DYNAMODB"],
    warmInstances: WARM_INSTANCES,
    hasOwnSessions: true,
    environment: {
      NODE_EXTRA_CA_CERTS: join(state, "ca.crt"),
      NODE_COMPILE_CACHE: join(state, "code"),
    },
  };
}

const first = await regionOptions(readAssembly(options.stack), REGION);
const deployment = await EmulatedDeployment.start({
  ...first,
  host,
  writeLog: log,
  ...(options.isMetered && {
    meter: {
      pace: { latencyMs: 5 },
      record: (usage) => appendFileSync(join(state, "usage.jsonl"), `${JSON.stringify(usage)}\n`),
    },
  }),
});
deployment.startSchedules();
deployment.gateway.onDelivery = () => log("pushed to an agent");

createHttps(tls, (request, response) => void deployment.answer(request, response))
  .on("upgrade", (request, socket, head) => {
    if (!options.blocksWebSocket) return void deployment.gateway.upgrade(request, socket, head);
    socket.on("error", () => socket.destroy()).end("HTTP/1.1 403 Forbidden\r\n\r\n");
  })
  .listen(agents.port, agents.host);

async function startSecondRegion(name: string): Promise<EmulatedDeployment> {
  const port = agents.port + 1;
  const source = { ...readAssembly(options.stack, "mirrorfarm-second-region"), first: first.stack };
  const region = await EmulatedDeployment.start({
    ...(await regionOptions(source, name)),
    host: `${agents.host}:${port}`,
    writeLog: (text) => log(`${name} ${text}`),
  });
  createHttps(tls, (request, response) => void region.answer(request, response)).listen(
    port,
    agents.host,
  );
  // Schedule no further sweeps: one could hide that the Region was not notified of a failover.
  await waitFor(
    "the first sweep",
    () => region.invoke("sweep", {}).then(() => true),
    SETUP_MS_MAX,
    RETRY_MS,
  );
  return region;
}
const second = secondRegion === undefined ? null : await startSecondRegion(secondRegion);

const operatorServer = createHttp(async (request, response) => {
  const { pathname, searchParams: query } = new URL(request.url ?? "", "http://lab");
  if (pathname === "/lab/stopped") {
    deployment.stopped = query.get("first")?.split(",") ?? [];
    if (second !== null) second.stopped = query.get("second")?.split(",") ?? [];
  } else if (pathname === "/lab/deploy") {
    await deployment.update(readAssembly(query.get("stack") ?? ""));
  } else {
    request.headers.host = host;
    await deployment.answer(request, response);
  }
  response.end();
});
await new Promise<void>((resolve) => {
  operatorServer.listen(operators.port, operators.host, resolve);
});

const key = { name: "lab", grants: { "*": "admin" }, expiresInMs: KEY_MS };
// The functions may be those of the last release, whose other fields differ.
const Secret = z.pick(KeyWithSecret, { secret: true });
// On a busy machine, a cold function can exceed its one-second timeouts.
const makeKey = async () => Secret.parse(await deployment.invoke("api", { key }));
const { secret } = await waitFor("the first key", makeKey, SETUP_MS_MAX, RETRY_MS);
if (cluster !== undefined) {
  const { id, ...settings } = cluster;
  const putCluster = async (): Promise<void> => {
    const response = await fetch(`http://${options.operators}/v1/clusters/${id}`, {
      method: "PUT",
      headers: { authorization: `Bearer ${secret}`, "content-type": "application/json" },
      body: JSON.stringify(settings),
    });
    if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
  };
  await waitFor(`cluster ${id}`, putCluster, SETUP_MS_MAX, RETRY_MS);
}
// Written last, because clients treat this file as the readiness signal.
writeFileSync(join(state, "secret"), secret, { mode: 0o600 });
log("the functions answer");
