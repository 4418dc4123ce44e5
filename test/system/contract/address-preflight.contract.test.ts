/** The preflight of unsaved address settings, through the API, against the emulated AWS. */

import { expect, onTestFinished, test } from "vitest";
import { AddressPreflight } from "#model/contract/cluster/address-drivers.ts";
import { INTERFACES, REGION, VIP } from "../../../demo/cloud-emulator/aws/two-vms.ts";
import { startAws } from "../../../demo/cloud-emulator/testing/start-aws.ts";
import { serverForFile } from "../../../functions/testing/server-for-file.ts";

Object.assign(process.env, { AWS_ACCESS_KEY_ID: "AKIDEXAMPLE", AWS_SECRET_ACCESS_KEY: "none" });

const PATH = "/v1/clusters/prod/address-preflight";

const server = await serverForFile();

test("the preflight needs a global admin and valid settings, and stores nothing", async () => {
  const aws = await startAws();
  onTestFinished(aws.stop);
  const proposal = (node2: string) => ({
    addressDriver: "aws-secondary-ip",
    addressSettings: {
      region: REGION,
      endpoint: aws.server.endpoint,
      nodes: { node1: { interface: INTERFACES.node1 }, node2: { interface: node2 } },
      modules: { shop: { address: VIP } },
    },
  });
  const check = async (node2: string) =>
    AddressPreflight.parse((await server.admin("POST", PATH, proposal(node2))).json);
  const outcomes = async (node2: string) =>
    (await check(node2)).findings.map((finding) => finding.outcome);

  const local = await server.key("local", { prod: "admin" });
  expect((await server.asUser(local, "POST", PATH, proposal(INTERFACES.node2))).status).toBe(403);
  expect(await check("eth0")).toMatchObject({
    problems: [
      {
        text: expect.stringContaining("addressSettings.nodes.node2.interface: "),
        setting: { path: ["nodes", "node2", "interface"] },
      },
    ],
    findings: [],
  });
  await expect.poll(() => outcomes(INTERFACES.node2), { timeout: 40_000 }).toContain("green");
  expect(await outcomes(INTERFACES.node2)).not.toContain("red");
  expect(await outcomes("eni-0000000000000dead")).toEqual(["red"]);
  expect(JSON.stringify((await check(INTERFACES.node2)).permissions)).toContain(INTERFACES.node2);
  expect((await server.admin("GET", "/v1/clusters/prod")).json).toMatchObject({
    cluster: { settings: { addressDriver: "arp" } },
  });
});
