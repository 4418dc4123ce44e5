/** The checks of `cluster create --cloud`, against the emulated accounts' catalog on a loopback port. */

import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { DescribeAutoScalingGroupsCommand } from "@aws-sdk/client-auto-scaling";
import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { afterEach, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { inspect as aws } from "../command/cloud/checks/aws.ts";
import { inspect as azure } from "../command/cloud/checks/azure.ts";
import { Findings } from "../command/cloud/checks/findings.ts";
import { inspect as gcp } from "../command/cloud/checks/gcp.ts";
import { choose, templateModule } from "../command/cloud/choices.ts";
import { discardStack, hasStack } from "../command/cloud/first-stack.ts";
import { AwsClients } from "../command/cloud/operate/aws-clients.ts";
import type { CloudOptions } from "../command/cloud/options.ts";
import { chooseSettings, defaultSettings } from "../command/cloud/settings.ts";
import type { Session } from "../command/shared/session.ts";
import type { Terminal } from "../command/shared/terminal.ts";
import {
  account,
  EBS_KEY,
  EMPTY_ACCOUNT,
} from "../demo/cloud-emulator/testing/provider/account.ts";
import {
  awsQuota,
  awsXml,
  azureCatalog,
  EC2_CATALOG,
  googleCatalog,
} from "../demo/cloud-emulator/testing/provider/catalog.ts";
import {
  ACCOUNT,
  type Actions,
  PROJECT,
  REGION,
  SUBSCRIPTION,
} from "../demo/cloud-emulator/testing/provider/layout.ts";

const DEFAULTS = {
  aws: { region: REGION },
  azure: { region: "westeurope", account: SUBSCRIPTION },
  gcp: { region: "europe-west1", account: PROJECT },
};
const [A, B, C] = [1, 2, 3].map((n) => `subnet-0a1b2c3${n}`);
let environment: Record<string, string>;
let stackStatus = "";
const deleted: string[] = [];

const AWS: Actions = {
  ...EC2_CATALOG,
  DescribeInstances: () => ({
    reservationSet: [
      {
        instancesSet: [
          { instanceType: "m7i.xlarge", cpuOptions: { coreCount: 2, threadsPerCore: 2 } },
        ],
      },
    ],
  }),
  DescribeStacks: () => ({
    DescribeStacksResult: {
      Stacks: { member: { StackStatus: stackStatus, CreationTime: "2026-02-01T00:00:00Z" } },
    },
  }),
  DescribeVolumes: () => ({
    volumeSet: [
      { volumeId: "earlier", createTime: "2026-01-01T00:00:00Z" },
      { volumeId: "root", createTime: "2026-02-01T00:01:00Z" },
    ],
  }),
  GetCallerIdentity: () => ({ GetCallerIdentityResult: { Account: ACCOUNT } }),
  DescribeAutoScalingGroups: () => ({ DescribeAutoScalingGroupsResult: {} }),
  DeleteVolume: ({ VolumeId }) => ({ count: deleted.push(VolumeId) }),
  DeleteStack: ({ StackName }) => ({ count: deleted.push(StackName) }),
};

beforeAll(async () => {
  const app = new Hono()
    .post("/", async (c) => {
      const target = c.req.header("x-amz-target")?.split(".")[1];
      if (target) return c.json(await (EBS_KEY[target] ?? awsQuota)(await c.req.json()));
      const { Action = "", ...input } = Object.fromEntries(new URLSearchParams(await c.req.text()));
      return c.body(awsXml({ Response: AWS[Action]?.(input) }, "item"));
    })
    .get("/metadata/endpoints", (c) =>
      c.json({ resourceManager: url, authentication: { loginEndpoint: url } }),
    )
    .post("/tenant/oauth2/v2.0/token", (c) => c.json({ access_token: "token" }))
    .get("*", (c) => {
      if (c.req.header("authorization") !== "Bearer token")
        return c.json({ error: { message: "expired" } }, 401);
      if (c.req.path.endsWith("/virtualMachines"))
        return c.json({ value: [{ name: "shop-node1", properties: { storageProfile: {} } }] });
      const found = azureCatalog(c.req.path, c.req.query("$filter")) ?? googleCatalog(c.req.path);
      return found ? c.json(found) : c.json({}, 404);
    });
  const server = serve({
    fetch: app.fetch,
    hostname: "127.0.0.1",
    port: 0,
    overrideGlobalObjects: false,
  });
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  environment = {
    AWS_ENDPOINT_URL: url,
    AWS_ACCESS_KEY_ID: "operator",
    AWS_SECRET_ACCESS_KEY: "secret",
    AWS_EC2_METADATA_DISABLED: "true",
    GOOGLE_COMPUTE_CUSTOM_ENDPOINT: url,
    GOOGLE_OAUTH_ACCESS_TOKEN: "token",
    ARM_METADATA_HOSTNAME: new URL(url).host,
    ARM_TENANT_ID: "tenant",
    ARM_CLIENT_SECRET: "secret",
  };
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
  vi.stubEnv("AWS_PROFILE", undefined);
  // Azure's metadata URL is always HTTPS.
  const direct = fetch;
  vi.stubGlobal("fetch", (input: string | URL, init: RequestInit) =>
    direct(String(input).replace("https://127.", "http://127."), init),
  );
  return () => void server.close();
});

afterEach(() => void Object.assign(account, EMPTY_ACCOUNT));

const choicesOf = (cloud: keyof typeof DEFAULTS, options: CloudOptions = {}) =>
  choose(
    "shop",
    { cloud, ...DEFAULTS[cloud], ...options },
    { modules: [templateModule("postgresql")], installSha256: undefined },
    {},
    undefined,
  );

async function check(
  cloud: keyof typeof DEFAULTS,
  options: CloudOptions,
  variables = {},
  keepsVms = false,
) {
  const choices = choicesOf(cloud, options);
  const settings = chooseSettings(choices, true, defaultSettings(choices), options);
  const findings = new Findings();
  const subject = {
    choices,
    settings,
    keepsVms,
    controlPlane: "farm.example",
    environment: { ...environment, ...variables },
  };
  return { ...(await { aws, azure, gcp }[cloud](subject, findings)), ...findings };
}

test.each([
  ["aws", {}, { placement: { zones: ["eu-west-1a", "eu-west-1b"] } }],
  [
    "aws",
    { subnets: `${A},${B}`, clients: "203.0.113.7/32" },
    {
      network: "10.60.0.0/16",
      placement: {
        vpc: { privateSubnetIds: [A, B], publicSubnetIds: ["subnet-0a1b2c41", "subnet-0a1b2c42"] },
      },
    },
  ],
  ["azure", { vmSize: "Standard_D2s_v5" }, { placement: { zones: ["2", "3"] } }],
  [
    "azure",
    { subnets: "network/main/databases" },
    { network: "10.60.0.0/16", placement: { zones: ["1", "2"] } },
  ],
  [
    "gcp",
    { subnets: "default" },
    { network: "10.132.0.0/20", placement: { networkName: "default", hasNat: false } },
  ],
  ["gcp", { subnets: "default", region: "us-east1" }, { placement: { hasNat: true } }],
  ...["host-project/shared", "projects/host-project/regions/europe-west1/subnetworks/shared"].map(
    (subnets) =>
      [
        "gcp",
        { subnets },
        { placement: { networkName: "shared", networkProject: "host-project" } },
      ] as const,
  ),
  ["gcp", { subnets: `${PROJECT}/default` }, { placement: { networkProject: undefined } }],
] as const)("%s with %j passes, and places the nodes", async (cloud, options, expected) => {
  expect(await check(cloud, options)).toMatchObject({ ...expected, problems: [], warnings: [] });
});

test.each([
  ["aws", { vmSize: "m7i.absent" }, "does not offer m7i.absent"],
  ["aws", { vmSize: "m7i.4xlarge" }, "is 16, of which 4 are in use, but the cluster needs 32"],
  ["aws", { subnets: `${A},subnet-0a1b2c42` }, "is public"],
  ["aws", { subnets: `${A},subnet-0a1b2c52` }, "has no default route"],
  ["aws", { subnets: `${A},${C}`, clients: "203.0.113.7/32" }, "needs a public subnet"],
  ["aws", { subnets: `${A},${B}`, routedAddress: "10.60.0.50" }, "inside the VPC's range"],
  ["azure", { region: "westus" }, "in two zones"],
  ["azure", { vmSize: "Standard_D16s_v5" }, "the quota cores is 16"],
  ["azure", { subnets: "network/main/closed" }, "cannot reach the control plane"],
  ["gcp", { region: "europe-west99" }, "has no region"],
  ["gcp", { vmSize: "e2-absent" }, "in two zones"],
  ["gcp", { vmSize: "n4-standard-2" }, "Persistent Disk"],
  ["gcp", { diskSize: "500" }, "the quota SSD_TOTAL_GB"],
] as const)("%s with %j is refused", async (cloud, options, problem) => {
  expect((await check(cloud, options)).problems).toEqual([expect.stringContaining(problem)]);
});

test.each([
  ["aws", `${A},subnet-0a1b2c41`, "one subnet per Availability Zone"],
  ["aws", `subnet-00000000,${B}`, "has no subnet-00000000"],
  ["azure", "network/main/other", "does not exist"],
  ["gcp", "other", "has no subnetwork other"],
  ["gcp", "host-project/default", "has no subnetwork host-project/default"],
  ["gcp", "projects/host-project/regions/us-east1/subnetworks/shared", "in europe-west1"],
] as const)("%s rejects --subnets %s", (cloud, subnets, text) =>
  expect(check(cloud, { subnets })).rejects.toThrow(text),
);

test("a NAT gateway in another zone, or a check that cannot be made, is a warning", async () => {
  expect(await check("aws", { subnets: `${A},${C}` })).toMatchObject({
    problems: [],
    warnings: [expect.stringContaining("NAT gateway in eu-west-1a")],
  });
  expect(await check("gcp", {}, { GOOGLE_OAUTH_ACCESS_TOKEN: "old" })).toMatchObject({
    problems: [],
    warnings: [expect.stringContaining("HTTP 401: expired")],
  });
});

test.each([
  [true, ["10.60.0.0/16", "10.61.0.0/16"]],
  [false, ["10.60.0.0/16"]],
])("the endpoint admits the ranges that a VPC has now (second range: %s)", async (has, ranges) => {
  account.hasSecondRange = has;
  const options = { subnets: `${A},${B}` };
  const choices = { ...choicesOf("aws", options), ...(await check("aws", options)) };
  const settings = defaultSettings(choices);
  expect(settings.clients).toEqual(ranges);
  expect(chooseSettings(choices, true, settings, { clients: "none" }).clients).toEqual(ranges);
});

test.each([
  ["noAccess", [expect.stringMatching(/`aws kms create-grant .*AWSServiceRoleForAutoScaling/)]],
  ["disabled", [expect.stringContaining("is Disabled")]],
  ["byPolicy", []],
  ["byGrant", []],
] as const)("a default EBS key (%s) must be usable for new instances", async (key, reports) => {
  account.ebsKey = key;
  expect(await check("aws", {})).toMatchObject({ problems: reports, warnings: [] });
  expect(await check("aws", {}, {}, true)).toMatchObject({ problems: [], warnings: reports });
});

test.each([
  ["Standard_D2s_v6", true, [expect.stringContaining("only NVMe disks, but shop-node1 uses SCSI")]],
  ["Standard_D2s_v6", false, []],
  ["Standard_D4s_v5", true, []],
])("%s must support the disk controller of VMs that stay (%s)", async (vmSize, keeps, problems) => {
  expect(await check("azure", { vmSize }, {}, keeps)).toMatchObject({ problems, warnings: [] });
});

test("only a rolled-back creation is discarded, with the root disks that it created", async () => {
  const choices = choicesOf("aws");
  const session = { environment, terminal: { nowMs: Date.now } } as unknown as Session;
  for (stackStatus of ["CREATE_IN_PROGRESS", "CREATE_COMPLETE", "UPDATE_ROLLBACK_COMPLETE"])
    expect([
      await hasStack(session, choices),
      await discardStack(session, choices),
      deleted,
    ]).toEqual([true, false, []]);
  stackStatus = "ROLLBACK_COMPLETE";
  expect([await hasStack(session, choices), await discardStack(session, choices)]).toEqual([
    false,
    true,
  ]);
  expect(deleted).toEqual(["root", "mirrorfarm-cluster-shop"]);
});

test("a service's AWS_ENDPOINT_URL variable overrides the general endpoint", async () => {
  const expected = await check("aws", {});
  const url = environment["AWS_ENDPOINT_URL"];
  vi.stubEnv("AWS_ENDPOINT_URL", `${url}missing`);
  for (const service of ["EC2", "AUTO_SCALING", "SERVICE_QUOTAS"]) {
    vi.stubEnv(`AWS_ENDPOINT_URL_${service}`, url);
    onTestFinished(() => void vi.stubEnv(`AWS_ENDPOINT_URL_${service}`, undefined));
  }
  onTestFinished(() => void vi.stubEnv("AWS_ENDPOINT_URL", url));
  expect.soft(await check("aws", {})).toEqual(expected);
  const { autoScaling } = new AwsClients({} as Terminal, REGION);
  await autoScaling.send(new DescribeAutoScalingGroupsCommand());
});
