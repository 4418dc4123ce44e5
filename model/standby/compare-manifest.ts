/** Finds what a node must change to match a manifest. */
import type { NeededPackage } from "../contract/protect/standby.ts";
import type { NodeProblem } from "../contract/status/problems.ts";
import { newProblem } from "../problems/problem.ts";
import { parentOf } from "../protect/classify-path.ts";
import { listText } from "../protect/findings.ts";
import type { Entry, Manifest, ManifestAccount } from "./manifest.ts";

export type LocalAccount = Pick<ManifestAccount, "kind" | "name" | "id"> & {
  readonly groups: readonly string[];
  readonly password: string;
  readonly isAdministrator: boolean;
};

export type LocalState = {
  /** The packages that are missing, or installed in the older version `installed`. */
  readonly packages: readonly (NeededPackage & { readonly installed?: string | undefined })[];
  /** By path. A directory has the type `directory`, and a regular file the type `file`. */
  readonly entries: ReadonlyMap<string, Entry>;
  readonly accounts: readonly LocalAccount[];
  readonly imageIds: ReadonlyMap<string, string>;
  /** Installed by an earlier sync, and since deleted on the other node. */
  readonly obsolete: readonly string[];
};

export type Difference = { readonly text: string } & (
  | { readonly kind: "package"; readonly package: LocalState["packages"][number] }
  | { readonly kind: "entry"; readonly entry: Entry }
  | { readonly kind: "obsolete"; readonly path: string }
  | { readonly kind: "image"; readonly name: string }
  /** `holder` has the account's id on this node. */
  | {
      readonly kind: "account";
      readonly account: ManifestAccount;
      readonly isNew: boolean;
      readonly holder: LocalAccount | undefined;
    }
  | { readonly kind: "password"; readonly account: ManifestAccount; readonly isNew: boolean }
);

export function compareManifest(manifest: Manifest, local: LocalState): Difference[] {
  return [
    ...manifest.accounts.flatMap((account) => compareAccount(account, local.accounts)),
    ...local.packages.map((one): Difference => {
      const { name, version, installed } = one;
      const state = installed === undefined ? "missing" : `${installed} instead of ${version}`;
      return { kind: "package", package: one, text: `package ${name} is ${state}` };
    }),
    ...manifest.entries.flatMap((entry, index): Difference[] => {
      const hasEntries = manifest.entries[index + 1]?.path.startsWith(`${entry.path}/`) === true;
      const state = compareEntry(entry, hasEntries, local);
      return state === null ? [] : [{ kind: "entry", entry, text: `${entry.path} ${state}` }];
    }),
    ...local.obsolete.map(
      (path): Difference => ({ kind: "obsolete", path, text: `${path} is obsolete` }),
    ),
    ...manifest.images.flatMap(({ name, id }): Difference[] => {
      const state = local.imageIds.has(name) ? "differs" : "is missing";
      return local.imageIds.get(name) === id
        ? []
        : [{ kind: "image", name, text: `image ${name} ${state}` }];
    }),
  ];
}

/** After a failover, the former primary may have a release that never reached the other node. */
const NEWER = "is newer on this node";
const SET_IDS = 0o6000;
const OTHERS_WRITE = 0o022;

function compareEntry(wanted: Entry, hasEntries: boolean, local: LocalState): string | null {
  const found = local.entries.get(wanted.path);
  if (found === undefined) return "is missing";
  const { type, content } = wanted;
  if (found.type === "link" && (type === "parent" || type === "directory")) {
    // The node may keep a directory on another disk. But an account that can replace the link on the
    // other node could have root write its files to the link's target.
    const { owner = "root", mode = 0 } = local.entries.get(parentOf(wanted.path)) ?? {};
    return !hasEntries || (owner === "root" && (mode & OTHERS_WRITE) === 0)
      ? null
      : "is not a directory";
  }
  if (type === "parent" || type === "empty") return null;
  if (found.type !== type) return `is not a ${type}`;
  if (type === "link")
    return found.content === content ? null : `leads to ${found.content} instead of ${content}`;
  if (found.content === content) return compareAttributes(wanted, found, local.accounts);
  return (found.changedAtMs ?? 0) > (wanted.changedAtMs ?? Number.POSITIVE_INFINITY)
    ? NEWER
    : "differs";
}

function compareAttributes(
  wanted: Entry,
  found: Entry,
  accounts: readonly LocalAccount[],
): string | null {
  const hasOwner = accounts.some(({ kind, name }) => kind === "uid" && name === wanted.owner);
  const hasGroup = accounts.some(({ kind, name }) => kind === "gid" && name === wanted.group);
  if (hasOwner && found.owner !== wanted.owner)
    return `belongs to ${found.owner} instead of ${wanted.owner}`;
  if (hasGroup && found.group !== wanted.group)
    return `has the group ${found.group} instead of ${wanted.group}`;
  // Root stands in for a missing account, without the set-id bits.
  const changed = (found.mode ^ wanted.mode) & (hasOwner && hasGroup ? ~0 : ~SET_IDS);
  const isSame =
    wanted.type === "directory" || (changed === 0 && found.capability === wanted.capability);
  return isSame ? null : "has other permissions";
}

function compareAccount(wanted: ManifestAccount, local: readonly LocalAccount[]): Difference[] {
  const { kind, name, user, password } = wanted;
  const alike = local.filter((other) => other.kind === kind);
  const found = alike.find((other) => other.name === name);
  const id = wanted.hasAnyId === true ? (found?.id ?? wanted.id) : wanted.id;
  const account = { ...wanted, id };
  if (found?.isAdministrator === true) return [];
  const subject = `${kind === "uid" ? "user" : "group"} ${name}`;
  const lacksGroup = (group: string): boolean =>
    found?.groups.includes(group) === false &&
    local.some((other) => other.kind === "gid" && other.name === group && !other.isAdministrator);
  const group = user?.groups.find(lacksGroup);
  const differences: Difference[] = [];
  if (found?.id !== id || group !== undefined) {
    const wrong =
      found?.id === id
        ? `is not in the group ${group}`
        : `has ${kind} ${found?.id} instead of ${id}`;
    const holder = alike.find((other) => other.id === id && other !== found);
    const text = `${subject} ${found === undefined ? "is missing" : wrong}`;
    differences.push({ kind: "account", account, isNew: found === undefined, holder, text });
  }
  if (password !== undefined && password !== found?.password)
    differences.push({
      kind: "password",
      account,
      isNew: found === undefined,
      text: `the password of ${name} differs`,
    });
  return differences;
}

/** A new login user and a changed password need no command, unless an id would have to change. */
export function unattended(differences: readonly Difference[]): Difference[] {
  const blocked = differences.flatMap((one) =>
    one.kind === "account" && (!one.isNew || one.holder !== undefined) ? one.account.name : [],
  );
  return differences.filter(
    (one) =>
      (one.kind === "account" || one.kind === "password") &&
      one.account.isLogin &&
      ![one.account.name, one.account.user?.group].some((name) => blocked.includes(name ?? "")),
  );
}

/** Resolving it changes nothing that the node already has. */
export function isAddition(one: Difference): boolean {
  if (one.kind === "account") return one.isNew && one.holder === undefined;
  if (one.kind === "password") return one.isNew;
  return one.text.endsWith(" is missing");
}

/** A sync supplies these, but nothing reports them. A rotation may have removed a log file. */
export const isOptional = (one: Difference): boolean =>
  (one.kind === "package" && one.package.role === "extra") ||
  (one.kind === "entry" && one.entry.type === "empty");

/** The children of a missing directory would only repeat it. */
export function differenceTexts(differences: readonly Difference[]): string[] {
  let missing = "\0";
  return differences.flatMap((one) => {
    if (one.kind !== "entry") return one.text;
    if (one.entry.path.startsWith(missing)) return [];
    if (one.entry.type === "directory" && one.text.endsWith(" is missing"))
      missing = `${one.entry.path}/`;
    return one.text;
  });
}

/** An older package alone does not fail doctor, because the nodes are upgraded one after the other. */
export function differenceProblem(
  all: readonly Difference[],
  { moduleId, peerId }: { readonly moduleId: string; readonly peerId: string },
): NodeProblem | null {
  const differences = all.filter((one) => !isOptional(one));
  if (differences.length === 0) return null;
  const text = `this node differs from ${peerId}: ${listText(differenceTexts(differences))}`;
  const isNewer = differences.some((one) => one.text.endsWith(NEWER));
  const problem = newProblem(
    isNewer ? "standbyDiffers: newer" : "standbyDiffers",
    text.slice(0, 500),
    { moduleId },
  );
  const isOlder = differences.every(
    (one) => one.kind === "package" && one.package.installed !== undefined,
  );
  return isOlder ? problem : { ...problem, failsDoctor: true };
}
