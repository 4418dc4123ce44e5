/** The one list that the plan, a sync, status and doctor use. */
import type { NeededPackage, SyncSelection } from "../../contract/protect/standby.ts";
import type { NodeProblem } from "../../contract/status/problems.ts";
import { isInside } from "../../module/directory.ts";
import { newProblem } from "../../problems/problem.ts";
import { prefixesOf } from "../../protect/classify-path.ts";
import { listText } from "../../protect/findings.ts";
import { treeOf } from "./inventory.ts";
import type { Entry, ManifestAccount } from "./manifest.ts";

export type Difference = {
  /** The path by which an operator selects or ignores it. */
  readonly path: string;
  /** `obsolete`: deleted on the serving node. `lost`: that node still needs it. `extra`: never seen there. */
  readonly reason: "missing" | "differs" | "older" | "newer" | "obsolete" | "lost" | "extra";
  /**
   * Every sync applies `application`, which fails doctor, and `software`. `node` needs `--all`,
   * and `path` needs `--path`. No sync applies `manual`.
   */
  readonly scope: "application" | "software" | "node" | "path" | "manual";
  /** Only `--path` applies it, whatever its scope. */
  readonly needsPath?: boolean;
  readonly text: string;
} & (
  | { readonly kind: "package"; readonly package: NeededPackage }
  /** Without an entry, the path must go. */
  | { readonly kind: "entry"; readonly entry: Entry | undefined }
  | { readonly kind: "image"; readonly name: string }
  | { readonly kind: "job" | "home" }
  /** Its existence or its id. `holder` has that id on this node. */
  | {
      readonly kind: "account";
      readonly account: ManifestAccount;
      readonly holder: ManifestAccount | undefined;
    }
  /** A user's password, expiry, shell, home or groups. */
  | { readonly kind: "login"; readonly account: ManifestAccount; readonly isNew: boolean }
);

/** `isUnattended`: no operator has asked for the sync. */
export type Selection = SyncSelection & { readonly isUnattended?: boolean };

/** An interpreter's own libraries, and log and cache directories. */
const UNATTENDED_SOFTWARE = /^\/(?:usr\/local\/lib|var)(?:\/|$)/u;

export function isSelected(one: Difference, { all, paths = [], isUnattended }: Selection): boolean {
  if (one.scope === "manual") return false;
  if (paths.some((path) => isInside(one.path, path))) return true;
  if (one.needsPath) return false;
  if (isUnattended && one.scope === "software" && one.kind === "entry")
    return UNATTENDED_SOFTWARE.test(one.path);
  return one.scope === "node" ? all === true : one.scope !== "path";
}

/** Login users follow without a command, unless an id would have to change. */
export function unattended(differences: readonly Difference[]): Difference[] {
  const blocked = differences.flatMap((one) =>
    one.kind === "account" && (one.reason === "differs" || one.holder !== undefined)
      ? one.account.name
      : [],
  );
  return differences.filter(
    (one) =>
      (one.kind === "account" || one.kind === "login") &&
      one.account.isLogin &&
      isSelected(one, {}) &&
      ![one.account.name, one.account.user?.group].some((name) => blocked.includes(name ?? "")),
  );
}

/** Resolving it changes nothing that the node already has. */
export const isAddition = (one: Difference): boolean =>
  one.kind === "login"
    ? one.isNew
    : one.reason === "missing" && (one.kind !== "account" || one.holder === undefined);

/** A sync supplies an empty log file, but nothing reports it: a rotation may have removed it. */
export const isOpen = (one: Difference): boolean =>
  one.kind !== "entry" || one.entry?.type !== "empty";

/** Keeps the order within each tree, so a directory still precedes its entries. */
export const smallTreesFirst = (all: readonly Difference[]): Difference[] =>
  [...Map.groupBy(all, ({ path }) => treeOf(path)).values()]
    .sort((a, b) => a.length - b.length)
    .flat();

/** A directory stands for its content if only one node has it, or if there would be too many lines. */
export function differenceLines(
  all: readonly Difference[],
  linesMax: number,
  textOf = ({ text }: Difference): string => text,
): string[] {
  const isWhole = ({ kind, reason }: Difference): boolean =>
    kind === "entry" && ["missing", "obsolete", "lost", "extra"].includes(reason);
  const whole = new Map(all.filter(isWhole).map(({ path, scope }) => [path, scope]));
  const shown = all.filter(({ path, scope }) =>
    prefixesOf(path).every((outer) => outer === path || whole.get(outer) !== scope),
  );
  if (shown.length <= linesMax) return [...new Set(shown.map(textOf))];
  for (let depth = 8; ; depth -= 1) {
    const groups = Map.groupBy(shown, ({ path }) => path.split("/", depth + 1).join("/"));
    if (groups.size <= linesMax || depth === 0)
      return [...groups].map(([path, [first, ...others]]) =>
        first && others.length === 0
          ? textOf(first)
          : `${path || "/"} has ${others.length + 1} differences`,
      );
  }
}

/** An older package alone does not fail doctor, because the nodes are upgraded one after the other. */
export function differenceProblems(
  all: readonly Difference[],
  { moduleId, peerId }: { readonly moduleId: string; readonly peerId: string },
): NodeProblem[] {
  const isNeeded = ({ scope, reason }: Difference): boolean =>
    scope === "application" || (scope === "path" && reason === "newer");
  const {
    own = [],
    lost = [],
    newer = [],
    others = [],
  } = Object.groupBy(all.filter(isOpen), (one) => {
    if (one.reason === "lost") return "lost";
    if (isNeeded(one)) return "own";
    return one.needsPath ? "newer" : "others";
  });
  const problems: NodeProblem[] = [];
  // Only the first few are named.
  const rankOf = ({ kind, reason, scope }: Difference): number => {
    if (scope === "manual" && kind === "entry") return 3;
    return reason === "newer" ? 0 : reason === "differs" ? 1 : 2;
  };
  const ranked = (some: readonly Difference[]): Difference[] =>
    smallTreesFirst(some).sort((a, b) => rankOf(a) - rankOf(b));
  const textOf = (some: readonly Difference[], lineOf?: (one: Difference) => string): string =>
    listText(differenceLines(ranked(some), Number.POSITIVE_INFINITY, lineOf)).slice(0, 700);
  if (lost.length > 0) {
    const text = `${peerId} has lost files that this node still has: ${textOf(lost, ({ path }) => path)}`;
    problems.push(newProblem("primaryLacksFiles", text, { moduleId, peerId }));
  }
  if (own.length > 0) {
    const isNewer = own.some(({ reason }) => reason === "newer");
    const text = `this node differs from ${peerId}: ${textOf(own)}`;
    problems.push({
      ...newProblem(isNewer ? "standbyDiffers: newer" : "standbyDiffers", text, { moduleId }),
      ...(own.some(({ reason }) => reason !== "older") && { failsDoctor: true }),
    });
  }
  if (newer.length > 0) {
    const text = `this node's system differs from ${peerId}: ${textOf(newer)}`;
    problems.push(newProblem("systemDiffers: newer", text, { moduleId }));
  }
  if (others.length > 0) {
    const text = `this node's system differs from ${peerId}: ${textOf(others)}`;
    problems.push(newProblem("systemDiffers", text, { moduleId }));
  }
  return problems;
}
