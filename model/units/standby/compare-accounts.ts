/** Compares the users and groups of two nodes. */
import { areEqual } from "../../shared/equal.ts";
import type { Difference } from "./difference.ts";
import { ACCOUNTS } from "./inventory.ts";
import type { Manifest, ManifestAccount } from "./manifest.ts";

/** The state of each login user at which both nodes were last equal, by name. */
export type AgreedLogins = Readonly<Record<string, string>>;

const EXPIRY = 5;

const baseOf = ({ kind, name }: ManifestAccount, state: string) => ({
  path: `${ACCOUNTS}/${name}`,
  text: `${kind === "uid" ? "user" : "group"} ${name} ${state}`,
});

/** Only the end of the password's hash, so that the record reveals nothing. */
export const loginState = ({ user, password = "", aging }: ManifestAccount): string =>
  JSON.stringify([
    user?.group,
    user?.groups,
    user?.home,
    user?.shell,
    password[0],
    password.slice(-8),
    aging,
  ]);

/** This node has deleted, locked or expired the user, or removed a group, since the `agreed` state. */
function hasRevoked(
  agreed: string,
  wanted: ManifestAccount,
  found: ManifestAccount | undefined,
  canJoin: (group: string) => boolean,
): boolean {
  const [, groups, , , first, , aging] = JSON.parse(agreed);
  const keeps = ({ user }: ManifestAccount, group: string): boolean =>
    user?.groups.includes(group) === true;
  return (
    found === undefined ||
    (found.password?.[0] === "!" && ![first, wanted.password?.[0]].includes("!")) ||
    (Boolean(found.aging?.[EXPIRY]) && !aging?.[EXPIRY] && !wanted.aging?.[EXPIRY]) ||
    groups.some((group: string) => canJoin(group) && keeps(wanted, group) && !keeps(found, group))
  );
}

/** `blocksUse`: the account cannot run the application as it is. */
type LoginDifference = { readonly text: string; readonly blocksUse?: true };

/** `canJoin`: this node has the group, and it is not one of administrators. */
function loginDifference(
  wanted: ManifestAccount,
  found: ManifestAccount | undefined,
  canJoin: (group: string) => boolean,
): LoginDifference | undefined {
  const [theirs, ours] = [wanted.user, found?.user];
  if (theirs === null || ours === null) return undefined;
  if (found === undefined || ours === undefined) return { text: "is missing", blocksUse: true };
  const lacking = theirs.groups.find((group) => !ours.groups.includes(group) && canJoin(group));
  if (lacking !== undefined) return { text: `is not in the group ${lacking}`, blocksUse: true };
  const isComparable = (wanted.isAdministrator === true) === (found.isAdministrator === true);
  if (isComparable && wanted.password !== undefined && wanted.password !== found.password)
    return { text: "has another password", blocksUse: true };
  // An administrator who runs the application is offered without its groups and expiry dates.
  if (wanted.aging === undefined) return undefined;
  const surplus = ours.groups.find((group) => !theirs.groups.includes(group));
  if (surplus !== undefined) return { text: `is in the group ${surplus}` };
  const part = (["shell", "home", "group"] as const).find(
    (key) => theirs[key] !== ours[key] && (key !== "group" || canJoin(theirs.group)),
  );
  if (part !== undefined)
    return { text: `has the ${part} ${ours[part]} instead of ${theirs[part]}` };
  const from = wanted.isLogin ? 0 : EXPIRY;
  return areEqual(wanted.aging.slice(from), found.aging?.slice(from))
    ? undefined
    : { text: "has another expiry date" };
}

function compareAccount(
  given: ManifestAccount,
  local: readonly ManifestAccount[],
  isNeeded: boolean,
  agreed: AgreedLogins,
): Difference[] {
  const alike = local.filter(({ kind }) => kind === given.kind);
  const found = alike.find(({ name }) => name === given.name);
  const id = given.hasAnyId === true ? (found?.id ?? given.id) : given.id;
  const holder = alike.find((other) => other.id === id && other.name !== given.name);
  const account = { ...given, id };
  const isManual = found?.isAdministrator === true || (!isNeeded && given.isAdministrator === true);
  if (isManual && given.aging === undefined && given.kind === "uid") return [];
  const canJoin = (group: string): boolean =>
    local.some((one) => one.kind === "gid" && one.name === group && !one.isAdministrator);
  const essential = loginDifference(account, found, canJoin);
  // This node has changed the user while it served, and the other node has missed that.
  const last = Object.hasOwn(agreed, given.name) ? agreed[given.name] : undefined;
  const isNewer =
    essential !== undefined &&
    last !== undefined &&
    (last === loginState(given) || hasRevoked(last, given, found, canJoin));
  const ownScope = isNewer ? "path" : isNeeded ? "application" : "node";
  const scope = isManual ? "manual" : ownScope;
  const differences: Difference[] = [];
  if (found?.id !== id) {
    const absence = isNewer ? "was deleted on this node" : "is missing";
    differences.push({
      ...baseOf(given, found ? `has ${given.kind} ${found.id} instead of ${id}` : absence),
      ...{ kind: "account", account, scope, holder },
      reason: found ? "differs" : isNewer ? "newer" : "missing",
    });
  }
  const state = essential ?? (found && given.aging && loginDifference(account, found, () => true));
  if (state !== undefined) {
    const isEssential = state === essential && (given.isLogin || state.blocksUse === true);
    differences.push({
      ...baseOf(given, isNewer ? "is newer on this node" : state.text),
      ...{ kind: "login", account, isNew: found === undefined },
      reason: isNewer ? "newer" : "differs",
      scope: scope === "application" && !isEssential ? "node" : scope,
    });
  }
  return differences;
}

export function compareAccounts(
  { accounts, node }: Manifest,
  local: readonly ManifestAccount[],
  agreed: AgreedLogins,
): Difference[] {
  const known = new Set([...accounts, ...node.accounts].map((one) => one.kind + one.name));
  const surplus = local.filter(({ kind, name }) => !known.has(kind + name));
  // Another service's account takes a free id, instead of displacing one of this node's.
  const taken = new Set([...local, ...accounts].map(({ kind, id }) => kind + id));
  const others = node.accounts.map((one) => {
    let { id } = one;
    if (local.some(({ kind, name }) => kind === one.kind && name === one.name)) return one;
    while (taken.has(one.kind + id)) id += 1;
    taken.add(one.kind + id);
    return { ...one, id };
  });
  return [
    ...accounts.flatMap((one) => compareAccount(one, local, true, agreed)),
    ...others.flatMap((one) => compareAccount(one, local, false, {})),
    ...surplus.map((one): Difference => {
      const isLogin = one.kind === "uid" && Object.hasOwn(agreed, one.name) && !one.isAdministrator;
      return {
        ...baseOf(one, isLogin ? "is obsolete" : "is only on this node"),
        ...{ kind: "account", account: { ...one, isLogin }, holder: undefined },
        reason: isLogin ? "obsolete" : "extra",
        scope: isLogin ? "application" : "manual",
      };
    }),
  ];
}
