/** Validates the templates of `npm run synth` and the examples against CloudFormation's schemas. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { App } from "aws-cdk-lib";
import { expect, test } from "vitest";
import * as z from "zod/mini";
import { bound } from "#model/testing/length.ts";
import { judgeDeployment } from "../../../../infra/deployment.ts";
import { makeExamples } from "../../../../infra/examples/examples.ts";
import { FEATURE_FLAGS, synthesize } from "../../../../infra/synthesize.ts";
import { buildAssets } from "../../../../packaging/lambda/assets.ts";
import { folderForFile } from "../../../setup/temporary-folder.ts";

const folder = folderForFile("synthesis-");

/** Validation loads the schemas of all AWS services, and the stage runs at a low priority. */
const timeout = bound(600_000);
const Report = z.object({ pluginReports: z.array(z.unknown()) });

/** The findings of the CDK's validation during synthesis. */
function findingsIn(outdir: string): readonly unknown[] {
  const text = readFileSync(join(outdir, "validation-report.json"), "utf8");
  return Report.parse(JSON.parse(text)).pluginReports;
}

test("the control plane's template is valid with the real bundles", { timeout }, async () => {
  const console = join(folder, "console");
  mkdirSync(console);
  writeFileSync(join(console, "index.html"), "<!doctype html>");
  const assets = await buildAssets(join(folder, "assets"), { console });
  const runbook = readFileSync(join(assets.pages, "runbook.html"), "utf8");
  expect(runbook).toContain('<h2 id="votes-fail">');
  const outdir = join(folder, "control-plane");
  synthesize(judgeDeployment({}, "test"), assets, { outdir });
  expect(findingsIn(outdir)).toEqual([]);
});

test("the examples' templates are valid", { timeout }, () => {
  const outdir = join(folder, "examples");
  const app = new App({ context: FEATURE_FLAGS, outdir });
  makeExamples(app, {
    url: "https://farm.example.com",
    caFingerprint: "a".repeat(64),
    addressRoles: ["mover"],
    agent: { url: "https://farm.example.com/agent.tar.gz", sha256: "b".repeat(64) },
  });
  app.synth();
  expect(findingsIn(outdir)).toEqual([]);
});
