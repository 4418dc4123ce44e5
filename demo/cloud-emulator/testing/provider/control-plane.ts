/** Runs the bundles and serves the files that the CDK has uploaded for a control plane's stack. */
import { execFile } from "node:child_process";
import { createReadStream, mkdirSync, statSync } from "node:fs";
import { createServer } from "node:https";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { runInNewContext } from "node:vm";
import { getMimeType } from "hono/utils/mime";
import { FUNCTIONS } from "../../../../functions/hosts/lambda/environment.ts";
import { EmulatedDeployment } from "../aws/lambda/deployment.ts";
import { API_URL, HOST, type Json } from "./layout.ts";
import { TLS } from "./public-ca.ts";
import { addTable, dynamoDb, keys, kms, tables } from "./storage.ts";
import { physicalId, resourcesOf } from "./template.ts";

/** Variables to copy from the template. The others name resources that the emulator creates itself. */
const FROM_TEMPLATE = [
  "MIRRORFARM_PACKAGES",
  "MIRRORFARM_ACCOUNT",
  "MIRRORFARM_ADDRESS_ROLES",
  "MIRRORFARM_TABLE",
  "MIRRORFARM_TABLE_ID",
  "MIRRORFARM_CA_KEY",
  "MIRRORFARM_SECOND_REGION",
];

const CONTAINERS_MAX = 3;

export let controlPlane: EmulatedDeployment | undefined;
/** The file that the distribution serves for a path; null if a function handles the path. */
let fileFor: (uri: string) => string | null = () => null;

function routesOf(template: Json): typeof fileFor {
  const [{ DistributionConfig }] = resourcesOf(template, "CloudFront::Distribution");
  const { CacheBehaviors, DefaultCacheBehavior } = DistributionConfig;
  const { FunctionCode } = resourcesOf(template, "CloudFront::Function").find(({ id }) =>
    DefaultCacheBehavior.FunctionAssociations[0].FunctionARN.startsWith(id),
  );
  const rewrite = runInNewContext(`${FunctionCode}; handler`);
  const functionPaths = CacheBehaviors.filter(({ AllowedMethods }: Json) =>
    AllowedMethods?.includes("POST"),
  ).map(({ PathPattern }: Json) => PathPattern.replaceAll("*", ".*"));
  // The WebSocket API shares this listener.
  const pattern = new RegExp(`^/?(${functionPaths.join("|")}|push/.*)$`);
  return (uri) => (pattern.test(uri) ? null : join("pages", rewrite({ request: { uri } }).uri));
}

async function unzip(object: string, folder: string): Promise<void> {
  mkdirSync(folder, { recursive: true });
  await promisify(execFile)("python3", ["-m", "zipfile", "-e", join("s3", object), folder]);
}

/**
 * Lambda gives each container a CPU. Here they share one, and a burst of cold starts would use up
 * the account's concurrency, so invocations wait for a warm container instead.
 */
function queueInvocations(deployment: EmulatedDeployment): void {
  const invoke = deployment.invoke.bind(deployment);
  deployment.invoke = async (name, event) => {
    while (deployment.running(name) >= CONTAINERS_MAX) await sleep(20);
    return invoke(name, event);
  };
}

export async function stopControlPlane(): Promise<void> {
  const stopped = controlPlane;
  controlPlane = undefined;
  await stopped?.stop();
}

/** Replaces the running functions, if any. */
export async function startControlPlane(template: Json): Promise<void> {
  for (const { id, Replicas } of resourcesOf(template, "DynamoDB::GlobalTable")) {
    const name = physicalId(id, template);
    if (!tables.has(name)) await addTable(name, Replicas[0].DeletionProtectionEnabled);
  }
  if (resourcesOf(template, "KMS::Key").length > 0) keys.add(kms.id);
  const functionOf = (name: string): Json =>
    resourcesOf(template, "Lambda::Function").find(({ id }) => id.startsWith(name));
  for (const name of FUNCTIONS) await unzip(functionOf(name).Code.S3Key, join("bundles", name));
  const bucketDeployment = Object.values<Json>(template.Resources).find(
    ({ Type }) => Type === "Custom::CDKBucketDeployment",
  );
  await unzip(bucketDeployment.Properties.SourceObjectKeys[0], "pages");
  const { Variables } = functionOf("api").Environment;
  const deployment = await EmulatedDeployment.start({
    bundles: resolve("bundles"),
    writeLog: console.error,
    environment: {
      ...Object.fromEntries(
        FROM_TEMPLATE.filter((name) => name in Variables).map((name) => [name, Variables[name]]),
      ),
      MIRRORFARM_URL: `https://${HOST}`,
      MIRRORFARM_PUSH_URL: `wss://${HOST}/push`,
      AWS_EC2_METADATA_DISABLED: "true",
      AWS_ENDPOINT_URL_STS: API_URL,
      AWS_ENDPOINT_URL_ELASTIC_LOAD_BALANCING_V2: API_URL,
      AWS_ENDPOINT_URL_DYNAMODB: dynamoDb.endpoint,
      AWS_ENDPOINT_URL_KMS: kms.endpoint,
      METADATA_SERVER_DETECTION: "none",
      NODE_COMPILE_CACHE: resolve(".code"),
      NODE_EXTRA_CA_CERTS: resolve("public-ca.crt"),
      NODE_OPTIONS: `--import=${join(import.meta.dirname, "redirect.ts")}`,
    },
  });
  queueInvocations(deployment);
  deployment.scheduleSweeps();
  await stopControlPlane();
  controlPlane = deployment;
  fileFor = routesOf(template);
}

createServer(TLS, (request, response) => {
  const file = fileFor(new URL(request.url ?? "", API_URL).pathname);
  if (controlPlane === undefined) response.writeHead(503).end();
  else if (file === null) void controlPlane.answer(request, response);
  else if (statSync(file, { throwIfNoEntry: false })?.isFile())
    createReadStream(file).pipe(response.setHeader("content-type", getMimeType(file) ?? ""));
  else response.writeHead(404).end();
})
  .on("upgrade", (request, socket, head) => {
    socket.on("error", () => undefined);
    if (controlPlane === undefined) socket.destroy();
    else controlPlane.gateway.upgrade(request, socket, head).catch(() => socket.destroy());
  })
  .listen(443, HOST);
