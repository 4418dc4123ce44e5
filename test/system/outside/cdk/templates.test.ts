/** The control plane, the examples and the app in docs/guides/cloud-providers.md, checked by schemas and moto. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CreateVpcCommand, EC2Client } from "@aws-sdk/client-ec2";
import {
  CreateTargetGroupCommand,
  ElasticLoadBalancingV2Client,
} from "@aws-sdk/client-elastic-load-balancing-v2";
import { App } from "aws-cdk-lib";
import { Match, Template } from "aws-cdk-lib/assertions";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { CLOUD_FUNCTIONS } from "../../../../functions/hosts/lambda/environment.ts";
import { ControlPlaneStack } from "../../../../infra/control-plane-stack.ts";
import { judgeDeployment } from "../../../../infra/deployment.ts";
import { makeExamples } from "../../../../infra/examples/examples.ts";
import { FEATURE_FLAGS } from "../../../../infra/synthesize.ts";
import { LACKING, startMoto } from "../tools.ts";

const ROOT = join(import.meta.dirname, "../../../..");
const CONTROL_PLANE = {
  url: "https://farm.example.com",
  caFingerprint: "a".repeat(64),
  account: "111111111111",
  addressRoles: ["api", "mover"],
  agent: { url: "https://farm.example.com/agent.tar.gz", sha256: "b".repeat(64) },
};

let folder: string;
let clusters: Template[];
let ireland: Template;

const newApp = (name: string) => new App({ context: FEATURE_FLAGS, outdir: join(folder, name) });
const propertiesOf = (template: Template, type: string) =>
  Object.values(template.findResources(type)).map((resource) => resource["Properties"]);

function controlPlaneIn(region: string): Template {
  const code = join(folder, "code");
  mkdirSync(code, { recursive: true });
  const functions = new Map(Object.keys(CLOUD_FUNCTIONS).map((name) => [name, code]));
  const stack = new ControlPlaneStack(newApp(region), "mirrorfarm", {
    env: { region },
    deployment: judgeDeployment({ region, alarmEmail: "ops@example.com" }, "test"),
    assets: { functions, pages: code, agent: null, google: null },
  });
  return Template.fromStack(stack);
}

function guideTemplate(): Template {
  const guide = readFileSync(join(ROOT, "docs/guides/cloud-providers.md"), "utf8");
  const app = /```ts\n(.*?)```/s.exec(guide)?.[1] ?? "";
  const construct = join(ROOT, "infra/cluster/mirrorfarm-cluster.ts");
  writeFileSync(join(folder, "app.mts"), app.replace("mirrorfarm/cdk", construct));
  writeFileSync(join(folder, "control-plane.json"), JSON.stringify(CONTROL_PLANE));
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  const { status, stderr } = spawnSync(process.execPath, ["app.mts"], {
    cwd: folder,
    env: { CDK_OUTDIR: "guide", CDK_CONTEXT_JSON: JSON.stringify(FEATURE_FLAGS) },
    encoding: "utf8",
  });
  expect(status, stderr).toBe(0);
  return Template.fromString(readFileSync(join(folder, "guide/customer.template.json"), "utf8"));
}

describe.skipIf(LACKING !== "")(`AWS templates${LACKING}`, () => {
  beforeAll(() => {
    // test/system/contract/infra validates the examples and the control plane.
    vi.stubEnv("CDK_VALIDATION", "false");
    folder = mkdtempSync(join(tmpdir(), "templates-"));
    const examples = makeExamples(newApp("examples"), CONTROL_PLANE);
    clusters = [guideTemplate(), ...examples.map((stack) => Template.fromStack(stack))];
    ireland = controlPlaneIn("eu-west-1");
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  test("the guide's app passes CloudFormation's schemas without a warning", () => {
    const report = readFileSync(join(folder, "guide/validation-report.json"), "utf8");
    expect(JSON.parse(report).pluginReports).toEqual([]);
  });

  test("moto accepts the target groups", async () => {
    const moto = await startMoto();
    onTestFinished(() => moto.stop());
    const elb = new ElasticLoadBalancingV2Client(moto.client);
    const { Vpc } = await new EC2Client(moto.client).send(
      new CreateVpcCommand({ CidrBlock: "10.0.0.0/16" }),
    );
    const groups = clusters.flatMap((template) =>
      propertiesOf(template, "AWS::ElasticLoadBalancingV2::TargetGroup"),
    );
    expect(groups).toHaveLength(3);
    for (const [index, group] of groups.entries()) {
      const create = (settings: object) =>
        elb.send(
          new CreateTargetGroupCommand({ ...settings, Name: `group${index}`, VpcId: Vpc?.VpcId }),
        );
      await expect(create({ ...group, HealthCheckTimeoutSeconds: undefined })).rejects.toThrow(
        /timeout/,
      );
      expect((await create(group)).TargetGroups).toHaveLength(1);
    }
  });

  test("a second Region shares no CloudFront name with the first", () => {
    const namesIn = (template: Template) =>
      ["Function", "OriginAccessControl", "ResponseHeadersPolicy"].flatMap((type) =>
        propertiesOf(template, `AWS::CloudFront::${type}`).map(
          (properties) => properties.Name ?? properties[`${type}Config`].Name,
        ),
      );
    const names = namesIn(controlPlaneIn("ap-southeast-2"));
    expect(namesIn(ireland).filter((name) => names.includes(name))).toEqual([]);
    for (const name of names) expect(name).toMatch(/^[\w-]{1,64}$/);
  });

  test.each(["cloudwatch", "budgets"])("%s may publish to the alarm topic", (service) => {
    const statement = { Effect: "Allow", Action: "sns:Publish" };
    const [policy] = propertiesOf(ireland, "AWS::SNS::TopicPolicy");
    const allowed = policy.PolicyDocument.Statement.filter(
      (candidate: object) => Match.objectLike(statement).test(candidate).isSuccess,
    );
    expect(JSON.stringify(allowed)).toContain(`"${service}.amazonaws.com"`);
  });
});
