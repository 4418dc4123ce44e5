/**
 * `protect --cloud-address` against a real control plane, the emulated accounts' documents on a
 * loopback port, and a script as a fake OpenTofu.
 */
// @module-tag extra
import { once } from "node:events";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { addressDriverOf, type ClusterSettings } from "#model/contract/cluster/configuration.ts";
import { CliError, EXIT } from "../command/shared/exit.ts";
import { startCloudCluster } from "../command/testing/cloud-cluster.ts";
import { writeModuleFile } from "../command/testing/module-file.ts";
import { runCli } from "../command/testing/run-cli.ts";
import {
  addressRoutes,
  awsXml,
  azureCatalog,
  EC2_CATALOG,
  googleCatalog,
} from "../demo/cloud-emulator/testing/provider/catalog.ts";
import {
  AZURE_GROUP,
  awsInterfaces,
  awsSecurityGroups,
  azureVms,
  type ExistingAddresses,
  existingHost,
  existingMachine,
  googleAddresses,
  googleFirewalls,
  googleVms,
} from "../demo/cloud-emulator/testing/provider/existing-vms.ts";
import {
  ACCOUNT,
  type Actions,
  type Json,
  type Vm,
} from "../demo/cloud-emulator/testing/provider/layout.ts";
import { installMirror } from "../functions/testing/install-mirror.ts";
import { report } from "../functions/testing/test-report.ts";

vi.mock("../command/cloud/deploy-tools.ts", async (original) => ({
  ...(await original<object>()),
  runCdk: () => Promise.reject(new CliError(EXIT.failed, "cdk deploy failed")),
}));

const TOFU = `#!${process.execPath}
const fs = require("node:fs");
const [action, home] = [process.argv[2], process.env.HOME];
fs.appendFileSync(home + "/calls", action + " ");
const serial = fs.statSync(home + "/calls").size;
if (action === "apply") fs.writeFileSync("terraform.tfstate", JSON.stringify({ mode: "managed", lineage: "a", serial }));
if (fs.existsSync(home + "/fail-" + action)) process.exit(1);
if (action === "destroy") fs.writeFileSync("terraform.tfstate", "{}");
if (action === "show" && fs.existsSync("terraform.tfstate")) console.log(fs.readFileSync("terraform.tfstate", "utf8"));
if (process.argv.includes("public_addresses")) console.log("{}");
else if (action === "output") {
  const { modules } = JSON.parse(fs.readFileSync("addresses.json"));
  console.log(JSON.stringify(Object.fromEntries(modules.map(({ name }) => [name, { host: "10.60.0.9", driver: "none" }]))));
}`;
const PROTECT = "protect shop --cloud-address";
const DESTROY = "address destroy shop --yes --confirm shop";

let credentials: Record<string, string>;
let documents: Json[] = [];
let exposed: ExistingAddresses = {};
let hasStack = false;
let awsDeletions: string[] = [];
const AWS: Actions = {
  ...EC2_CATALOG,
  DescribeNetworkInterfaces: () => ({ networkInterfaceSet: awsInterfaces(exposed) }),
  DescribeSecurityGroups: () => ({ securityGroupInfo: awsSecurityGroups() }),
  GetCallerIdentity: () => ({ GetCallerIdentityResult: { Account: ACCOUNT } }),
  DescribeStacks: () => ({
    DescribeStacksResult: { Stacks: { member: { StackStatus: "CREATE_COMPLETE" } } },
  }),
  GetTemplate: () => ({ GetTemplateResult: { TemplateBody: "{}" } }),
  DeleteStack() {
    hasStack = false;
    return {};
  },
  DeleteRoute: () => ({ return: true }),
};

beforeAll(async () => {
  const app = new Hono()
    .post("/", async (c) => {
      const { Action = "", ...input } = Object.fromEntries(new URLSearchParams(await c.req.text()));
      if (Action.startsWith("Delete")) awsDeletions.push(Action);
      if (Action === "DescribeStacks" && !hasStack) {
        const absent = { Code: "ValidationError", Message: "Stack does not exist" };
        return c.body(awsXml({ ErrorResponse: { Error: absent } }), 400);
      }
      return c.body(awsXml({ Response: AWS[Action]?.(input) }, "item"));
    })
    .get("/metadata/endpoints", (c) =>
      c.json({ resourceManager: url, authentication: { loginEndpoint: url } }),
    )
    .post("/tenant/oauth2/v2.0/token", (c) => c.json({ access_token: "token" }))
    .get("*", ({ req: { path } }) => {
      if (path.endsWith("/getEffectiveFirewalls")) return Response.json(googleFirewalls());
      if (path.endsWith("/addresses")) return Response.json({ items: googleAddresses(exposed) });
      const own =
        documents.find(({ id }) => path === id || path.endsWith(`/instances/${id}`)) ??
        documents.find(({ selfLink }) => selfLink?.endsWith(path));
      const found = own ?? azureCatalog(path) ?? googleCatalog(path);
      return Response.json(found ?? {}, { status: found ? 200 : 404 });
    });
  const options = { hostname: "127.0.0.1", port: 0, overrideGlobalObjects: false };
  const server = serve({ ...options, fetch: app.fetch });
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  credentials = {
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
  return () => void server.close();
});

async function open(cloud: Vm["cloud"], addresses: ExistingAddresses = {}) {
  exposed = addresses;
  documents = [...azureVms(addresses), ...googleVms(addresses)];
  hasStack = false;
  awsDeletions = [];
  addressRoutes.clear();
  for (const [name, value] of Object.entries(credentials)) vi.stubEnv(name, value);
  vi.stubEnv("AWS_PROFILE", undefined);
  // Azure's metadata URL is always HTTPS.
  const direct = fetch;
  vi.stubGlobal("fetch", (input: string | URL, init: RequestInit) =>
    direct(String(input).replace("https://127.", "http://127."), init),
  );
  const home = mkdtempSync(join(tmpdir(), "address-"));
  const project = join(home, "project");
  const write = (name: string, text = ""): void =>
    writeFileSync(join(home, name), text, { mode: 0o755 });
  write("tofu", TOFU);
  const cluster = await startCloudCluster(cloud);
  cluster.preflight.findings = [];
  onTestFinished(async () => {
    await cluster.stop();
    rmSync(home, { recursive: true });
    vi.unstubAllEnvs();
    vi.unstubAllGlobals();
  });
  const environment = { ...credentials, ...cluster.environment, HOME: home, PATH: home };
  async function cli(line: string, status: number, answer?: string): Promise<string> {
    const takesProject = /^(protect|address (update|destroy)|cluster restore)/.test(line);
    const args = [...line.split(" "), ...(takesProject ? ["--directory", project] : [])];
    const terminal = { isInteractive: answer !== undefined, ask: async () => answer ?? "" };
    const result = await runCli(args, environment, terminal);
    expect(result.status, result.all).toBe(status);
    return result.all;
  }
  return {
    ...cluster,
    home,
    project,
    environment,
    cli,
    write,
    /** The calls of OpenTofu that can change a resource. */
    changes: (): string[] =>
      (existsSync(join(home, "calls")) ? readFileSync(join(home, "calls"), "utf8") : "")
        .split(" ")
        .filter((action) => ["apply", "destroy"].includes(action)),
    settings: async (): Promise<ClusterSettings> =>
      Object((await cluster.server.admin("GET", "/v1/clusters/prod")).json).cluster.settings,
  };
}

test.each([
  ["aws", /i-0a1b2c3d4e5f60002, 10.77.0.12, zone eu-west-1b.*10.60.0.0\/16.*about 16 USD/s],
  ["azure", /company-node2, 10.77.0.12, zone 2.*3999, 3998, 3997.*node1, node2.*about 40 USD/s],
  ["gcp", /company-node2, 10.77.0.12, zone europe-west1-c.*10.132.0.0\/20.*about 18 USD/s],
] as const)("%s: the price comes first, and a refusal changes nothing", async (cloud, text) => {
  const { cli, project, started } = await open(cloud);
  expect(await cli(`${PROTECT} --dry-run`, 0)).toMatch(text);
  expect(await cli(PROTECT, 1, "n")).toMatch(/USD a month.*not confirmed/s);
  expect([existsSync(project), started]).toEqual([false, []]);
});

const listening = (...ports: number[]) =>
  ports.map((port) => ({
    protocol: "tcp" as const,
    port,
    reach: "all" as const,
    isChecked: true,
    evidence: [],
  }));

describe.each([
  ["aws", "10.60.0.0/16", "10.60.9.0/24, sg-0b2c3d4e"],
  ["azure", "10.60.0.0/16", "10.60.9.0/24"],
  ["gcp", "10.132.0.0/20", "10.60.9.0/24"],
] as const)("%s: the VM's own rules", (cloud, network, administrators) => {
  test.each(["mirror", "machine"])("decide who reaches each port of a %s", async (template) => {
    const { cli, planChanges } = await open(cloud);
    Object.assign(planChanges, { template, ports: listening(6379, 8080, 9000) });
    const summary = await cli(`${PROTECT} --dry-run`, 0);
    expect(summary.match(/TCP [\d, ]+ from .*/g)).toEqual([
      `TCP 8080 from ${network}`,
      `TCP 9000 from ${administrators}`,
    ]);
    expect(summary).toMatch(/closed +TCP 6379/);
  });

  test("yield only to ports and clients that the user names", async () => {
    const { cli, planChanges } = await open(cloud);
    planChanges.ports = listening(6379, 8080, 9000);
    const run = (options: string, status: number) => cli(`${PROTECT} --dry-run ${options}`, status);
    expect(await run("--ports 6379", 4)).toContain("--clients");
    expect(await run("--clients 10.0.0.0/8", 4)).toContain("--ports");
    expect(await run("--ports 6379 --clients 10.1.0.0/16", 0)).toContain("6379 from 10.1.0.0/16");
    planChanges.ports = listening(6379);
    expect(await run("--yes", 4)).toContain("admit no private client to TCP 6379");
  });
});

test("a closed port is not probed, and another module's clients do not reach this one", async () => {
  const { cli, planChanges, project, started } = await open("gcp");
  const values = { services: "shop", ports: "6379,9000" };
  Object.assign(planChanges, { values, ports: listening(6379, 9000) });
  await cli(`${PROTECT} --yes`, 0);
  expect(started[0]?.values).toEqual({ ...values, service_ports: "9000" });
  await cli("protect wiki --cloud-address --ports 80 --clients 10.0.0.0/8 --yes", 0);
  await cli("address update shop --yes", 0);
  expect(JSON.parse(readFileSync(join(project, "addresses.json"), "utf8")).access).toEqual([
    { name: "clients-2", ports: [80], sources: ["10.0.0.0/8"] },
    { name: "clients", ports: [9000], sources: ["10.60.9.0/24"] },
  ]);
});

test("the code of a 0.6.0 project, which has one list of clients, gets no port with fewer clients", async () => {
  const { cli, planChanges, project, write } = await open("gcp");
  await cli(`${PROTECT} --yes`, 0);
  write("project/main.tf", "sources = local.addresses.clients");
  await cli("protect wiki --cloud-address --dry-run", 0);
  planChanges.ports = listening(9000);
  expect(await cli("protect wiki --cloud-address --yes", 4)).toContain("delete main.tf");
  rmSync(join(project, "main.tf"));
  await cli("protect wiki --cloud-address --yes", 0);
});

test("the address is published, and the undo restores the cluster's settings", async () => {
  const { cli, settings, changes } = await open("gcp");
  const before = await settings();
  expect(await cli(`${PROTECT} --yes`, 0)).toMatch(/Endpoint: 10.60.0.9:8080$/);
  expect(await settings()).toMatchObject({
    addressSettings: { modules: { shop: { driver: "none" } } },
    endpoints: [{ module: "shop", host: "10.60.0.9", ports: [8080] }],
  });
  expect(await cli("address update shop --ports 80,443 --yes --json", 0)).toContain("[80,443]");
  await cli(DESTROY, 0);
  expect(await settings()).toEqual({ ...before, endpoints: [] });
  expect(changes()).toEqual(["apply", "apply", "destroy"]);
  await cli(DESTROY, 3);
});

test("an earlier export cannot take the driver from a routed address", async () => {
  const { cli, home, server, settings, write } = await open("aws");
  const exported = await cli("export", 0);
  write("fleet.yaml", exported);
  const route = { driver: "script", settings: { script: "route", modules: { web: {} } } };
  const endpoint = { module: "web", host: "10.99.0.50", ports: [80], isPublic: false };
  const { status } = await server.admin("PUT", "/v1/clusters/prod", {
    addressDriver: "by-module",
    addressSettings: { modules: { web: route } },
    endpoints: [{ ...endpoint, isRemovable: true }],
  });
  expect(status).toBe(200);
  const before = await settings();
  expect(await cli(`apply ${home}/fleet.yaml --yes`, 2)).toContain("address update web");
  expect(await settings()).toEqual(before);
  write("fleet.yaml", exported.replace(/^ *addressDriver.*$/m, ""));
  await cli(`apply ${home}/fleet.yaml --yes`, 0);
  expect(await cli("status", 0)).toContain("address destroy web");
});

test("the summary warns of what a change takes from the clients", async () => {
  const { cli } = await open("gcp");
  await cli(`${PROTECT} --clients 10.1.0.0/16,10.2.0.0/24 --yes`, 0);
  const summary = (options: string) => cli(`address update shop --dry-run ${options}`, 0);
  expect(await summary("--clients 10.0.0.0/8")).not.toContain("warning");
  expect(await summary("--clients 10.2.0.0/16")).toContain("clients in 10.1.0.0/16 lose access");
  expect(await summary("--ports 80")).toMatch(/port 8080 is closed.*forwarding rule is replaced/s);
});

test("aws: the summary warns of more rules than a security group takes by default", async () => {
  const { cli } = await open("aws");
  const ports = Array.from({ length: 20 }, (_, index) => 8000 + index).join();
  const summary = (clients: string) =>
    cli(`${PROTECT} --dry-run --ports ${ports} --clients 10.1.0.0/16,10.2.0.0/16,${clients}`, 0);
  expect(await summary("10.3.0.0/16")).not.toContain("quota");
  expect(await summary("10.3.0.0/16,10.4.0.0/16")).toContain("80 inbound rules");
});

describe("a failure", () => {
  test("of the apply deletes its resources, and starts no job", async () => {
    const { cli, write, changes, started } = await open("gcp");
    write("fail-apply");
    expect(await cli(`${PROTECT} --yes`, 1)).toContain("Nothing of this attempt remains");
    expect([changes(), started]).toEqual([["apply", "destroy"], []]);
  });

  test("of the job deletes its address, and keeps that of another module", async () => {
    const { cli, changes, settings } = await open("gcp");
    await cli("protect broken --cloud-address --yes", 1);
    expect(changes()).toEqual(["apply", "destroy"]);
    await cli(`${PROTECT} --yes`, 0);
    const before = await settings();
    await cli("protect broken --cloud-address --yes", 1);
    expect(changes().slice(2)).toEqual(["apply", "apply", "apply"]);
    expect(await settings()).toEqual(before);
  });

  test("of the cleanup prints a command that finishes it", async () => {
    const { cli, write, home, changes } = await open("gcp");
    for (const action of ["apply", "destroy"]) write(`fail-${action}`);
    expect(await cli(`${PROTECT} --yes`, 1)).toMatch(/are billed.* address destroy shop --dir/);
    rmSync(join(home, "fail-destroy"));
    await cli(DESTROY, 0);
    expect(changes()).toEqual(["apply", "destroy", "destroy"]);
  });

  test("of tofu init claims no resources", async () => {
    const { cli, write, changes } = await open("gcp");
    write("fail-init");
    expect(await cli(`${PROTECT} --yes`, 1)).not.toContain("billed");
    expect(changes()).toEqual([]);
  });
});

test("the address of a running job or an installed module is not deleted", async () => {
  const { cli, home, changes } = await open("gcp");
  expect(await cli("protect slow --cloud-address --yes --no-wait", 0)).toContain(
    "--cluster prod address destroy slow --directory",
  );
  await cli("address destroy slow --yes --confirm slow", 4);
  await cli(`${PROTECT} --yes`, 0);
  const xml =
    '<safe><service mode="mirror"><heart><heartbeat name="default"/></heart></service></safe>';
  await writeModuleFile(join(home, "shop.safe"), xml);
  await cli(`module install ${home}/shop.safe`, 0);
  await cli(DESTROY, 4);
  expect(changes()).toEqual(["apply", "apply"]);
  expect(await cli("module uninstall shop --yes --confirm shop --no-wait", 0)).toContain(
    "address destroy shop",
  );
  await cli(DESTROY, 0);
});

test("an outdated, lost or damaged project changes nothing until it is restored", async () => {
  const { cli, project, write, changes } = await open("gcp");
  await cli(`${PROTECT} --yes`, 0);
  cpSync(project, `${project}.old`, { recursive: true });
  await cli("address update shop --clients 10.1.0.0/16 --yes", 0);
  rmSync(join(project, "terraform.tfstate"));
  expect(await cli(DESTROY, 3)).toContain("has lost its Terraform state");
  write("project/applied.json", "{");
  expect(await cli(DESTROY, 8)).toContain("applied.json is invalid");
  cpSync(`${project}.old`, project, { recursive: true });
  expect(await cli(DESTROY, 8)).toContain("restore-project prod");
  rmSync(project, { recursive: true });
  await cli("protect wiki --cloud-address --yes", 8);
  expect(changes()).toEqual(["apply", "apply"]);
  await cli("cluster restore-project prod", 0);
  await cli(DESTROY, 0);
  expect(changes().at(-1)).toBe("destroy");
});

test("the project of a cluster that Mirrorfarm has created is left alone", async () => {
  const { cli, server } = await open("gcp");
  const content = gzipSync('{"mirrorfarm.json":"{}"}').toString("base64");
  await server.admin("PUT", "/v1/clusters/prod/project", { content });
  expect(await cli(`${PROTECT} --yes`, 8)).toContain("belong to a project");
});

test("invalid options are refused", async () => {
  const { cli, project } = await open("aws");
  for (const [options, status, text] of [
    ["--ports 0", 2, 'invalid --ports "0"'],
    ["--ports 80,", 2, 'invalid --ports ""'],
    ["--ports 9010 --clients 10.1.0.0/16", 4, "belongs to the agents"],
    ["--clients 0.0.0.0/0", 2, "private IPv4 ranges"],
    ["--clients 10.0.0.1/8", 2, "private IPv4 ranges"],
    ["--vip 10.0.0.50", 2, "cannot be used with"],
    ["--routed-address 10.60.1.1", 2, "outside 10.60.0.0/16"],
    ["--routed-address ten", 2, "outside 10.60.0.0/16"],
    ["--aws-issuer https://a.invalid", 2, "only to Azure"],
  ] as const)
    expect(await cli(`${PROTECT} --yes ${options}`, status)).toContain(text);
  addressRoutes.set("rtb-0a1b2c33", { destinationCidrBlock: "10.99.0.50/32", gatewayId: "vgw-0" });
  expect(await cli("protect shop --routed-address 10.99.0.50", 4)).toContain("already has a route");
  expect(existsSync(project)).toBe(false);
});

test("nodes whose reports name no usable VM are refused", async () => {
  const { cli, reportMachine } = await open("gcp");
  const own = existingMachine("gcp", "node2");
  for (const [machine, status, text] of [
    [undefined, 4, "has not reported a VM"],
    [{ cloud: "gcp", id: own.id }, 4, "has not reported a VM"],
    [existingMachine("aws", "node2"), 4, "not in one cloud"],
    [{ ...own, location: "projects/123/../other" }, 4, "not a standalone VM"],
    [{ ...own, id: "1" }, 3, "cannot find the VM of node2"],
    [existingMachine("gcp", "node1"), 4, "node2 has joined with 10.77.0.12"],
  ] as const) {
    await reportMachine("node2", machine);
    expect(await cli(`${PROTECT} --yes`, status)).toContain(text);
  }
});

test("the address gets the TCP ports that clients can reach", async () => {
  const { cli, planChanges } = await open("gcp");
  const port = { protocol: "tcp", reach: "loopback", isChecked: false, evidence: [] } as const;
  const local = { ...port, port: 5432, evidence: [] };
  planChanges.ports = [local, { ...local, protocol: "udp", reach: "all", port: 53 }];
  expect(await cli(`${PROTECT} --dry-run`, 4)).toContain("listens on no TCP port");
  planChanges.values = { listen: "*" };
  expect(await cli(`${PROTECT} --dry-run`, 0)).toMatch(/cannot use UDP 53.*open +TCP 5432 from/s);
});

test("the operator's own route to a node is neither adopted nor deleted", async () => {
  const { cli } = await open("aws");
  const route = { destinationCidrBlock: "10.99.0.50/32", networkInterfaceId: "eni-00000001" };
  addressRoutes.set("rtb-0a1b2c31", route);
  await cli("protect shop --routed-address 10.99.0.50 --yes", 4).finally(() =>
    expect(awsDeletions).toEqual([]),
  );
});

test("a route to a replaced VM does not block the update", async () => {
  const { cli, project, write } = await open("aws");
  await cli("protect shop --routed-address 10.99.0.50 --yes", 1);
  const applied = JSON.parse(readFileSync(join(project, "addresses.json"), "utf8"));
  applied.nodes[0].interface = "eni-replaced";
  write("project/applied.json", JSON.stringify({ version: 1, revision: 9, applied, attempts: [] }));
  for (const [networkInterfaceId, status] of [
    ["eni-replaced", 0],
    ["eni-00000001", 0],
    ["eni-foreign", 4],
  ] as const) {
    addressRoutes.set("rtb-0a1b2c31", {
      destinationCidrBlock: "10.99.0.50/32",
      networkInterfaceId,
    });
    await cli("address update shop --dry-run", status);
  }
});

test("a stack that the project has not created is neither changed nor deleted", async () => {
  const { cli } = await open("aws");
  hasStack = true;
  await cli(`${PROTECT} --yes`, 8).finally(() => expect(awsDeletions).toEqual([]));
});

test("a rolled-back job restores the clients of the other modules", async () => {
  const { cli, project } = await open("gcp");
  await cli(`${PROTECT} --yes`, 0);
  const addresses = (): Json => JSON.parse(readFileSync(join(project, "addresses.json"), "utf8"));
  const before = addresses();
  await cli("protect broken --cloud-address --clients 10.1.0.0/16 --yes", 1);
  expect(addresses()).toEqual(before);
});

test("a command that waited at its prompt keeps what another project has created", async () => {
  const { cli, environment, home, changes } = await open("gcp");
  let first: Promise<string> | undefined;
  const ask = (): Promise<string> => (first ??= cli(`${PROTECT} --yes`, 0).then(() => "y"));
  const args = ["protect", "wiki", "--cloud-address", "--directory", join(home, "other")];
  const { all } = await runCli(args, environment, { isInteractive: true, ask });
  expect(changes()).toEqual(["apply"]);
  expect(all).toContain("is not the current project");
  expect(existsSync(join(home, "other"))).toBe(false);
});

describe("a project from version control, which omits Terraform's state,", () => {
  test("is refused with an older state", async () => {
    const { cli, project, write, changes } = await open("gcp");
    await cli(`${PROTECT} --yes`, 0);
    const state = readFileSync(join(project, "terraform.tfstate"), "utf8");
    await cli("address update shop --ports 80 --yes", 0);
    write("project/terraform.tfstate", state);
    expect(await cli(DESTROY, 8)).toContain("restore-project prod");
    expect(changes()).toEqual(["apply", "apply"]);
  });

  test("does not report the resources of an unfinished attempt as deleted", async () => {
    const { cli, project, write } = await open("gcp");
    for (const action of ["apply", "destroy"]) write(`fail-${action}`);
    await cli(`${PROTECT} --yes`, 1);
    rmSync(join(project, "terraform.tfstate"));
    expect(await cli(DESTROY, 3)).toContain("has lost its Terraform state");
  });
});

test("the settings of the operator's own driver for the module are not replaced", async () => {
  const { cli, server, settings } = await open("gcp");
  const nodes = Object.fromEntries(
    ["node1", "node2"].map((instance) => [instance, { zone: "europe-west1-b", instance }]),
  );
  const modules = { broken: { backendService: "theirs" } };
  const addressSettings = { project: "company", nodes, modules };
  await server.admin("PUT", "/v1/clusters/prod", {
    addressDriver: "gcp-load-balancer",
    addressSettings,
  });
  const before = await settings();
  expect(before.addressDriver).toBe("gcp-load-balancer");
  await cli("protect broken --cloud-address --yes", 4);
  expect(await settings()).toEqual(before);
  await cli(`${PROTECT} --yes`, 0);
  await cli(`${PROTECT} --yes`, 0);
});

describe("after its cluster is deleted, an address", () => {
  test("is named with the command that deletes it", async () => {
    const { cli, changes } = await open("gcp");
    await cli(`${PROTECT} --yes`, 0);
    expect(await cli("cluster delete prod", 1, "no")).toContain("address destroy shop");
    expect(await cli("cluster delete prod --yes --confirm prod", 0)).toMatch(
      /may be billed.*--cluster prod address destroy shop/,
    );
    await cli(`${DESTROY} --cluster prod`, 0);
    expect(changes()).toEqual(["apply", "destroy"]);
  });
});

test("a project whose addresses are in another network must delete them first", async () => {
  const { cli, changes } = await open("gcp");
  await cli(`${PROTECT} --yes`, 0);
  for (const { networkInterfaces: [primary] = [] } of documents)
    if (primary !== undefined) primary.network += "-new";
  expect(await cli("protect wiki --cloud-address --yes", 4)).toContain("address destroy shop");
  await cli(DESTROY, 0);
  await cli("protect wiki --cloud-address --yes", 0);
  expect(changes()).toEqual(["apply", "destroy", "apply"]);
});

describe("azure", () => {
  const BALANCER = `${AZURE_GROUP}/Microsoft.Network/loadBalancers/theirs`;
  const pool = { id: `${BALANCER}/backendAddressPools/all` };
  const configurations = (): Json[] =>
    documents.flatMap(({ properties }) => properties?.ipConfigurations?.[0].properties ?? []);

  test("VMs with their own outbound access get no public load balancer", async () => {
    const { cli } = await open("azure");
    const [first, second] = configurations();
    first.publicIPAddress = { id: "/address" };
    documents.push({ id: "/address", sku: { name: "Standard" }, properties: {} });
    expect(await cli(`${PROTECT} --dry-run`, 0)).toContain("outbound access of node2.");
    const id = second.subnet.id;
    documents.push({ id, properties: { natGateway: { id: `${dirname(id)}/gateway` } } });
    expect(await cli(`${PROTECT} --dry-run`, 0)).toMatch(/^(?!.*outbound).*about 18 USD/s);
  });

  test.each([
    [{ subnet: { id: "subnet" } }, [], 4, "Azure allows only one"],
    [{}, [], 4, "would lose its outbound access"],
    [{}, [{ name: "out", properties: { backendAddressPool: pool } }], 0, "access of node2."],
  ])("a VM behind another load balancer: %j, %j", async (frontend, outboundRules, status, text) => {
    const { cli } = await open("azure");
    configurations()[0].loadBalancerBackendAddressPools = [pool];
    const frontendIPConfigurations = [{ name: "front", properties: frontend }];
    documents.push({ id: BALANCER, properties: { frontendIPConfigurations, outboundRules } });
    expect(await cli(`${PROTECT} --dry-run`, status)).toContain(text);
  });
});

describe("a public address", () => {
  const HOST = existingHost("node1");
  const STATIC = { node1: "static" } as const;

  test.each([
    ["aws", /new public addresses +7.30/],
    ["azure", /^(?!.*public load balancer).*new public addresses +7.30/s],
    ["gcp", /node2 has no public address.*new public addresses +3.65/s],
  ] as const)("%s: the plan shows that it follows, and the price", async (cloud, price) => {
    const plan = await (await open(cloud, STATIC)).cli(`${PROTECT} --dry-run`, 0);
    expect(plan).toContain(`${HOST} follows shop`);
    expect(plan).toMatch(price);
  });

  test.each([
    ["aws", "it is no Elastic IP"],
    ["azure", "it belongs to zone 1"],
  ] as const)("%s: if it cannot move, the plan offers a new one", async (cloud, cause) => {
    const { cli } = await open(cloud, { node1: "fixed" });
    expect(await cli(`${PROTECT} --dry-run`, 0)).toMatch(
      new RegExp(`${cause}.*--accept new-address`),
    );
    expect(await cli(`${PROTECT} --dry-run --accept new-address`, 0)).toContain(
      `${HOST} stops answering`,
    );
  });

  test("aws: it stays if the second node has no route to an internet gateway", async () => {
    const { cli } = await open("aws", STATIC);
    const [first, second] = [awsInterfaces(STATIC)[0], awsInterfaces()[1]];
    vi.spyOn(AWS, "DescribeNetworkInterfaces").mockReturnValueOnce({
      networkInterfaceSet: [first, second],
    });
    expect(await cli(`${PROTECT} --dry-run`, 0)).toContain(
      "no default route to an internet gateway",
    );
  });

  test("azure: the tag Internet admits public clients, and a Basic address is refused", async () => {
    const { cli } = await open("azure", STATIC);
    documents[0].properties.securityRules[0].properties.sourceAddressPrefix = "Internet";
    expect(await cli(`${PROTECT} --dry-run`, 0)).toMatch(/8080 from 10.77.0.11\/32.*follows shop/s);
    documents.find(({ sku }) => sku).sku.name = "Basic";
    expect(await cli(`${PROTECT} --dry-run`, 4)).toContain("upgrade it to the Standard SKU");
  });

  test("it stays with its node if the module's ports are private", async () => {
    const { cli, planChanges } = await open("aws", STATIC);
    planChanges.ports = listening(5432);
    expect(await cli(`${PROTECT} --dry-run`, 0)).toMatch(
      /stays with node1.*admit no public client/s,
    );
  });

  test("a server without credentials gets it only by a later update", async () => {
    const { cli, preflight, settings } = await open("gcp", STATIC);
    preflight.findings = [
      { subject: "shop: virtual IP location", outcome: "red", text: "denied", topic: "access" },
    ];
    expect(await cli(`${PROTECT} --yes`, 0)).toContain("give the server credentials");
    expect(addressDriverOf(await settings(), "shop").public).toBeUndefined();
    preflight.findings = [];
    expect(await cli("address update shop --yes", 0)).toContain(`Public endpoint: ${HOST}:8080`);
    expect(addressDriverOf(await settings(), "shop").public?.driver).toBe("gcp-access-config");
  });

  test("no other change of the settings drops it, and its undo restores them", async () => {
    const { cli, server, settings } = await open("gcp", STATIC);
    await cli(`${PROTECT} --yes`, 0);
    const answer = await server.admin("PUT", "/v1/clusters/prod", { addressDriver: "none" });
    expect(answer.status).toBe(409);
    expect(await cli("protect wiki --cloud-address --yes", 0)).toContain("follows shop");
    await cli(DESTROY, 0);
    expect(JSON.stringify(await settings())).not.toContain("gcp-access-config");
  });

  test("the remedy gives a module without a cloud address one", async () => {
    const { cli, server, agents } = await open("aws", STATIC);
    await installMirror(server);
    await cli("address update shop --dry-run", EXIT.notFound);
    const publicClients = { address: HOST, ports: [8080] };
    const machine = existingMachine("aws", "node1");
    await agents[0]?.report({ ...report("SECOND", { publicClients }), machine });
    expect(await cli("address update shop --dry-run", 0)).toContain(`${HOST} follows shop`);
  });

  test("a plan without an address option names the option", async () => {
    const { environment, reportMachine } = await open("aws", STATIC);
    const plan = async () => (await runCli(["protect", "shop", "--dry-run"], environment)).all;
    expect(await plan()).not.toContain("--cloud-address");
    const access = { publicAddress: HOST };
    await reportMachine("node1", { ...existingMachine("aws", "node1"), access });
    expect(await plan()).toMatch(/stays with node1.*--cloud-address/s);
  });
});
