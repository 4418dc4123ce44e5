/** The checks that keep an update or a deletion from losing data or stopping two nodes. */
import { describe, expect, test } from "vitest";
import * as aws from "./aws-plan.ts";
import * as terraform from "./terraform-plan.ts";

type Values = Record<string, unknown> | null;

function change(address: string, actions: string, before: Values, after: Values = before) {
  const [, type = "", name = "", index] = /^(\w+)\.(\w+)(?:\[(\w+)\])?$/.exec(address) ?? [];
  const details = { actions: actions.split(","), before, after };
  return { address, mode: "managed", type, name, index, change: details };
}

describe("a Terraform plan", () => {
  const resize = (node: string) =>
    change(`azurerm_linux_virtual_machine.node[${node}]`, "update", { size: "a" }, { size: "b" });
  const disk = (actions: string, from: number, to: number | null, more = {}) =>
    change(
      "azurerm_managed_disk.data[node1]",
      actions,
      { name: "d", disk_size_gb: from },
      to === null ? null : { name: "d", disk_size_gb: to, ...more },
    );

  test("that deletes a newer disk with the name of a stored one is refused", () => {
    const deletion = change("google_compute_disk.data[node1]", "delete", { disk_id: "2" }, null);
    const check = (id: string) => () =>
      terraform.requireSameDisks([{ ...deletion, values: { disk_id: id } }], [deletion]);
    expect(check("1")).toThrow("a newer disk with the same name");
    expect(check("2")).not.toThrow();
  });

  test("that grows a disk and changes a startup script interrupts no node", () => {
    const script = change(
      "google_compute_instance.node[node1]",
      "update",
      { metadata: { a: 1 } },
      { metadata: { a: 2 } },
    );
    const changes = [disk("update", 32, 64), script];
    expect(terraform.summarize(changes)).toMatchObject({ restart: [], replace: [], diskGb: 64 });
  });

  test.each([
    [disk("update", 64, 32), "would shrink"],
    [disk("delete,create", 32, 32), "would delete the data disk"],
    [disk("create,delete", 32, 64), "would delete the data disk"],
    [disk("delete", 32, null), "would delete the data disk"],
    [disk("update", 32, 4096), "would stop all VMs"],
    [disk("update", 32, 32, { storage_account_type: "x" }), "would stop a VM"],
    [change("google_compute_disk.mine", "delete", { size: 1 }, null), "would delete the data disk"],
    [change("google_storage_bucket.backup[0]", "delete", {}, null), "would delete the backups"],
  ])("is refused if it loses data or stops VMs for a disk (%#)", (entry, error) => {
    expect(() => terraform.summarize([resize("node1"), entry])).toThrow(error);
  });

  test("that undoes a new node may delete only the data disk that the failed plan created", () => {
    const undo = (failed: string) => () =>
      terraform.requireOnlyDeleted(
        [disk("delete", 32, null)],
        terraform.createdAddresses([disk(failed, 32, 32)]),
      );
    expect(undo("create")).not.toThrow();
    expect(undo("no-op")).toThrow("would delete the data disk");
  });

  test("that removes a node names its data disk", () => {
    const vm = change("azurerm_linux_virtual_machine.node[node1]", "delete", {}, null);
    expect(terraform.summarize([vm, disk("delete", 32, null)])).toMatchObject({
      remove: ["node1"],
      deletedDisks: ["d"],
    });
  });

  test.each([
    resize("node1"),
    change("google_compute_instance.node[node1]", "delete,create", {}),
    change("google_compute_instance.node[node1]", "delete", {}, null),
    change("google_compute_disk.boot[node1]", "delete,create", {}),
    change("azurerm_network_interface.node[node1]", "delete,create", {}),
    change("azurerm_virtual_machine_data_disk_attachment.data[node1]", "delete,create", {}),
  ])("for node2 is refused if it also has $change.actions of $address", (other) => {
    terraform.requireOnly([resize("node2")], ["node2"]);
    expect(() => terraform.requireOnly([resize("node2"), other], ["node2"])).toThrow("node1");
  });

  test("of a deletion spares the disks, the backups and what they depend on", () => {
    const state = Object.entries({
      "azurerm_resource_group.main": [],
      "azurerm_managed_disk.data[node1]": ["azurerm_resource_group.main"],
      "azurerm_storage_account.backup[0]": ["azurerm_resource_group.main"],
      "azurerm_lb.service": ["azurerm_resource_group.main"],
    }).map(([address, depends_on]) => ({ ...change(address, "", {}), values: {}, depends_on }));
    const targets = (data: boolean, backups: boolean): string[] =>
      terraform.destroyTargets(state, { data, backups });
    expect(targets(false, false)).toEqual(["azurerm_lb.service"]);
    expect(targets(true, false)).toEqual([state[1]?.address, "azurerm_lb.service"]);
    expect(targets(true, true)).toHaveLength(state.length);
    const keepData = { data: false, backups: true };
    expect(() => terraform.requireKept([disk("delete", 32, null)], keepData)).toThrow("delete");
  });
});

describe("a CloudFormation change set", () => {
  const id = (node: number, part: string): string => `Clusternode${node}${part}0123ABCD`;
  const DEFAULTS = { nodes: 2, type: "t3.small", dataGb: 32, rootGb: 32, cpu: "amd64", policy: {} };
  function template(values: Partial<typeof DEFAULTS> = {}): aws.Template {
    const { nodes, type, dataGb, rootGb, cpu, policy } = { ...DEFAULTS, ...values };
    const LaunchTemplateData = {
      InstanceType: type,
      ImageId: { Ref: `ubuntu${cpu}` },
      BlockDeviceMappings: [{ Ebs: { VolumeSize: rootGb } }],
    };
    const resources = Array.from({ length: nodes }, (_, at) => ({
      [id(at + 1, "Group")]: { Type: aws.GROUP, UpdatePolicy: policy },
      [id(at + 1, "Template")]: {
        Type: "AWS::EC2::LaunchTemplate",
        Properties: { LaunchTemplateData },
      },
      ...(dataGb > 0 && {
        [id(at + 1, "Data")]: { Type: aws.VOLUME, Properties: { Size: dataGb } },
      }),
    }));
    return { Resources: Object.assign({}, ...resources) };
  }
  const running = (...types: string[]) => new Map(types.map((type, at) => [`node${at + 1}`, type]));
  const SMALL = running("t3.small", "t3.small");

  test("restarts only the instances that still have the old type", () => {
    const wanted = template({ type: "t3.large" });
    const changes = aws.summarize([], wanted, wanted, running("t3.small", "t3.large"));
    expect(changes).toMatchObject({ restart: ["node1"], replace: [], create: [] });
  });

  test("replaces instances for a larger root disk only if they have no data disk", () => {
    const replaced = (dataGb: number) =>
      aws.summarize([], template({ dataGb }), template({ dataGb, rootGb: 64 }), SMALL).replace;
    expect([replaced(32), replaced(0)]).toEqual([[], ["node1", "node2"]]);
  });

  test("may remove the group of a node that the template no longer has", () => {
    const removal = { action: "Remove", id: id(3, "Group"), type: aws.GROUP, replacement: "" };
    const changes = aws.summarize([removal], template({ nodes: 3 }), template(), SMALL);
    expect(changes.remove).toEqual(["node3"]);
  });

  test.each([
    ["Modify", "Data", aws.VOLUME, "True"],
    ["Modify", "Data", aws.VOLUME, "Conditional"],
    ["Remove", "Data", aws.VOLUME, ""],
    ["Remove", "Group", aws.GROUP, ""],
    ["Modify", "Interface", "AWS::EC2::NetworkInterface", "True"],
    ["Remove", "Backups", aws.BUCKET, ""],
  ])("is refused for %s of %s", (action, part, type, replacement) => {
    const changes = [{ action, id: id(1, part), type, replacement }];
    expect(() => aws.summarize(changes, template(), template(), SMALL)).toThrow(id(1, part));
  });

  test.each([
    [{ dataGb: 31 }, "would shrink"],
    [{ cpu: "arm64" }, "from amd64 to arm64"],
    [{ policy: { AutoScalingRollingUpdate: {} } }, "all instances at once"],
  ])("is refused for %o", (values, error) => {
    expect(() => aws.summarize([], template(), template(values), SMALL)).toThrow(error);
  });
});
