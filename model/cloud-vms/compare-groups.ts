/** Compares the names that select two nodes' firewall rules or permissions. */
import type { PreflightFinding } from "../contract/diagnostics/preflight.ts";

type OnNode<T> = { readonly nodeId: string; readonly value: T };
export type Pair<T> = readonly [OnNode<T>, OnNode<T>];

/** Two lists must fit a finding's text. */
const LIST_CHARACTERS_MAX = 400;

function listText(names: readonly string[]): string {
  const text = names.toSorted().join(", ") || "none";
  return text.length > LIST_CHARACTERS_MAX ? `${text.slice(0, LIST_CHARACTERS_MAX)}…` : text;
}

export function groupsFinding(
  { subject, remedy }: { readonly subject: string; readonly remedy: string },
  [one, other]: Pair<readonly string[]>,
  differing = "the nodes",
): PreflightFinding {
  const onlyOn = ({ nodeId, value }: typeof one, peer: typeof one): string[] => {
    const names = [...new Set(value)].filter((name) => !peer.value.includes(name));
    return names.length === 0 ? [] : [`only ${nodeId} has ${listText(names)}`];
  };
  const differences = [...onlyOn(one, other), ...onlyOn(other, one)];
  return differences.length === 0
    ? { subject, outcome: "green", text: `both nodes have ${listText(one.value)}` }
    : { subject, outcome: "red", text: `${differing} differ: ${differences.join("; ")}`, remedy };
}
