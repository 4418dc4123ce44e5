/** Reads a Terraform plan or state in its JSON form, and checks what it does to VMs and data. Pure. */
import * as z from "zod/mini";
import { areEqual } from "#model/shared/equal.ts";
import { type Changes, type Deletion, shrinksDisk, unsafePlan } from "./provider.ts";

const Values = z.record(z.string(), z.unknown());
const Resource = z.object({
  address: z.string(),
  mode: z.string(),
  type: z.string(),
  name: z.string(),
  index: z.optional(z.union([z.string(), z.number()])),
});
type Resource = z.infer<typeof Resource>;

const ResourceChange = z.extend(Resource, {
  change: z.object({
    actions: z.array(z.string()),
    before: z.nullable(Values),
    after: z.nullable(Values),
    after_unknown: z.optional(z.union([Values, z.boolean()])),
  }),
});
export type ResourceChange = z.infer<typeof ResourceChange>;
const Plan = z.object({ resource_changes: z.optional(z.array(ResourceChange)) });

const StoredResource = z.extend(Resource, {
  values: Values,
  depends_on: z.optional(z.array(z.string())),
});
export type StoredResource = z.infer<typeof StoredResource>;
const Module = z.object({
  resources: z.optional(z.array(StoredResource)),
  child_modules: z.optional(z.array(z.unknown())),
});
const State = z.object({ values: z.optional(z.object({ root_module: z.unknown() })) });

export const changesIn = (plan: unknown): ResourceChange[] =>
  (Plan.parse(plan).resource_changes ?? []).filter(({ mode }) => mode === "managed");

function resourcesOf(module: unknown): StoredResource[] {
  const { resources = [], child_modules = [] } = Module.parse(module);
  return [...resources, ...child_modules.flatMap(resourcesOf)];
}

export const resourcesIn = (state: unknown): StoredResource[] =>
  resourcesOf(State.parse(state).values?.root_module ?? {}).filter(
    ({ mode }) => mode === "managed",
  );

const is = ({ type, name }: Resource, ...names: string[]): boolean =>
  names.includes(`${type}.${name}`);

export const isVm = (resource: Resource): boolean =>
  is(resource, "azurerm_linux_virtual_machine.node", "google_compute_instance.node");
export const isBootDisk = (resource: Resource): boolean => is(resource, "google_compute_disk.boot");
/** Includes disks that the user has added. */
export const isDataDisk = (resource: Resource): boolean =>
  ["azurerm_managed_disk", "google_compute_disk"].includes(resource.type) && !isBootDisk(resource);
export const isBucket = ({ type }: Resource): boolean =>
  ["azurerm_storage_account", "azurerm_storage_container", "google_storage_bucket"].includes(type);

/** A node is out of service without one of these. */
const NODE_PARTS =
  /^(azurerm_(network_interface\w*\.node|virtual_machine_data_disk_attachment\.data)|google_compute_(disk\.boot|address\.node|instance_group\w*\.node))$/;
/** The attributes of a VM that change while it runs. */
const ONLINE =
  /^(tags|\w*labels|metadata\w*|\w+_fingerprint|identity|boot_diagnostics|allow_stopping_for_update|deletion_protection)$/;
/** Azure stops a VM to grow its disk from below this size to this size or more. */
const AZURE_ONLINE_GB = 4096;

export const nodeOf = ({ index }: Resource): string => String(index);
export const vmSizeOf = (values: ResourceChange["change"]["before"]): string =>
  String(values?.["size"] ?? values?.["machine_type"]);
const diskGbOf = (values: ResourceChange["change"]["before"]): number =>
  Number(values?.["disk_size_gb"] ?? values?.["size"]);

const deletes = ({ change }: ResourceChange): boolean => change.actions.includes("delete");
const only = (action: string) => (entry: ResourceChange) => entry.change.actions.join() === action;

function changedAttributes({ change }: ResourceChange): string[] {
  const { before, after, after_unknown: unknown } = change;
  return Object.keys({ ...before, ...after }).filter(
    (name) => Object(unknown)[name] !== true && !areEqual(before?.[name], after?.[name]),
  );
}

function requireDataKept(entry: ResourceChange, removed: readonly string[]): void {
  const { address, type, change } = entry;
  const isRemoved = only("delete")(entry) && removed.includes(nodeOf(entry));
  if (isBucket(entry) && deletes(entry)) throw unsafePlan(`would delete the backups in ${address}`);
  if (!isDataDisk(entry) || change.before === null || isRemoved) return;
  const [fromGb, toGb] = [diskGbOf(change.before), diskGbOf(change.after)];
  if (toGb < fromGb) throw shrinksDisk(address, fromGb);
  if (deletes(entry)) throw unsafePlan(`would delete the data disk ${address}`);
  if (type !== "azurerm_managed_disk" || !only("update")(entry)) return;
  if (fromGb < AZURE_ONLINE_GB && toGb >= AZURE_ONLINE_GB) {
    throw unsafePlan(
      `would stop all VMs, because Azure cannot grow a disk to ${AZURE_ONLINE_GB} GB while it is in use`,
      `use at most ${AZURE_ONLINE_GB - 1} GB`,
    );
  }
  const other = changedAttributes(entry).find((name) => !["disk_size_gb", "tags"].includes(name));
  if (other !== undefined) throw unsafePlan(`would stop a VM to change ${other} of ${address}`);
}

/** Throws if the plan loses data, other than the disks of the nodes that it removes. */
export function summarize(changes: readonly ResourceChange[]): Changes {
  const vms = changes.filter(isVm);
  const remaining = vms.filter(({ change }) => change.after !== null);
  // After a failed removal, a node may have only its disk left.
  const remove = [...new Set(changes.filter(only("delete")).map(nodeOf))].filter(
    (node) => /^node\d+$/.test(node) && !remaining.some((vm) => nodeOf(vm) === node),
  );
  for (const entry of changes) requireDataKept(entry, remove);
  const replace = remaining.filter(deletes).map(nodeOf);
  const create = vms.filter(only("create")).map(nodeOf);
  const interrupts = (entry: ResourceChange): boolean =>
    isVm(entry)
      ? only("update")(entry) && changedAttributes(entry).some((name) => !ONLINE.test(name))
      : NODE_PARTS.test(`${entry.type}.${entry.name}`) && deletes(entry);
  const restart = [...new Set(changes.filter(interrupts).map(nodeOf))].filter(
    (node) => ![...remove, ...replace, ...create].includes(node),
  );
  const disks = changes.filter((entry) => isDataDisk(entry) && entry.name === "data");
  const sizes = disks.flatMap(({ change }) => (change.after ? diskGbOf(change.after) : []));
  return {
    create,
    remove,
    restart,
    replace,
    deletedDisks: changes.filter((entry) => isDataDisk(entry) && deletes(entry)).map(nameOf),
    vmSizes: remaining.map(({ change }) => vmSizeOf(change.after)),
    diskGb: sizes.length === 0 ? null : Math.min(...sizes),
  };
}

const nameOf = ({ change, address }: ResourceChange): string =>
  String(change.before?.["name"] ?? address);

/** Throws if the plan stops or deletes the VM of a node that is not `allowed`. */
export function requireOnly(changes: readonly ResourceChange[], allowed: readonly string[]): void {
  const { restart, replace, remove } = summarize(changes);
  const others = [...restart, ...replace, ...remove].filter((node) => !allowed.includes(node));
  if (others.length === 0) return;
  throw unsafePlan(
    `would interrupt ${others.sort().join(" and ")} in a way that cannot be applied to one node at a time`,
  );
}

export const createdAddresses = (changes: readonly ResourceChange[]): string[] =>
  changes.filter(only("create")).map(({ address }) => address);

/** Throws if the plan deletes a data disk whose address is not `allowed`. */
export function requireOnlyDeleted(
  changes: readonly ResourceChange[],
  allowed: readonly string[],
): void {
  const lost = changes.find(
    (entry) => isDataDisk(entry) && deletes(entry) && !allowed.includes(entry.address),
  );
  if (lost !== undefined) throw unsafePlan(`would delete the data disk ${lost.address}`);
}

export const isKept = (resource: Resource, { data, backups }: Deletion): boolean =>
  (isDataDisk(resource) && !data) || (isBucket(resource) && !backups);

/** Leaves out what the kept resources depend on, such as their resource group. */
export function destroyTargets(state: readonly StoredResource[], deletion: Deletion): string[] {
  const withoutIndex = (address: string): string => address.replace(/\[[^\]]*\]$/, "");
  const kept = new Set<string>();
  const keep = ({ address, depends_on = [] }: StoredResource): void => {
    if (kept.has(address)) return;
    kept.add(address);
    state.filter((other) => depends_on.includes(withoutIndex(other.address))).forEach(keep);
  };
  state.filter((resource) => isKept(resource, deletion)).forEach(keep);
  return state.map(({ address }) => address).filter((address) => !kept.has(address));
}

/** Throws if a data disk of the stored state has been deleted, and another has taken its name. */
export function requireSameDisks(
  state: readonly StoredResource[],
  changes: readonly ResourceChange[],
): void {
  for (const { address, change } of changes.filter(isDataDisk)) {
    const storedId = state.find((one) => one.address === address)?.values["disk_id"];
    const presentId = change.before?.["disk_id"];
    if (storedId && presentId && storedId !== presentId)
      throw unsafePlan(
        `would delete ${address}, which is a newer disk with the same name`,
        "use the project of the cluster that has created it",
      );
  }
}

export function requireKept(changes: readonly ResourceChange[], deletion: Deletion): void {
  const lost = changes.find((entry) => deletes(entry) && isKept(entry, deletion));
  if (lost !== undefined) throw unsafePlan(`would delete ${lost.address}`);
}
