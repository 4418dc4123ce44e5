/** The commands in accounts with a company's networks, keys, policies and shortages. No machine boots. */
// @module-tag part
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import type { account } from "../../../demo/cloud-emulator/testing/provider/account.ts";
import {
  API_URL,
  BALANCER,
  PROJECT,
} from "../../../demo/cloud-emulator/testing/provider/layout.ts";
import manifest from "../../../package.json" with { type: "json" };
import { ROOT } from "../../../packaging/sources.ts";
import { RELEASES } from "../../setup/last-release.ts";
import { bareWorkstation } from "./bare-workstation.ts";
import type { Workstation } from "./workstation.ts";

const DEB = `packages/mirrorfarm_${manifest.version}_amd64.deb`;
const PLACES = {
  aws: "--region eu-west-1 --subnets subnet-0a1b2c31,subnet-0a1b2c32",
  azure: "--region westeurope --subnets network/main/databases",
  gcp: "--region europe-west1 --subnets host-project/shared",
};
const REGISTERED = "cluster shop is registered";
const BOOT_ERROR = "Unable to locate package";
const ADD_BOM = "sed -i '1s/^/\\xef\\xbb\\xbf/' mirrorfarm-shop/install.sh";
/** Two nodes that answer with their address. A session's node starts to drain once it is connected. */
const DRAINING_FARM = `import { once } from "node:events";
import http from "node:http";
import net from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
let draining;
for (const host of ["10.77.0.11", "10.77.0.12"]) {
  http.createServer((_, response) => response.writeHead(draining === host ? 503 : 200).end()).listen(9010, host);
  net.createServer((socket) => socket.on("data", () => socket.write(host))).listen(80, host);
}
async function healthy(count) {
  while ((await (await fetch("${API_URL}/lab/healthy")).json()).length !== count) await sleep(250);
}
await healthy(2);
const session = net.connect(80, "${BALANCER}");
const ask = async () => String((await once(session.write("?") && session, "data"))[0]);
draining = await ask();
await healthy(1);
await sleep(1000);
console.log((await ask()) === draining ? "continues" : "moved");
process.exit();`;

let workstation: Workstation;

beforeEach(async () => {
  const bare = await bareWorkstation();
  workstation = bare.workstation;
  workstation.install("mirrorfarm", `node ${ROOT}/command/main.ts`);
  workstation.write(DEB, "stand-in");
  await workstation.startServer(join(workstation.home, DEB));
  return bare.stop;
}, 300_000);

const type = (commands: string): Promise<string> => workstation.type(commands);
const attempt = (line: string): Promise<string> => type(`mirrorfarm ${line} || echo "exit $?"`);
const setAccount = (values: Partial<typeof account>): Promise<string> =>
  type(`curl -fsS -d '${JSON.stringify(values)}' ${API_URL}/lab/account`);
/** With `--yes`, the resources stay although no node joins. */
const create = (cloud: keyof typeof PLACES, options: string): Promise<string> =>
  attempt(`cluster create shop --cloud ${cloud} ${PLACES[cloud]} --timeout 0s ${options}`);
const consoleOf = (node: string): Promise<string> =>
  type(`cat mirrorfarm-shop/console-${node}.log || true`);

/** Returns the plan's output. */
async function planUnderPolicies(): Promise<string> {
  await type(`curl -fsS -X POST ${API_URL}/lab/policies`);
  return type("tofu -chdir=mirrorfarm-shop plan");
}

/** The installation scripts that the VMs have received. */
function receivedScripts(): string {
  const decode = (text: string): string =>
    text.replace(/[A-Za-z0-9+/]{200,}=*/g, (code) => Buffer.from(code, "base64").toString());
  return decode(decode(workstation.read("mirrorfarm-shop/terraform.tfstate")));
}

test("aws: a failed first boot leaves its console output, and nothing that is billed", async () => {
  await setAccount({ failingNode: "node2" });
  const output = await create("aws", "--template postgresql --yes");
  expect.soft(output).toMatch(/console-node2\.log.*nothing of this attempt remains/s);
  expect.soft(await consoleOf("node2")).toContain(BOOT_ERROR);
  expect.soft(await workstation.resources("aws")).toEqual(["CDKToolkit"]);
  await attempt("deploy --project mirrorfarm-shop -- --require-approval=never");
  expect(await workstation.resources("aws")).toEqual(["CDKToolkit", "mirrorfarm-cluster-shop"]);
});

test("aws: a cluster boots with the company's DNS servers and EBS key, and keeps its instances", async () => {
  await setAccount({ hasOwnDns: true, hasSecondRange: true, ebsKey: "byGrant" });
  const output = await create("aws", "--template postgresql,nginx --image debian-12 --yes");
  expect(output).toContain(REGISTERED);
  const template = await type("cat mirrorfarm-shop/cdk.out/*.template.json");
  expect.soft(template).toContain('"CidrIp": "10.61.0.0/16"');
  expect.soft(template).toContain("/aws/service/debian/release/12/latest/amd64");

  const resources = await workstation.resources("aws");
  await setAccount({ failingNode: "node3" });
  expect(await attempt("cluster update shop --nodes 3 --yes")).toContain("could not update");
  expect.soft(await consoleOf("node3")).toContain(BOOT_ERROR);
  expect.soft(await workstation.resources("aws")).toEqual(resources);

  await type("mirrorfarm cluster stop shop --yes --confirm shop");
  expect(await attempt("cluster start shop --timeout 0s")).toContain("timed out waiting for node1");
  // A new instance would have added a root disk.
  expect(await workstation.resources("aws")).toEqual(resources);
});

test("aws: a session continues while its farm node drains", async () => {
  expect(await create("aws", "--template nginx --yes")).toContain(REGISTERED);
  workstation.write("farm.mjs", DRAINING_FARM);
  expect(
    await type(
      "for n in 1 2; do ip address add 10.77.0.1$n dev lo; done; timeout 120 node farm.mjs",
    ),
  ).toContain("continues");
});

test("azure: a VM without capacity is removed, in a creation and in an update", async () => {
  await setAccount({ soldOutNode: "node2", failingNode: "node1" });
  expect(await create("azure", "--template nginx --yes")).toMatch(
    /ZonalAllocationFailed.*nothing of this attempt remains/s,
  );
  expect(await workstation.resources("azure")).toEqual([]);
  expect.soft(await consoleOf("node1")).toContain(BOOT_ERROR);

  await setAccount({ soldOutNode: "node3" });
  expect(await create("azure", "--template nginx --yes")).toContain(REGISTERED);
  const resources = await workstation.resources("azure");
  expect(await attempt("cluster update shop --nodes 3 --yes")).toContain("ZonalAllocationFailed");
  expect(await workstation.resources("azure")).toEqual(resources);
});

test("azure: overlapping clients are accepted, and updates keep what policies have set", async () => {
  await create("azure", "--template postgresql --clients 10.0.0.0/8 --write-only mirrorfarm-shop");
  await type(ADD_BOM);
  const outputs = await type(
    `cd mirrorfarm-shop; tofu init; tofu apply -auto-approve; tofu output -json > ../outputs`,
  );
  expect(outputs).toContain("Apply complete");
  expect.soft(receivedScripts()).toContain("install_packages postgresql");
  expect.soft(receivedScripts().includes("\uFEFF")).toBe(false);
  expect(await attempt("cluster register outputs --timeout 0s")).toContain(REGISTERED);
  expect.soft(await planUnderPolicies()).toContain("No changes.");
  expect
    .soft(await attempt("cluster update shop --vm-size Standard_D2s_v6 --yes"))
    .toMatch(/supports only NVMe.*nothing was changed/s);

  // The project as release 0.4.0 wrote it.
  await type(`cd mirrorfarm-shop; sed -i '/^  lifecycle {/,/^  }/d' main.tf; rm modules/azure/{balancer,server}.tf
    git -C ${ROOT} archive ${RELEASES["0.4.0"]}:infra/terraform azure/{main,disks,outbound,outputs,federation}.tf | tar -xC modules
    sed -i '/tcp_reset_enabled/a idle_timeout_in_minutes = 30' modules/azure/main.tf
    tofu state mv 'module.cluster.azurerm_lb_probe.service["@main"]' module.cluster.azurerm_lb_probe.ready`);
  const update = await attempt("cluster update shop --disk-size 40 --clients none --dry-run");
  expect(update).toMatch(/0 to add, 3 to change, 0 to destroy.*No VM restarts/s);
});

test("gcp: an operator without IAM rights deploys into a Shared VPC, for clients in all regions", async () => {
  await setAccount({ deniesRoles: true, failingNode: "node1" });
  expect(await create("gcp", "--template postgresql")).toMatch(
    /to join; nothing of this attempt remains/,
  );
  expect.soft(await consoleOf("node1")).toContain(BOOT_ERROR);

  await type(`${ADD_BOM}; cd mirrorfarm-shop; tofu apply -auto-approve`);
  expect.soft(receivedScripts()).toContain("install_packages postgresql");
  expect.soft(receivedScripts().includes("\uFEFF")).toBe(false);
  const rule = `${API_URL}/google/compute/v1/projects/${PROJECT}/regions/europe-west1/forwardingRules/mirrorfarm-shop`;
  expect
    .soft(JSON.parse(await type(`curl -fsS ${rule}`)))
    .toMatchObject({ allowGlobalAccess: true });
  expect(await planUnderPolicies()).toContain("No changes.");
});
