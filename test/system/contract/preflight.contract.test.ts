/** Tests each cloud's preflight checks other than permissions. */
// Preloaded, because the import takes seconds on a busy machine and would count towards a check.
import "@aws-sdk/client-ec2";
import "google-auth-library";
import "@azure/arm-network";
import "@azure/identity";
import { afterEach, describe, expect, test } from "vitest";
import {
  INTERFACES as AWS_INTERFACES,
  VMS as AWS_MACHINES,
  AWS_STATE,
  VIP as AWS_VIP,
  MOVING_INTERFACE,
  REGION,
} from "../../../demo/cloud-emulator/aws/two-vms.ts";
import { startTokenService as startAzureTokens } from "../../../demo/cloud-emulator/azure/token-service.ts";
import { INTERFACES, POOLS } from "../../../demo/cloud-emulator/azure/two-vms.ts";
import { PROJECT } from "../../../demo/cloud-emulator/gcp/links.ts";
import { startTokenService } from "../../../demo/cloud-emulator/gcp/token-service.ts";
import { GCP_STATE, PATHS, VIP, VMS, ZONES } from "../../../demo/cloud-emulator/gcp/two-vms.ts";
import { startAws } from "../../../demo/cloud-emulator/testing/start-aws.ts";
import { startGcp } from "../../../demo/cloud-emulator/testing/start-gcp.ts";
import { NODES, preflightFindings, startAzure } from "./preflight-findings.ts";

/** The SDKs read their credentials from the environment. */
Object.assign(process.env, (await startTokenService()).environment);
Object.assign(process.env, (await startAzureTokens()).environment);
Object.assign(process.env, { AWS_ACCESS_KEY_ID: "AKIDEXAMPLE", AWS_SECRET_ACCESS_KEY: "none" });

let stop = async (): Promise<void> => undefined;
afterEach(() => stop());

const findingOf = async (subject: string, ...args: Parameters<typeof preflightFindings>) =>
  (await preflightFindings(...args)).find((finding) => finding.subject.startsWith(subject));
const CAPACITY = "address capacity on node2";
const perNode = <T>(valueFor: (node: (typeof NODES)[number]) => T) =>
  Object.fromEntries(NODES.map((node) => [node, valueFor(node)]));

describe("AWS", () => {
  const withNode2 = (secondary: readonly string[], index = 0) => {
    const { interfaces } = AWS_STATE.ec2;
    const original = interfaces[AWS_INTERFACES.node2];
    if (original?.attachment == null) throw new Error("no such interface");
    const extra = {
      ...original,
      secondary: [],
      attachment: { ...original.attachment, deviceIndex: index },
    };
    const changed = {
      [AWS_INTERFACES.node2]: { ...original, secondary },
      "eni-0a1b2c3d4e5f60077": extra,
    };
    const state = { ...interfaces, ...changed };
    return { ...AWS_STATE, ec2: { ...AWS_STATE.ec2, interfaces: state } };
  };

  test("an interface at its instance type's address limit fails the check", async () => {
    const nodes = perNode((node) => ({ interface: AWS_INTERFACES[node] }));
    const settings = { region: REGION, nodes, modules: { shop: { address: AWS_VIP } } };
    const aws = await startAws();
    stop = aws.stop;
    const available = await findingOf(CAPACITY, "aws-secondary-ip", settings, aws.server);
    expect(available).toMatchObject({ outcome: "green", text: expect.stringMatching(/^1 of 4 /) });
    await aws.stop();
    const full = await startAws({ state: withNode2(["10.0.1.60", "10.0.1.61", "10.0.1.62"]) });
    stop = full.stop;
    const exhausted = await findingOf(CAPACITY, "aws-secondary-ip", settings, full.server);
    expect(exhausted).toMatchObject({ outcome: "red", text: expect.stringMatching(/^all 4 /) });
  });

  test("an instance whose device index is in use fails the check", async () => {
    const nodes = perNode((node) => ({ instance: AWS_MACHINES[node] }));
    const modules = { shop: { interface: MOVING_INTERFACE.id } };
    const settings = { region: REGION, nodes, modules };
    const aws = await startAws();
    stop = aws.stop;
    const available = await findingOf(CAPACITY, "aws-eni", settings, aws.server);
    expect(available).toMatchObject({ outcome: "green", text: expect.stringMatching(/^1 of 3 /) });
    await aws.stop();
    const taken = await startAws({ state: withNode2([], 1) });
    stop = taken.stop;
    const exhausted = await findingOf(CAPACITY, "aws-eni", settings, taken.server);
    expect(exhausted).toMatchObject({
      outcome: "red",
      text: expect.stringMatching(/device index 1/),
    });
  });
});

test("Google Cloud: an interface with 150 alias ranges fails the check", async () => {
  const nodes = perNode((node) => ({ zone: ZONES[node], instance: VMS[node] }));
  const settings = { project: PROJECT, nodes, modules: { shop: { address: VIP } } };
  const aliasesOf = (count: number) => {
    const { instances } = GCP_STATE;
    const original = instances[PATHS.node2];
    if (original === undefined) throw new Error("no such machine");
    const aliases = Array.from({ length: count }, (_, n) => ({
      ipCidrRange: `10.0.1.${n + 60}/32`,
    }));
    return { ...GCP_STATE, instances: { ...instances, [PATHS.node2]: { ...original, aliases } } };
  };
  const gcp = await startGcp({ state: aliasesOf(149) });
  stop = gcp.stop;
  const available = await findingOf(CAPACITY, "gcp-alias-ip", settings, gcp.server);
  expect(available).toMatchObject({ outcome: "green" });
  gcp.cloud.change(() => aliasesOf(150));
  const exhausted = await findingOf(CAPACITY, "gcp-alias-ip", settings, gcp.server);
  expect(exhausted).toMatchObject({ outcome: "red" });
});

describe("Azure", () => {
  const nodes = perNode((node) => ({ interface: INTERFACES[node] }));
  const settings = { nodes, modules: { shop: { pool: POOLS.byProbe } } };
  const SUBJECT = "load balancer health of node2";

  test("the check passes if the balancer reaches the secondary's probe and finds it down", async () => {
    const azure = await startAzure(null, "node1");
    stop = azure.stop;
    const found = await findingOf(SUBJECT, "azure-load-balancer", settings, azure.server);
    expect(found).toMatchObject({ outcome: "green", text: expect.stringMatching(/reachable/) });
    expect(azure.server.violations).toEqual([]);
  });

  test("the check fails if the balancer sends traffic to the secondary", async () => {
    const azure = await startAzure(null, "node2");
    stop = azure.stop;
    // The probe runs every five seconds and must succeed twice.
    azure.time.advance(20_000);
    const found = await findingOf(SUBJECT, "azure-load-balancer", settings, azure.server);
    expect(found).toMatchObject({
      outcome: "red",
      text: expect.stringMatching(/receives traffic/),
    });
  });

  test("the result is unknown if the health query is denied", async () => {
    const azure = await startAzure(null);
    stop = azure.stop;
    azure.server.faults.plan({ kind: "forbidden", operation: "loadBalancingRules_health" });
    const findings = await preflightFindings("azure-load-balancer", settings, azure.server);
    expect(findings.map(({ outcome }) => outcome)).toEqual(["green", "unknown"]);
  });
});
