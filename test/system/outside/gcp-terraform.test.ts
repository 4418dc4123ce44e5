/** OpenTofu plans the module and its examples. The real provider validates; API results are mocked. */
import { symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import type { Project } from "../../../command/cloud/operate/project.ts";
import {
  type Overrides,
  setOverrides,
} from "../../../command/cloud/operate/terraform-overrides.ts";
import { identityOf } from "../../../demo/cloud-emulator/testing/gcp/gateway.ts";
import { checkAddressSettings } from "../../../functions/addresses/drivers/cloud-drivers.ts";
import { gcpLoadBalancerRole } from "../../../functions/addresses/drivers/gcp/load-balancer/settings.ts";
import { openTofu } from "./opentofu.ts";
import { LACKING } from "./tools.ts";

const IDENTITY = identityOf("shop-control-plane");
const CONTROL_PLANE = {
  url: "https://control.example",
  caFingerprint: "0".repeat(64),
  agent: { url: "https://control.example/agent.tar.gz", sha256: "1".repeat(64) },
  addressRoles: ["r".repeat(64)],
};
const ACCOUNTS = { project: "shop-project", aws_account: "123456789012" };
const REQUIRED = {
  ...ACCOUNTS,
  region: "europe-west1",
  zones: ["europe-west1-b", "europe-west1-c"],
  network: "default",
  subnetwork: "default",
  cluster: "shop",
  module: { name: "db", ports: [5432] },
  clients: ["10.0.0.0/8"],
  control_plane: CONTROL_PLANE,
};
const MOCKS = `mock_provider "google" {
  mock_resource "google_service_account" {
    defaults = { email = "${IDENTITY.serviceAccount}", name = "projects/shop-project/serviceAccounts/${IDENTITY.serviceAccount}" }
  }
  mock_resource "google_iam_workload_identity_pool_provider" {
    defaults = { name = "${IDENTITY.provider}" }
  }
  mock_resource "google_compute_address" {
    defaults = { address = "10.0.1.2" }
  }
}
`;
const PLAN = 'run "plan" { command = plan }\n';

interface Plan {
  readonly resource_changes: readonly {
    readonly address: string;
    readonly change: { readonly after: Readonly<Record<string, unknown>> };
  }[];
  readonly output_changes: { readonly address_settings: { readonly after: string } };
}

async function open(module: string, variables: object, runs = PLAN) {
  const tofu = await openTofu(module);
  onTestFinished(tofu.remove);
  writeFileSync(join(tofu.directory, "control-plane.json"), JSON.stringify(CONTROL_PLANE));
  writeFileSync(join(tofu.directory, "terraform.tfvars.json"), JSON.stringify(variables));
  writeFileSync(join(tofu.directory, "main.tftest.hcl"), MOCKS + runs);
  return tofu;
}

async function plan(module: string, variables: object, overrides?: Overrides) {
  const tofu = await open(module, variables);
  if (overrides !== undefined) {
    // A project has its module in modules/gcp.
    const directory = dirname(tofu.directory);
    symlinkSync(directory, join(directory, "modules"));
    setOverrides({ directory, choices: { cloud: "gcp" } } as Project, overrides);
  }
  await tofu.run("validate");
  const lines = (await tofu.run("test", "-json", "-verbose")).trim().split("\n");
  const planned: Plan = lines.map((line) => JSON.parse(line).test_plan).find(Boolean);
  return {
    settings: JSON.parse(planned.output_changes.address_settings.after),
    resource: (name: string) =>
      planned.resource_changes.find(({ address }) => address.endsWith(name))?.change.after,
  };
}

describe.skipIf(LACKING !== "")(`Terraform for Google Cloud${LACKING}`, () => {
  test("the mirror example has egress, a failover backend and its own identity", async () => {
    const { settings, resource } = await plan("gcp/examples/mirror", ACCOUNTS);
    expect(checkAddressSettings("gcp-load-balancer", settings, ["node1", "node2"])).toEqual([]);
    expect(settings.identity).toEqual(IDENTITY);
    expect(resource("firewall.peers")?.["allow"]).toContainEqual({
      protocol: "tcp",
      ports: ["7401", "7410-7473", "6379"],
    });
    expect(resource("router_nat.egress[0]")).toMatchObject({ subnetwork: [{ name: "shop" }] });
    expect(resource('backend_service.service["main"]')).toMatchObject({
      failover_policy: [{ drop_traffic_if_unhealthy: true }],
      backend: expect.arrayContaining(
        [true, false].map((failover) => expect.objectContaining({ failover })),
      ),
    });
    expect(resource("pool_provider.aws[0]")).toMatchObject({
      attribute_mapping: { "google.subject": "assertion.arn.extract('assumed-role/{role}/')" },
    });
    expect(resource('group_membership.node["node2"]')).toMatchObject({
      instance_group: "shop-node2",
    });
    expect(resource("identity_pool.aws[0]")?.["workload_identity_pool_id"]).toMatch(
      /^shop-aws-\w{8}$/,
    );
  });

  test(
    "the farm example uses all nodes and admits the external health checkers",
    EXTRA,
    async () => {
      const { settings, resource } = await plan("gcp/examples/farm", ACCOUNTS);
      const nodes = ["node1", "node2", "node3"];
      expect(checkAddressSettings("gcp-load-balancer", settings, nodes)).toEqual([]);
      expect(resource('backend_service.service["main"]')).toMatchObject({
        load_balancing_scheme: "EXTERNAL",
        failover_policy: [],
        backend: expect.not.arrayContaining([expect.objectContaining({ failover: true })]),
      });
      expect(resource("firewall.probe")).toMatchObject({
        source_ranges: ["209.85.152.0/22", "209.85.204.0/22", "35.191.0.0/16"],
      });
    },
  );

  test(
    "the module accepts no permissions, a long cluster name, six ports, backups, a farm and public clients",
    EXTRA,
    async () => {
      const { resource } = await plan("gcp", {
        ...REQUIRED,
        address_permissions: [],
        backup: true,
        cluster: "c".repeat(42),
        module: { name: "My_app", ports: [1, 2, 3, 4, 5, 6] },
        other_modules: [{ name: "web", mode: "farm", ports: [8080] }],
        public_clients: ["203.0.113.7/32"],
      });
      expect(resource("custom_role.addresses[0]")).toMatchObject({
        permissions: gcpLoadBalancerRole().includedPermissions,
      });
      expect(resource('member.backup["node2-objectAdmin"]')?.["bucket"]).toMatch(
        /^mirrorfarm-[\w-]{1,52}$/,
      );
      expect(resource('forwarding_rule.service["main"]')).toMatchObject({ all_ports: true });
      for (const [key, scheme, policies] of [
        ["main", "INTERNAL", 1],
        ["public-My_app", "EXTERNAL", 1],
        ["module-web", "INTERNAL", 0],
        ["public-web", "EXTERNAL", 0],
      ] as const) {
        const service = resource(`backend_service.service["${key}"]`);
        expect(service?.["load_balancing_scheme"]).toBe(scheme);
        expect(service?.["failover_policy"]).toHaveLength(policies);
      }
      expect(resource('health_check.ready["public-web"]')).toMatchObject({
        http_health_check: [{ request_path: "/var/modules/web/ready.txt" }],
      });
    },
  );

  test("detaching a farm's node keeps the failover backend of the mirror", EXTRA, async () => {
    const zones = { node1: "europe-west1-b", node2: "europe-west1-c", node3: "europe-west1-b" };
    const { resource } = await plan(
      "gcp",
      { ...REQUIRED, other_modules: [{ name: "web", mode: "farm", ports: [80] }] },
      { detached: { zones, removed: ["node3"] } },
    );
    const flags = (key: string): boolean[] =>
      Object.values<{ failover: boolean }>(
        Object(resource(`backend_service.service["${key}"]`)?.["backend"]),
      )
        .map(({ failover }) => failover)
        .sort();
    expect(flags("main")).toEqual([false, true]);
    // The mock gives all groups one link, so equal backends merge.
    expect(flags("module-web")).toEqual([false]);
  });

  test("a VM can be replaced, but its data disk cannot", async () => {
    const replace = (type: string, name: string): string => `run "replace_${name}" {
      command = plan
      plan_options { replace = [google_compute_${type}.${name}["node1"]] }
    }\n`;
    const runs = `run "create" {}\n${replace("instance", "node")}${replace("disk", "data")}`;
    const tofu = await open("gcp", REQUIRED, runs);
    const output = await tofu.run("test").catch(String);
    expect(output).toContain('run "replace_node"... pass');
    expect(output).toContain('run "replace_data"... fail');
    expect(output).toContain("prevent_destroy");
  });
});
