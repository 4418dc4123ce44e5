/** The form that requests a protection plan. Pure. */
import type { LOSSES, PlanRequest } from "#model/contract/protect/protect.ts";
import { parseIpv4 } from "#model/module/address.ts";
import type { SyncMode } from "#model/replication/sync-modes.ts";
import { commandText } from "./command-text.ts";

export interface ProtectForm {
  /** What moves: another server, a node's own system, or services. Each ignores the others' fields. */
  readonly scope: "server" | "machine" | "services";
  /** The other server's address. */
  readonly from: string;
  readonly accept: readonly (typeof LOSSES)[number][];
  /** The node that has or receives the data. It has no default, because the other node's files are replaced. */
  readonly node: string | null;
  readonly standby: string | null;
  readonly units: readonly string[];
  readonly vip: string;
  readonly vip6: string;
  /** The units that stay out of a machine, one per line. */
  readonly keep: string;
  readonly name: string;
  readonly sync: SyncMode;
  /** One path per line. */
  readonly add: string;
  readonly exclude: string;
  /** Of a machine's disk, in GiB. */
  readonly size: string;
  readonly data: string;
}

export const EMPTY_FORM: ProtectForm = {
  scope: "server",
  from: "",
  accept: [],
  node: null,
  standby: null,
  units: [],
  vip: "",
  vip6: "",
  keep: "",
  name: "",
  sync: "disk",
  add: "",
  exclude: "",
  size: "",
  data: "",
};

export function withNode(form: ProtectForm, node: string, nodes: readonly string[]): ProtectForm {
  const [other = null, ...more] = nodes.filter((id) => id !== node);
  return { ...form, node, standby: more.length === 0 ? other : null, units: [] };
}

const linesOf = (text: string): string[] => text.split("\n").filter((line) => line.trim() !== "");

const GIB = 2 ** 30;

export const sizeError = ({ size }: ProtectForm): string | null =>
  /^([1-9]\d{0,5})?$/.test(size.trim()) ? null : "Enter a whole number, such as 40.";

/** Why the form cannot be sent; null if it can. */
export function obstacleOf(form: ProtectForm): string | null {
  if (form.scope === "services")
    return form.units.length === 0 ? "Select a node and a service." : null;
  if (form.scope === "server" && parseIpv4(form.from.trim()) === null)
    return "Enter the server's IPv4 address.";
  if (form.node === null) return "Select a node.";
  return sizeError(form) === null ? null : "Correct the disk size.";
}

const machineOf = ({
  scope,
  from,
  accept,
  size,
  data,
  vip6,
  keep,
}: ProtectForm): PlanRequest["machine"] => ({
  from: scope === "server" ? from.trim() : undefined,
  accept: accept.length > 0 ? [...accept] : undefined,
  sizeBytes: Number(size) * GIB || undefined,
  data: data.trim() || undefined,
  vip6: (scope !== "server" && vip6.trim()) || undefined,
  keep: keep.trim() === "" ? undefined : keep.trim().split(/\s+/),
});

export function planRequestOf(form: ProtectForm): PlanRequest {
  const { node, standby } = form;
  return {
    vip: (form.scope !== "server" && form.vip.trim()) || undefined,
    name: form.name.trim() || undefined,
    dataFrom: node ?? undefined,
    nodes: node === null || standby === null ? undefined : [node, standby],
    exclude: linesOf(form.exclude),
    ...(form.scope !== "services"
      ? { units: [], machine: machineOf(form) }
      : { units: [...form.units], sync: form.sync, add: linesOf(form.add) }),
  };
}

/** With `isCloudAddress`, the CLI also creates the cloud resources of an address that replaces the virtual IP. */
export function commandLineOf(
  clusterId: string,
  form: ProtectForm,
  isCloudAddress = false,
): string {
  const { units, machine, vip, name, dataFrom, nodes, sync, add, exclude } = planRequestOf(form);
  return commandText(["--cluster", clusterId, "protect", ...(machine ? ["--machine"] : units)], {
    from: machine?.from,
    ...(isCloudAddress ? { "cloud-address": true } : { vip, vip6: machine?.vip6 }),
    name,
    node: dataFrom,
    nodes: nodes?.join(),
    size: sizeOption(form),
    data: machine?.data,
    keep: machine?.keep,
    accept: machine?.accept,
    sync,
    add,
    exclude,
  });
}

function sizeOption(form: ProtectForm): string | undefined {
  const bytes = planRequestOf(form).machine?.sizeBytes;
  return bytes === undefined ? undefined : `${bytes / GIB}G`;
}

/** How each cloud names a VM. */
export const CLOUD_VMS = {
  aws: { label: "AWS", form: "INSTANCE_ID" },
  azure: { label: "Azure", form: "GROUP/NAME" },
  gcp: { label: "Google Cloud", form: "ZONE/NAME" },
} as const;
export type Cloud = keyof typeof CLOUD_VMS;

/** The command that creates a cluster for a cloud VM, and moves the VM there. */
export const cloudVmCommandOf = (cloud: Cloud, vm: string): string =>
  commandText(["protect", "--machine"], { from: vm.trim() || CLOUD_VMS[cloud].form, cloud });
