import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runInNewContext } from "node:vm";
import { App, type Stack } from "aws-cdk-lib";
import { Match, Template } from "aws-cdk-lib/assertions";
import { TableV2 } from "aws-cdk-lib/aws-dynamodb";
import { AwsSolutionsChecks } from "cdk-nag";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import * as z from "zod/mini";
import { bound } from "#model/testing/length.ts";
import { CLOUD_FUNCTIONS } from "../functions/hosts/lambda/environment.ts";
import type { Assets } from "../packaging/lambda/assets.ts";
import { acceptFindings, CONTROL_PLANE_FINDINGS } from "./accepted-findings.ts";
import { FORWARD_VIEWER, PAGE_PATH } from "./constructs/edge-code.ts";
import { ControlPlaneStack } from "./control-plane-stack.ts";
import { judgeDeployment } from "./deployment.ts";
import { ControlPlaneStack as PublishedStack } from "./npm/index.ts";
import { FEATURE_FLAGS } from "./synthesize.ts";
import { MONTHLY, STANDING_USD } from "./testing/prices.ts";

const folder = mkdtempSync(join(tmpdir(), "infra-"));
/** These tests deploy nothing, so skip copying assets. */
const QUICK = { "aws:cdk:disable-asset-staging": true, "aws:cdk:disable-stack-trace": true };
/** The CDK takes some seconds to load, and longer on a busy machine. */
const SYNTHESIS_MS_MAX = bound(60_000);
const INTERFACES = ["eni-0a1b2c3d4e5f60001", "eni-0a1b2c3d4e5f60002"] as const;
/** Enables the optional features, so that their resources are tested too. */
const ALL_OPTIONS = {
  alertTopics: ["arn:aws:sns:eu-west-1:123456789012:ops"],
  alertAllow: ["10.0.5.0/24", "10.0.6.1"],
  region: "eu-west-1",
  alarmEmail: "ops@example.com",
  tags: { team: "blue" },
  domain: {
    name: "farm.example.com",
    certificate: "arn:aws:acm:us-east-1:123456789012:certificate/0",
  },
  addresses: [
    {
      addressDriver: "aws-secondary-ip",
      addressSettings: {
        region: "eu-west-1",
        nodes: { node1: { interface: INTERFACES[0] }, node2: { interface: INTERFACES[1] } },
        modules: { shop: { address: "10.0.1.50" } },
      },
    },
  ],
  azure: {
    tenantId: "00000000-0000-4000-8000-000000000001",
    clientId: "00000000-0000-4000-8000-000000000002",
  },
};

/** One synthesis for all tests. */
let stack: Stack;
let template: Template;
let unused: readonly string[];

/** Stub bundles, whose contents do not matter to a template. */
function stubs(): Assets {
  const stubFolder = (name: string) => {
    mkdirSync(join(folder, name), { recursive: true });
    writeFileSync(join(folder, name, "index.mjs"), "");
    return join(folder, name);
  };
  const functions = new Map(Object.keys(CLOUD_FUNCTIONS).map((name) => [name, stubFolder(name)]));
  const agent = { path: "agent/agent.tar.gz", sha256: "a".repeat(64) };
  const systemPackages = [{ ...agent, path: "agent/agent.deb" }];
  const [pages, google] = [stubFolder("pages"), stubFolder("google"), stubFolder("pages/agent")];
  return { functions, agent, systemPackages, pages, google };
}
const makeStack = (options: object, assets: Assets): ControlPlaneStack => {
  const deployment = judgeDeployment(options, "test");
  const env = { region: deployment.region ?? "eu-west-1", account: "123456789012" };
  // A user's own CDK app may lack this flag.
  const flags = { ...FEATURE_FLAGS, "@aws-cdk/aws-cloudfront:defaultFunctionRuntimeV2_0": false };
  const app = new App({ context: { ...flags, ...QUICK }, outdir: join(folder, "cdk.out") });
  return new ControlPlaneStack(app, "test", { deployment, assets, env });
};

beforeAll(() => {
  // The CDK's template validation is slow, and test/system/contract/infra covers it.
  vi.stubEnv("CDK_VALIDATION", "false");
  stack = makeStack(ALL_OPTIONS, stubs());
  unused = acceptFindings(stack, CONTROL_PLANE_FINDINGS);
  template = Template.fromStack(stack);
}, SYNTHESIS_MS_MAX);
afterAll(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true, force: true });
});

test("cdk-nag reports only accepted findings, and no acceptance is unused", () => {
  expect(new AwsSolutionsChecks().validateScope(stack).violations).toEqual([]);
  // CFR4 applies only without a custom domain.
  expect(unused.filter((finding) => !finding.includes("CFR4"))).toEqual([]);
});

test("nodes are offered every package, and those of earlier releases are deleted", () => {
  expect(JSON.stringify(template.findResources("AWS::Lambda::Function"))).toMatch(
    /MIRRORFARM_PACKAGES[^\]]*agent\.tar\.gz[^\]]*agent\.deb/,
  );
  const pruning = { Prune: true, Exclude: ["*"], Include: ["agent/*"] };
  template.resourcePropertiesCountIs("Custom::CDKBucketDeployment", pruning, 1);
  template.resourcePropertiesCountIs("Custom::CDKBucketDeployment", { Prune: true }, 1);
});

test("packages are deleted only after the upload whose rollback restores those of 0.5.0", () => {
  template.hasResource("Custom::CDKBucketDeployment", {
    Properties: { Prune: true },
    DependsOn: Match.arrayWith([Match.stringLikeRegexp("DocumentsCustomResource")]),
  });
});

test("/healthz goes to a function, not to the console's page", () => {
  const behavior = { PathPattern: "/healthz", AllowedMethods: Match.arrayWith(["POST"]) };
  template.hasResourceProperties("AWS::CloudFront::Distribution", {
    DistributionConfig: { CacheBehaviors: Match.arrayWith([Match.objectLike(behavior)]) },
  });
});

test("the CA key outlives the stack, but not the rollback of its creation", () => {
  template.hasResource("AWS::KMS::Key", {
    DeletionPolicy: "RetainExceptOnCreate",
    UpdateReplacePolicy: "Retain",
  });
});

test("the table has the store's keys, a TTL, backups and deletion protection", () => {
  template.hasResource("AWS::DynamoDB::GlobalTable", {
    DeletionPolicy: "Retain",
    Properties: {
      KeySchema: [
        { AttributeName: "pk", KeyType: "HASH" },
        { AttributeName: "sk", KeyType: "RANGE" },
      ],
      TimeToLiveSpecification: { AttributeName: "expiresAt", Enabled: true },
      Replicas: [
        Match.objectLike({
          DeletionProtectionEnabled: true,
          PointInTimeRecoverySpecification: { PointInTimeRecoveryEnabled: true },
        }),
      ],
    },
  });
});

test("an asynchronous replica is rejected, even if added directly to the table", () => {
  const candidate = makeStack({}, stubs());
  const table = candidate.node.findChild("State").node.findChild("Table");
  if (!(table instanceof TableV2)) throw new Error("no table");
  table.addReplica({ region: "eu-central-1" });
  expect(() => Template.fromStack(candidate)).toThrow(/asynchronous global table can lose votes/);
});

test("a table in three Regions is strongly consistent, and nonces expire in a separate table", () => {
  const replicated = { replicas: ["us-east-2"], witness: "us-west-2" };
  const synthesized = Template.fromStack(makeStack({ region: "us-east-1", replicated }, stubs()));
  synthesized.hasResourceProperties("AWS::DynamoDB::GlobalTable", {
    MultiRegionConsistency: "STRONG",
    GlobalTableWitnesses: [{ Region: "us-west-2" }],
    TimeToLiveSpecification: Match.absent(),
  });
  synthesized.hasResourceProperties("AWS::DynamoDB::GlobalTable", {
    TimeToLiveSpecification: { AttributeName: "expiresAt", Enabled: true },
  });
});

test.each([{}, { existingTable: { name: "kept", id: "table-1" } }])(
  "the second Region needs only the first one's roles and table (%j)",
  (table) => {
    const replicated = { replicas: ["eu-west-2"], witness: "eu-west-3" };
    const first = makeStack(
      { ...ALL_OPTIONS, ...table, replicated, lambdaConcurrency: 1000 },
      stubs(),
    );
    if (first.secondRegion === undefined) throw new Error("no second stack");
    expect(first.secondRegion.region).toBe("eu-west-2");
    for (const regionStack of [first, first.secondRegion]) {
      acceptFindings(regionStack, CONTROL_PLANE_FINDINGS);
      expect(new AwsSolutionsChecks().validateScope(regionStack).violations).toEqual([]);
    }
    const home = Template.fromStack(first);
    const second = Template.fromStack(first.secondRegion);
    const imported = [...JSON.stringify(second).matchAll(/"OutputName":"(\w+)"/g)].map(
      ([, name]) => name,
    );
    expect(Object.keys(home.findOutputs("*"))).toEqual(expect.arrayContaining(imported));
    const functions = Object.values(second.findResources("AWS::Lambda::Function"));
    expect(
      functions.map(({ Properties }) => /(\w+)RoleName/.exec(JSON.stringify(Properties.Role))?.[1]),
    ).toEqual(["vote", "mover", "sweep"]);
    for (const { Properties } of functions) {
      const { MIRRORFARM_TABLE, MIRRORFARM_TABLE_ID, ...regional } =
        Properties.Environment.Variables;
      expect(JSON.stringify(MIRRORFARM_TABLE_ID)).toMatch(/"OutputName":"TableId"|table-1/);
      expect(JSON.stringify(regional)).not.toContain("eu-west-1");
    }
    // Access to the replica must end when the first stack changes its table.
    expect(JSON.stringify(home.findResources("AWS::IAM::Policy"))).toContain(
      ":dynamodb:eu-west-2:",
    );
    const policies = JSON.stringify(second.findResources("AWS::IAM::Policy"));
    expect(policies).not.toContain("dynamodb:Query");
    expect(policies).toContain("sqs:ReceiveMessage");
    for (const regionTemplate of [home, second]) {
      regionTemplate.hasResourceProperties("AWS::Lambda::Function", {
        Description: "Mirrorfarm: vote",
        ReservedConcurrentExecutions: 250,
        Environment: {
          Variables: {
            MIRRORFARM_SECOND_REGION: "eu-west-2",
            MIRRORFARM_NONCE_TABLE: Match.anyValue(),
          },
        },
      });
    }
  },
  SYNTHESIS_MS_MAX,
);

test.each([
  [{}, ["own"]],
  [{ secondRegionStack: true }, ["own", "own-second-region"]],
])(
  "a user's app with `replicated` keeps its single stack unless it opts in (%j)",
  (props, names) => {
    const app = new App({ context: QUICK, outdir: join(folder, "own.out") });
    const replicated = { replicas: ["eu-west-2"], witness: "eu-west-3" };
    new PublishedStack(app, "own", {
      ...props,
      deployment: { region: "eu-west-1", replicated },
      assets: stubs(),
    });
    expect(app.synth().stacks.map(({ stackName }) => stackName)).toEqual(names);
  },
  SYNTHESIS_MS_MAX,
);

test("Regions that DynamoDB cannot keep consistent are refused", () => {
  const replicated = { replicas: ["us-east-2"], witness: "eu-west-3" };
  expect(() => makeStack({ region: "eu-west-1", replicated }, stubs())).toThrow("same region set");
});

test("a new stack reuses an existing table and key", () => {
  const existingKey = "arn:aws:kms:eu-west-1:123456789012:key/0";
  const existingTable = { name: "restored", id: "table-1" };
  const synthesized = Template.fromStack(makeStack({ existingTable, existingKey }, stubs()));
  synthesized.resourceCountIs("AWS::DynamoDB::GlobalTable", 0);
  synthesized.resourceCountIs("AWS::KMS::Key", 0);
  synthesized.hasResourceProperties("AWS::Lambda::Function", {
    Environment: {
      Variables: Match.objectLike({
        MIRRORFARM_TABLE: "restored",
        MIRRORFARM_TABLE_ID: "table-1",
        MIRRORFARM_CA_KEY: existingKey,
      }),
    },
  });
});

const Functions = z.record(
  z.string(),
  z.object({
    Properties: z.object({
      Environment: z.object({ Variables: z.record(z.string(), z.unknown()) }),
    }),
  }),
);

test.each(Object.entries(CLOUD_FUNCTIONS))(
  "%s has the runtime, limits and environment that its code requires",
  (name, facts) => {
    const Description = `Mirrorfarm: ${name}`;
    template.hasResourceProperties("AWS::Lambda::Function", {
      Description,
      Runtime: "nodejs26.x",
      Architectures: ["arm64"],
      Handler: "index.handler",
      Timeout: facts.timeoutSeconds,
      MemorySize: facts.memoryMiB,
    });
    const resources = template.findResources("AWS::Lambda::Function", {
      Properties: { Description },
    });
    const [lambda] = Object.values(Functions.parse(resources));
    // Substitute a URL for references, which are resolved only at deployment.
    const variables = Object.entries(lambda?.Properties.Environment.Variables ?? {}).map(
      ([key, value]) => [
        key,
        typeof value === "string" ? value : "https://known-after-the-deployment.example",
      ],
    );
    const environment = { AWS_REGION: "eu-west-1", ...Object.fromEntries(variables) };
    expect(facts.environment.safeParse(environment).error).toBeUndefined();
  },
);

test("movers and the sweep leave half of a new account's concurrency to votes", () => {
  template.hasResourceProperties("AWS::Lambda::EventSourceMapping", {
    ScalingConfig: { MaximumConcurrency: 4 },
  });
  template.hasResourceProperties("AWS::Lambda::EventInvokeConfig", { MaximumRetryAttempts: 0 });
  expect(JSON.stringify(template)).not.toContain("ReservedConcurrentExecutions");
});

const Alarms = z.record(
  z.string(),
  z.object({
    Properties: z.object({ Metrics: z.optional(z.array(z.record(z.string(), z.unknown()))) }),
  }),
);

test("an idle deployment costs at most six dollars a month, as itemized in docs/guides/deploy.md", () => {
  const alarms = Object.values(Alarms.parse(template.findResources("AWS::CloudWatch::Alarm")));
  const metrics = alarms.flatMap(({ Properties: { Metrics = [{ MetricStat: true }] } }) =>
    Metrics.filter((metric) => "MetricStat" in metric),
  );
  const count = (type: string) => Object.keys(template.findResources(type)).length;
  const lines = [
    ["alarms", metrics.length * MONTHLY.alarmMetric],
    ["dashboard", count("AWS::CloudWatch::Dashboard") * MONTHLY.dashboard],
    ["key of the certificate authority", count("AWS::KMS::Key") * MONTHLY.key],
  ] as const;
  const sum = lines.reduce((all, [, usd]) => all + usd, 0);
  expect(sum).toBeLessThanOrEqual(6);
  expect(sum).toBeCloseTo(STANDING_USD);
  const page = readFileSync(join(import.meta.dirname, "../docs/guides/deploy.md"), "utf8");
  for (const [item, usd] of [...lines, ["together", sum] as const]) {
    expect(page).toContain(`| ${item} | ${usd.toFixed(2)} |`);
  }
});

const Policies = z.record(
  z.string(),
  z.object({
    Properties: z.object({
      PolicyDocument: z.object({
        Statement: z.array(
          z.object({ Action: z.union([z.string(), z.array(z.string())]), Resource: z.unknown() }),
        ),
      }),
    }),
  }),
);
function actionsOf(role: string): readonly string[] {
  const found = Object.entries(Policies.parse(template.findResources("AWS::IAM::Policy")));
  return found
    .filter(([id]) => id.startsWith(`${role}Role`))
    .flatMap(([, { Properties }]) => Properties.PolicyDocument.Statement)
    .flatMap(({ Action }) => Action)
    .toSorted();
}

test("the vote function may only use the table, queue work, wake agents and write its log", () => {
  expect(actionsOf("vote")).toEqual([
    ...["dynamodb:DeleteItem", "dynamodb:GetItem", "dynamodb:PutItem", "dynamodb:Query"],
    "execute-api:ManageConnections",
    ...["logs:CreateLogStream", "logs:PutLogEvents", "sqs:SendMessage"],
  ]);
});

test("only api and mover send alerts, to the listed topics and ranges", () => {
  const senders = Object.keys(CLOUD_FUNCTIONS).filter((name) =>
    actionsOf(name).includes("sns:Publish"),
  );
  expect(senders).toEqual(["api", "mover"]);
  const publish = { Action: "sns:Publish", Effect: "Allow", Resource: ALL_OPTIONS.alertTopics[0] };
  template.resourcePropertiesCountIs(
    "AWS::IAM::Policy",
    { PolicyDocument: { Statement: Match.arrayWith([publish]) } },
    2,
  );
  template.resourcePropertiesCountIs(
    "AWS::Lambda::Function",
    { Environment: { Variables: { MIRRORFARM_ALERT_ALLOW: "10.0.5.0/24,10.0.6.1" } } },
    2,
  );
});

test("address permissions are limited to the resources in the settings", () => {
  template.hasResourceProperties("AWS::IAM::ManagedPolicy", {
    PolicyDocument: {
      Statement: Match.arrayWith([
        {
          Action: "ec2:AssignPrivateIpAddresses",
          Effect: "Allow",
          Resource: INTERFACES.map((id) => `arn:aws:ec2:eu-west-1:*:network-interface/${id}`),
        },
      ]),
    },
  });
});

test("every alarm has its entry in the runbook, and every entry its alarm", () => {
  const alarms = template.findResources("AWS::CloudWatch::Alarm");
  const linked = Object.values(alarms).map(
    (alarm) => JSON.stringify(alarm).match(/#([a-z-]+)"/)?.[1],
  );
  const runbook = readFileSync(join(import.meta.dirname, "../docs/guides/runbook.md"), "utf8");
  const entries = [...runbook.matchAll(/^## (.+)$/gm)].map(([, heading]) => heading);
  expect([...linked, "budget"].toSorted()).toEqual(entries.toSorted());
});

const EdgeRequest = z.object({ uri: z.string(), headers: z.record(z.string(), z.unknown()) });
const runEdgeFunction = (code: string, uri: string) => {
  const request = { uri, headers: { host: { value: "farm.example.com" } } };
  const event = { request, viewer: { ip: "203.0.113.9" } };
  return EdgeRequest.parse(runInNewContext(`${code}; handler(event)`, { event }));
};

test.each([
  ["/", "/index.html"],
  ["/clusters/prod/modules/shop", "/index.html"],
  ["/c/shop.eu", "/index.html"],
  ["/runbook.html", "/runbook.html"],
  ["/assets/gone", "/assets/gone"],
])("a request for %s is served %s", (requested, served) => {
  expect(runEdgeFunction(PAGE_PATH, requested).uri).toBe(served);
});

test("the edge function forwards the viewer's host name and IP address", () => {
  const { headers } = runEdgeFunction(FORWARD_VIEWER, "/v1/me");
  expect(headers["mirrorfarm-door-host"]).toEqual({ value: "farm.example.com" });
  expect(headers["mirrorfarm-door-viewer"]).toEqual({ value: "203.0.113.9" });
});

test("CloudFront functions get a runtime that supports const", () => {
  template.allResourcesProperties("AWS::CloudFront::Function", {
    FunctionConfig: { Runtime: "cloudfront-js-2.0" },
  });
});

test("only the mover, which queues its own retries, is exempt from loop detection", () => {
  const exempt = template.findResources("AWS::Lambda::Function", {
    Properties: { RecursiveLoop: "Allow" },
  });
  expect(Object.keys(exempt)).toEqual([expect.stringMatching(/^mover/)]);
});

test("a recreated stack keeps the role names and the download URL that clusters know", () => {
  template.allResourcesProperties("AWS::IAM::Role", { RoleName: Match.absent() });
  expect(JSON.stringify(template.findOutputs("ForRecreation"))).toMatch(
    /roleNames.*apiRole.*moverRole/,
  );
  const roleNames = { api: "old-api", mover: "old-mover" };
  const recreated = Template.fromStack(makeStack({ ...ALL_OPTIONS, roleNames }, stubs()));
  for (const RoleName of Object.values(roleNames))
    recreated.hasResourceProperties("AWS::IAM::Role", { RoleName });
  expect(JSON.stringify(recreated.findOutputs("ForClusters"))).toContain(
    "https://farm.example.com/agent/agent.tar.gz",
  );
});
