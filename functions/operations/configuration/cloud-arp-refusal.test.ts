import { expect, test } from "vitest";
import { applyValues } from "#model/module-file/module-parameters.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { shopArchive, TestAgents } from "../../testing/test-agents.ts";
import { validateDraft } from "../drafts/drafts.ts";
import { putCluster, putModule } from "./configure.ts";

const SECONDARY_IP = {
  addressDriver: "aws-secondary-ip",
  addressSettings: {
    region: "eu-west-1",
    nodes: {
      node1: { interface: "eni-0a1b2c3d4e5f60001" },
      node2: { interface: "eni-0a1b2c3d4e5f60002" },
    },
    modules: { shop: { address: "10.0.0.50" } },
  },
};

async function setUp(cloud: string) {
  const agents = new TestAgents();
  const site = await agents.addSite("prod", "vip=10.0.0.50");
  site.overrideNodeReport = () => ({ machine: { cloud, id: "vm-1" } });
  await agents.tick();
  const { cp, validateModule } = agents.deps;
  const install = async () => {
    const bytes = await applyValues(await shopArchive(":", "vip=10.0.0.50"), { moduleId: "shop" });
    if (!bytes.ok) throw new Error(bytes.error);
    const upload = { moduleId: "shop", nodes: null, seenVersion: null, dryRun: true, actor: "ann" };
    return putModule(cp, validateModule, "prod", { ...upload, bytes: bytes.value });
  };
  const failedChecks = async () =>
    (await agents.deps.preflights.check("prod", "shop"))?.findings
      .filter(({ outcome }) => outcome === "red")
      .map(({ subject }) => subject);
  return { cp, validateModule, install, failedChecks };
}

test.each(["aws", "azure", "gcp"])(
  "on %s, an ARP address is refused, and an installed one fails doctor",
  async (cloud) => {
    const { install, failedChecks } = await setUp(cloud);
    expect(await install()).toMatchObject({
      error: { remedy: expect.stringContaining(`address use ${cloud}-`) },
    });
    expect(await failedChecks()).toContain("arp in cloud on node1");
  },
);

test("the console's draft shows the refusal with its remedy", async () => {
  const { cp, validateModule } = await setUp("aws");
  const cluster = (await cp.clusters.read(EVERYWHERE, "prod"))?.value;
  const draft = { base: { template: "redis" }, values: { vip: "10.0.0.51" }, discover: false };
  const result =
    cluster && (await validateDraft({ cp, validateModule, cluster, moduleId: "cache" }, draft));
  expect(JSON.stringify(result)).toContain("address use aws-secondary-ip");
});

test("the remedy's driver ends the refusal, and cannot be changed back to arp", async () => {
  const { cp, validateModule, install, failedChecks } = await setUp("aws");
  expect((await putCluster(cp, "prod", SECONDARY_IP, "ann", validateModule)).ok).toBe(true);
  expect((await install()).ok).toBe(true);
  expect(await failedChecks()).toEqual([]);
  expect(
    await putCluster(cp, "prod", { addressDriver: "arp" }, "ann", validateModule),
  ).toMatchObject({ error: { code: "conflict" } });
});
