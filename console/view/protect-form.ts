/** The form that requests a protection plan. Pure. */
import type { PlanRequest } from "#model/contract/protect/protect.ts";
import type { SyncMode } from "#model/replication/sync-modes.ts";
import { shellWord } from "#model/shared/shell-word.ts";

export interface ProtectForm {
  /** The node's whole system moves. Each kind of request ignores the other's fields. */
  readonly isMachine: boolean;
  /** The node that has the data. It has no default, because the other node's files are replaced. */
  readonly node: string | null;
  readonly standby: string | null;
  readonly units: readonly string[];
  readonly vip: string;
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
  isMachine: true,
  node: null,
  standby: null,
  units: [],
  vip: "",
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
  if (!form.isMachine) return form.units.length === 0 ? "Select a node and a service." : null;
  if (form.node === null) return "Select a node.";
  return sizeError(form) === null ? null : "Correct the disk size.";
}

const machineOf = ({ size, data }: ProtectForm): PlanRequest["machine"] => ({
  sizeBytes: Number(size) * GIB || undefined,
  data: data.trim() || undefined,
});

export function planRequestOf(form: ProtectForm): PlanRequest {
  const { node, standby } = form;
  return {
    vip: form.vip.trim() || undefined,
    name: form.name.trim() || undefined,
    dataFrom: node ?? undefined,
    nodes: node === null || standby === null ? undefined : [node, standby],
    exclude: linesOf(form.exclude),
    ...(form.isMachine
      ? { units: [], machine: machineOf(form) }
      : { units: [...form.units], sync: form.sync, add: linesOf(form.add) }),
  };
}

export function commandLineOf(clusterId: string, form: ProtectForm): string {
  const { units, machine, vip, name, dataFrom, nodes, sync, add, exclude } = planRequestOf(form);
  const options = Object.entries({
    vip,
    name,
    node: dataFrom,
    nodes: nodes?.join(),
    size: machine?.sizeBytes === undefined ? undefined : `${machine.sizeBytes / GIB}G`,
    data: machine?.data,
    sync,
    add,
    exclude,
  });
  const words = options.flatMap(([option, values = []]) =>
    [values].flat().flatMap((value) => [`--${option}`, value]),
  );
  return [
    "mirrorfarm",
    "--cluster",
    clusterId,
    "protect",
    ...(machine ? ["--machine"] : units),
    ...words,
  ]
    .map(shellWord)
    .join(" ");
}
