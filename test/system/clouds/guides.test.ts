/** Runs the cloud guides' commands: creates clusters in empty accounts, fails over, and deletes them. */
// @module-tag part
import { describe, expect, test } from "vitest";
import { HOST } from "../../../demo/cloud-emulator/testing/provider/layout.ts";
import type { SqlClient } from "../../site/sql-client.ts";
import { eventually } from "../../site/use-site.ts";
import { Guide } from "./guide.ts";
import { useCloud } from "./use-cloud.ts";

const CREATE = { azure: "Create a cluster on Azure", gcp: "Create a cluster on Google Cloud" };
const DELETE = "Delete a cluster";
/** routed-address.test.ts and existing-vms.test.ts run these sections. */
const RUN_ELSEWHERE = /^(Use a routed address|Open the ports|Protect )/;
const WAIT = "mirrorfarm --cluster shop module wait db --health Protected";
const DATA_DISKS = ["shop-node1-data", "shop-node2-data"];

describe("the guides", () => {
  const cloud = useCloud("npm");
  const { site } = cloud;
  const deploy = new Guide("deploy", cloud);
  const projects = new Guide("cloud-projects", cloud);
  const providers = new Guide("cloud-providers", cloud);
  const type = (commands: string): Promise<string> => cloud.workstation.type(commands);
  let sql: SqlClient;

  async function deployWith(settings: object): Promise<void> {
    cloud.workstation.write("deployment.json", JSON.stringify(settings));
    await deploy.follow("Upgrade");
  }

  async function survivesLossOf(node: string): Promise<void> {
    await type(WAIT);
    await sql.underLoad(() => site.powerOff(node));
    await site.boot(node);
    await type(WAIT);
    await eventually(() => type("mirrorfarm status")).toMatch(/^db +Protected .* confirmed /m);
  }

  const recreationSettings = async () =>
    JSON.parse(await deploy.follow("Find the table and the key"));

  test("deploy: one command deploys the control plane and logs in", async () => {
    expect(await deploy.follow("Deploy in ten minutes")).toMatch(/^Console.*\/welcome#/m);
    expect(await type(`curl -fsS https://${HOST}/c/shop.eu`)).toMatch(/^<!doctype html/i);
  });

  test.each([
    [
      "azure",
      "mariadb",
      "westeurope",
      "network/main/databases",
      ["mirrorfarm-cluster-shop", ...DATA_DISKS],
    ],
    ["gcp", "postgresql", "europe-west1", "default", DATA_DISKS],
  ] as const)(
    "%s: a replaced VM takes over with all commits",
    async (name, template, region, subnets, retainedResources) => {
      const values = { CLOUD: name, TEMPLATE: template, REGION: region, SUBNETS: subnets };
      const create = () => providers.follow(CREATE[name]);
      const applyProject = () => projects.follow("Apply a Terraform project", values);
      // The first method creates the cluster and the second must change nothing. Each cloud tests one order.
      const [first, second] = name === "azure" ? [create, applyProject] : [applyProject, create];
      const created = await first();
      const repeated = await second();
      expect(repeated).toContain("No changes.");
      sql = cloud.sqlClient(created + repeated);
      await sql.underLoad(() => projects.follow("Replace a VM"));
      await survivesLossOf("node1");
      await projects.follow(DELETE);
      await type("rm -r mirrorfarm-shop");
      expect(await cloud.workstation.resources(name)).toEqual(retainedResources);
    },
  );

  test("aws: commits survive the loss of the primary, and then of both instances", async () => {
    sql = cloud.sqlClient(await providers.follow("Use a load balancer"));
    expect(await projects.follow("Apply a CDK project")).toContain("db is Protected");
    await sql.underLoad(() => site.powerOff("node1"));
    await cloud.replaceVms("node2", "node1");
    await providers.follow("Recover from the loss of both instances");
    await eventually(() => sql.verify()).toBe(true);
  });

  test("aws: a new stack on a restored table takes over as the witness", async () => {
    const saved = await recreationSettings();
    const output = await deploy.follow("Restore", { TABLE: saved.existingTable.name });
    const existingTable = { name: "restored", id: /^"(.+)"$/m.exec(output)?.[1] };
    await sql.underLoad(async () => {
      await deploy.follow("Delete");
      await deployWith({ ...saved, existingTable });
    });
    expect(await recreationSettings()).toEqual({ ...saved, existingTable });
    await survivesLossOf("node2");
  });

  test("aws: deleting everything leaves the disks", async () => {
    const { existingTable, existingKey } = await recreationSettings();
    expect(await projects.follow(DELETE)).toMatch(/Still billed:.*data disk/s);
    await deploy.follow("Delete");
    await deploy.follow("Delete the table and the key", {
      TABLE: existingTable.name,
      KEY: existingKey,
    });
    const remaining = await cloud.workstation.resources("aws");
    expect(remaining).toEqual(expect.arrayContaining(DATA_DISKS));
    for (const name of ["mirrorfarm", "mirrorfarm-cluster-shop", existingTable.name, existingKey])
      expect(remaining).not.toContain(name);
    const notRun = [...providers.remaining, ...deploy.remaining];
    expect(notRun.filter((heading) => !RUN_ELSEWHERE.test(heading))).toEqual([]);
  });
});

describe("a control plane in two Regions", () => {
  const cloud = useCloud("npm");

  test("one command bootstraps and deploys both, and the second can be removed alone", async () => {
    const { workstation } = cloud;
    const stacks = async (): Promise<string[]> =>
      (await workstation.resources("aws")).filter((name) => /mirrorfarm|CDKToolkit/.test(name));
    const toolkits = ["CDKToolkit", "eu-west-2/CDKToolkit"];
    const replicated = { replicas: ["eu-west-2"], witness: "eu-west-3" };
    workstation.write("deployment.json", JSON.stringify({ region: "eu-west-1", replicated }));
    expect(await workstation.type("mirrorfarm deploy; mirrorfarm cluster ls")).toContain(
      "Logged in",
    );
    expect(await stacks()).toEqual([
      ...toolkits,
      "eu-west-2/mirrorfarm-second-region",
      "mirrorfarm",
    ]);
    await workstation.type("mirrorfarm deploy destroy -- mirrorfarm-second-region");
    expect(await stacks()).toEqual([...toolkits, "mirrorfarm"]);
    await workstation.type("mirrorfarm deploy diff; mirrorfarm deploy destroy");
    expect(await stacks()).toEqual(toolkits);
  });
});
