/** Each Region either accepts the control plane's template, or is refused for a resource type that it lacks. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { App, CloudFormationValidatePlugin } from "aws-cdk-lib";
import { Template } from "aws-cdk-lib/assertions";
import { RegionInfo } from "aws-cdk-lib/region-info";
import { expect, test, vi } from "vitest";
import { extraUnless } from "#model/testing/length.ts";
import { FUNCTIONS } from "../../../../functions/hosts/lambda/environment.ts";
import { ControlPlaneStack } from "../../../../infra/control-plane-stack.ts";
import { judgeDeployment } from "../../../../infra/deployment.ts";
import { regionRefusal, WITHOUT_BUDGETS } from "../../../../infra/regions.ts";
import { FEATURE_FLAGS, synthesize } from "../../../../infra/synthesize.ts";
import { folderForFile } from "../../../setup/temporary-folder.ts";

const REGIONS = RegionInfo.regions
  .filter(({ partition }) => partition === "aws")
  .map(({ name }) => name);
const folder = folderForFile("regions-");
const validator = new CloudFormationValidatePlugin();
vi.stubEnv("CDK_VALIDATION", "false");

const code = join(folder, "code");
mkdirSync(code);
const functions = new Map(FUNCTIONS.map((name) => [name, code]));
const assets = { functions, pages: code, agent: null, google: null };

function templateFor(region: string): object {
  const app = new App({ context: FEATURE_FLAGS, outdir: join(folder, "out") });
  const stack = new ControlPlaneStack(app, "mirrorfarm", {
    env: { region },
    deployment: judgeDeployment({ region }, "test"),
    assets,
  });
  return Template.fromStack(stack).toJSON();
}

function errorsIn(region: string, template: object): string[] {
  const templatePath = join(folder, "template.json");
  writeFileSync(templatePath, JSON.stringify(template));
  const { violations } = validator.validate({
    templatePaths: [templatePath],
    stackTemplates: [{ stackConstructPath: "stack", templatePath, accountId: undefined, region }],
    appConstruct: new App(),
  });
  return violations
    .filter(({ severity }) => severity !== "warning")
    .map(({ description }) => description);
}

test.each(REGIONS)("the stack omits or refuses the resource types that %s lacks", (region) => {
  const Resources = { Url: { Type: "AWS::Lambda::Url" }, Budget: { Type: "AWS::Budgets::Budget" } };
  const missing = errorsIn(region, { Resources })
    .filter((text) => text.includes(region))
    .join();
  if (missing.includes(Resources.Url.Type)) {
    expect(() => templateFor(region)).toThrow("no Lambda function URLs");
  } else {
    expect(regionRefusal(region)).toBeNull();
    expect(WITHOUT_BUDGETS.includes(region)).toBe(missing.includes(Resources.Budget.Type));
  }
});

for (const region of REGIONS.filter((name) => regionRefusal(name) === null))
  test(`${region} accepts the template`, extraUnless(region === "eu-north-1"), () => {
    expect(errorsIn(region, templateFor(region))).toEqual([]);
  });

test("both stacks of a replicated control plane pass cdk-nag and their Regions' schemas", () => {
  const outdir = join(folder, "replicated");
  const replicated = { replicas: ["ap-northeast-3"], witness: "ap-northeast-2" };
  synthesize(judgeDeployment({ region: "ap-northeast-1", replicated }, "test"), assets, { outdir });
  const read = (stack: string): object =>
    JSON.parse(readFileSync(join(outdir, `${stack}.template.json`), "utf8"));
  expect(errorsIn("ap-northeast-1", read("mirrorfarm"))).toEqual([]);
  expect(errorsIn("ap-northeast-3", read("mirrorfarm-second-region"))).toEqual([]);
});

test("other partitions are refused", () => {
  for (const { name } of RegionInfo.regions.filter(({ partition }) => partition !== "aws")) {
    expect(regionRefusal(name)).toContain("CloudFront");
  }
});
