/** The form that requests a protection plan. Pure. */
import type { PlanRequest } from "#model/contract/protect/protect.ts";
import type { SyncMode } from "#model/replication/sync-modes.ts";
import { shellWord } from "#model/shared/shell-word.ts";

export interface ProtectForm {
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
}

export const EMPTY_FORM: ProtectForm = {
  node: null,
  standby: null,
  units: [],
  vip: "",
  name: "",
  sync: "disk",
  add: "",
  exclude: "",
};

export function withNode(form: ProtectForm, node: string, nodes: readonly string[]): ProtectForm {
  const [other = null, ...more] = nodes.filter((id) => id !== node);
  return { ...form, node, standby: more.length === 0 ? other : null, units: [] };
}

const linesOf = (text: string): string[] => text.split("\n").filter((line) => line.trim() !== "");

export const planRequestOf = ({ node, standby, ...form }: ProtectForm): PlanRequest => ({
  units: [...form.units],
  vip: form.vip.trim() || undefined,
  name: form.name.trim() || undefined,
  dataFrom: node ?? undefined,
  nodes: node === null || standby === null ? undefined : [node, standby],
  sync: form.sync,
  add: linesOf(form.add),
  exclude: linesOf(form.exclude),
});

export function commandLineOf(clusterId: string, form: ProtectForm): string {
  const { units, vip, name, dataFrom, nodes, sync, add, exclude } = planRequestOf(form);
  const options = Object.entries({
    vip,
    name,
    node: dataFrom,
    nodes: nodes?.join(),
    sync,
    add,
    exclude,
  });
  const words = options.flatMap(([option, values = []]) =>
    [values].flat().flatMap((value) => [`--${option}`, value]),
  );
  return ["mirrorfarm", "--cluster", clusterId, "protect", ...units, ...words]
    .map(shellWord)
    .join(" ");
}
