/** The commands on an AWS project, with a real control plane, a fake CloudFormation and a fake CDK. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { Command } from "commander";
import { assert, beforeEach, expect, test, vi } from "vitest";
import { TestServer } from "../../../functions/testing/test-server.ts";
import { Session } from "../../shared/session.ts";
import type { Terminal } from "../../shared/terminal.ts";
import { runCli } from "../../testing/run-cli.ts";
import { readChoices } from "../project-files.ts";
import { AwsProvider } from "./aws.ts";
import { Project } from "./project.ts";

const CREATE = "cluster create shop --cloud aws --region eu-west-1 --template nginx";
const DESTROY = "cluster destroy shop --directory ~/p --yes --confirm shop";
const NODE = process.execPath;
const DEPLOY = join(import.meta.dirname, "../../../infra/deploy-main.ts");
const CDK = '#!/bin/sh\necho "$3" >> "$HOME/calls"\n[ "$3" = diff ] || [ ! -e "$HOME/fail" ]';

let home: string;
let environment: Record<string, string>;
/** The XML in the responses, by action or page token. Other actions get `failure`. */
let responses: Record<string, string>;
let failure: string;
let absentStack: string;

const read = (path: string): string =>
  existsSync(join(home, path)) ? readFileSync(join(home, path), "utf8") : "";

beforeEach(async () => {
  home = mkdtempSync(join(tmpdir(), "aws-"));
  writeFileSync(join(home, "mirrorfarm_1.0.0-1_amd64.deb"), "");
  writeFileSync(join(home, "cdk"), CDK, { mode: 0o755 });
  writeFileSync(join(home, "fail"), "");
  responses = { DescribeVolumes: "", ListStackResources: "", DeleteChangeSet: "", DeleteStack: "" };
  failure = "does not exist";
  absentStack = "";
  const aws = createServer(async (request, response) => {
    const form = new URLSearchParams(await text(request));
    const action = form.get("Action") ?? "";
    const body =
      form.get("StackName") === absentStack
        ? undefined
        : responses[form.get("NextToken") ?? action];
    if (action === "DeleteStack") delete responses["DescribeStacks"];
    response.writeHead(body === undefined ? 400 : 200, { connection: "close" });
    const error = `<Error><Code>ValidationError</Code><Message>${failure}</Message></Error>`;
    const result = `<${action}Result>${body}</${action}Result>`;
    response.end(`<Response>${body === undefined ? error : result}</Response>`);
  }).listen(0, "127.0.0.1");
  await once(aws, "listening");
  const server = await TestServer.start({
    agentUrl: "https://farm.example:7443",
    packageFolder: home,
    version: "1.0.0",
  });
  const account = {
    AWS_ENDPOINT_URL: `http://127.0.0.1:${(aws.address() as AddressInfo).port}`,
    AWS_ACCESS_KEY_ID: "operator",
    AWS_SECRET_ACCESS_KEY: "secret",
    AWS_EC2_METADATA_DISABLED: "true",
  };
  for (const [name, value] of Object.entries(account)) vi.stubEnv(name, value);
  vi.stubEnv("AWS_PROFILE", undefined);
  environment = { ...server.environment, ...account, HOME: home, PATH: home };
  // The commands start the CDK through this executable.
  const { execPath } = process;
  process.execPath = join(home, "cdk");
  return async () => {
    process.execPath = execPath;
    aws.close();
    await server.stop();
    rmSync(home, { recursive: true });
  };
});

async function cli(
  line: string,
  status: number,
  terminal: Partial<Terminal> = {},
): Promise<string> {
  const result = await runCli(line.replaceAll("~", home).split(" "), environment, terminal);
  expect(result.status, result.all).toBe(status);
  return result.all;
}

function deployStack(fingerprint: string, status = "CREATE_COMPLETE"): void {
  responses["DescribeStacks"] =
    `<Stacks><member><StackId>id</StackId><StackStatus>${status}</StackStatus></member></Stacks>`;
  responses["GetTemplate"] =
    `<TemplateBody>${JSON.stringify({ Resources: {}, Description: fingerprint })}</TemplateBody>`;
}

async function deployProject(): Promise<void> {
  await cli(`${CREATE} --write-only ~/p`, 0);
  deployStack(JSON.parse(read("p/control-plane.json")).caFingerprint);
}

test("create refuses the stack of another control plane, also with --no-checks", async () => {
  deployStack("other");
  for (const options of ["--yes", "--yes --no-checks"])
    expect(await cli(`${CREATE} --directory ~/p ${options}`, 8)).toContain("another control plane");
  expect(read("calls")).toBe("");
});

test("create refuses another control plane's stack that appears during the prompt", async () => {
  const ask = async (): Promise<string> => {
    deployStack("other");
    return "y";
  };
  await cli(`${CREATE} --directory ~/p`, 8, { isInteractive: true, ask });
  expect(read("calls")).toBe("diff\n");
});

test("create deploys over its own stack, and over one that was never complete", async () => {
  await deployProject();
  expect(await cli(`${CREATE} --directory ~/p --yes`, 1)).toContain("cdk deploy failed");
  deployStack("other", "ROLLBACK_COMPLETE");
  expect(await cli(`${CREATE} --directory ~/p --yes`, 1)).toContain("nothing of this attempt");
});

test("a failed registration never deletes a stack that the user has renamed", async () => {
  await cli(`${CREATE} --write-only ~/p`, 0);
  const machine = { cloud: "aws", account: "123456789012", role: "shop-node1" };
  const registration = JSON.stringify({
    mirrorfarmRegistration: 1,
    cluster: "shop",
    nodes: [1, 2].map((n) => ({ id: `node${n}`, address: `10.42.0.${n}`, machine })),
    addressDriver: "none",
    endpoint: "10.42.0.9",
    module: { name: "web", ports: [80] },
  });
  deployStack(JSON.parse(read("p/control-plane.json")).caFingerprint);
  responses["DescribeStacks"] =
    `<Stacks><member><StackId>id</StackId><Outputs><member><OutputValue>${registration}</OutputValue></member></Outputs></member></Stacks>`;
  absentStack = "mirrorfarm-cluster-shop";
  writeFileSync(join(home, "p/outputs.json"), JSON.stringify({ production: { registration } }));
  rmSync(join(home, "fail"));
  const terminal = { isInteractive: true, ask: async () => "y" };
  expect(await cli(`${CREATE} --directory ~/p --timeout 0s`, 6, terminal)).toContain("are billed");
  expect(responses).toHaveProperty("DescribeStacks");
});

test("create needs --no-checks if it cannot read the stack", async () => {
  failure = "access denied";
  expect(await cli(`${CREATE} --directory ~/p --yes`, 1)).toContain("add --no-checks");
  expect(read("calls")).toBe("");
  await cli(`${CREATE} --directory ~/p --yes --no-checks`, 1);
  expect(read("calls")).toContain("deploy");
});

test("create refuses the project of a destroyed cluster, and destroy can be repeated", async () => {
  await deployProject();
  await cli(DESTROY, 0);
  for (const options of ["--directory ~/p --yes", "--write-only ~/p"])
    expect(await cli(`${CREATE} ${options}`, 8)).toContain("was destroyed");
  expect(await cli(`${DESTROY} --delete-data`, 0)).toContain("shop is destroyed");
});

test("deploy --project refuses another control plane's stack, and a destroyed cluster", async () => {
  await cli(`${CREATE} --write-only ~/p`, 0);
  const deploy = (action: string): Promise<string> =>
    promisify(execFile)(NODE, [DEPLOY, action, "--project", join(home, "p")], {
      env: environment,
    }).then(() => "succeeded", String);
  deployStack("other");
  for (const action of ["deploy", "destroy"])
    expect(await deploy(action)).toContain("belongs to another control plane");
  writeFileSync(join(home, "p/progress.json"), '{"isUnregistered":true}');
  expect(await deploy("deploy")).toContain("was destroyed");
});

test("destroy in an account without the stack reports that, and records nothing", async () => {
  await cli(`${CREATE} --write-only ~/p`, 0);
  expect(await cli(DESTROY, 3)).toMatch(/found no resources.*AWS_PROFILE/s);
  expect(read("p/progress.json")).toBe("");
});

test("a change set that cannot be executed fails an update only if it had changes", async () => {
  await deployProject();
  const directory = join(home, "p");
  rmSync(join(home, "fail"));
  mkdirSync(join(directory, "cdk.out"));
  writeFileSync(
    join(directory, "cdk.out/mirrorfarm-cluster-shop.template.json"),
    '{"Resources":{}}',
  );
  const terminal = { err: vi.fn(), nowMs: Date.now } as unknown as Terminal;
  const session = new Session({ terminal, environment, readInput: async () => "" }, new Command());
  const project = new Project(session, directory, readChoices(directory) ?? assert.fail());
  const apply = async (changes: string): Promise<void> => {
    const provider = new AwsProvider(project);
    responses["DescribeChangeSet"] = "<NextToken>page2</NextToken>";
    responses["page2"] = `<Changes>${changes}</Changes>`;
    await provider.plan();
    responses["DescribeChangeSet"] = "<ExecutionStatus>OBSOLETE</ExecutionStatus>";
    await provider.applyShared();
  };
  await apply("");
  await expect(
    apply("<member><ResourceChange><Action>Add</Action></ResourceChange></member>"),
  ).rejects.toThrow("can no longer be executed");
});
