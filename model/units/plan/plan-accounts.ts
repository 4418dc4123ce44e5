/** Decides which accounts the standby needs. Replicated files carry numeric ids, so they must match. */
import type { Inspection, Survey, SurveyedUser } from "../../contract/protect/inspection.ts";
import type { PlannedAccount } from "../../contract/protect/protect.ts";
import { type Finding, finding, listText, type NodePair } from "../../protect/findings.ts";

type Kind = PlannedAccount["kind"];
type Account = Survey["groups"][number];
type Need = { readonly kind: Kind; readonly account: Account; readonly evidence: string[] };

const NOBODY = 65_534;
/** systemd allocates these at each start of a unit with DynamicUser=. */
const DYNAMIC_IDS = { first: 61_184, last: 65_519 };

export const isFixedId = (id: number): boolean =>
  id === 0 || id === NOBODY || (id >= DYNAMIC_IDS.first && id <= DYNAMIC_IDS.last);
const accountsOf = (survey: Survey, kind: Kind): readonly Account[] =>
  kind === "uid" ? survey.users : survey.groups;
const nounOf = (kind: Kind): string => (kind === "uid" ? "user" : "group");

/** The login users that the application can authenticate, or deliver mail to. */
export const servedUsers = ({ servesLoginUsers, loginUsers }: Inspection): string[] =>
  loginUsers.filter((user) => servesLoginUsers && !user.isAdministrator).map(({ name }) => name);

function needsOf(inspection: Inspection, primary: Survey): Need[] {
  const needs = new Map<string, Need>();
  const add = (kind: Kind, key: string | number, evidence: string): void => {
    const account = accountsOf(primary, kind).find(({ name, id }) =>
      [name, `${id}`].includes(`${key}`),
    );
    if (account === undefined || isFixedId(account.id)) return;
    const need = needs.get(`${kind} ${account.name}`) ?? { kind, account, evidence: [] };
    if (need.evidence.length < 3) need.evidence.push(evidence);
    needs.set(`${kind} ${account.name}`, need);
  };
  for (const { kind, key, by } of inspection.accounts) add(kind, key, `runs ${by}`);
  for (const { path, uids, gids } of primary.paths) {
    for (const id of uids) add("uid", id, `owns files in ${path}`);
    for (const id of gids) add("gid", id, `owns files in ${path}`);
  }
  for (const name of servedUsers(inspection))
    add("uid", name, "a login user, whom the application can serve");
  for (const { name, gid } of primary.users) {
    if (needs.has(`uid ${name}`)) add("gid", gid, `primary group of ${name}`);
  }
  return [...needs.values()];
}

export function planAccounts(
  inspection: Inspection,
  surveys: { readonly primary: Survey; readonly standby: Survey },
  nodes: NodePair,
  /** The units of the installed modules. */
  controlled: readonly string[],
): { accounts: PlannedAccount[]; findings: Finding[] } {
  const { primary, standby } = surveys;
  const needs = needsOf(inspection, primary);
  const users = primary.users.filter((user) => needs.some(({ account }) => account === user));
  // A supplementary group that owns no replicated file only has to exist.
  for (const account of primary.groups) {
    const members = users
      .filter(({ groups }) => groups.includes(account.name))
      .map(({ name }) => name);
    const isKnown = (other: Account): boolean => other.name === account.name;
    const isListed = needs.some((need) => need.kind === "gid" && isKnown(need.account));
    if (members.length === 0 || isListed || standby.groups.some(isKnown)) continue;
    needs.push({ kind: "gid", account, evidence: [`has the member ${listText(members)}`] });
  }
  const findings: Finding[] = [];
  const restarted = new Set<string>();
  const accounts = needs
    .sort((a, b) => a.kind.localeCompare(b.kind) || a.account.id - b.account.id)
    .map(({ kind, account: { name, id }, evidence }): PlannedAccount => {
      const existing = accountsOf(standby, kind).find((other) => other.name === name);
      const isRight = existing?.id === id;
      const holder = isRight
        ? undefined
        : accountsOf(standby, kind).find((other) => other.id === id);
      for (const changed of isRight ? [] : [existing, holder]) {
        if (changed === undefined) continue;
        if (changed.isRestartable && !changed.usedBy.some((unit) => controlled.includes(unit))) {
          for (const unit of changed.usedBy) restarted.add(unit);
        } else findings.push(inUse(kind, changed, { name, id }, nodes));
      }
      const user = kind === "uid" ? users.find((candidate) => candidate.name === name) : undefined;
      const change = existing === undefined ? "create" : "renumber";
      return {
        kind,
        name,
        id,
        user: user === undefined ? null : describeUser(user, primary),
        action: isRight ? "none" : change,
        standbyId: existing?.id ?? null,
        displaces: holder?.name ?? null,
        evidence,
      };
    });
  if (restarted.size > 0) {
    const text = `${listText([...restarted])} will be restarted on ${nodes.standby}, because the id of its account changes`;
    findings.push(finding("service-restart", text));
  }
  return { accounts, findings };
}

function describeUser(user: SurveyedUser, primary: Survey): PlannedAccount["user"] {
  const { gid, groups, home, shell, hasPassword } = user;
  const group = primary.groups.find(({ id }) => id === gid)?.name ?? String(gid);
  return { group, groups, home, shell, hasPassword };
}

function inUse(
  kind: Kind,
  changed: Account,
  wanted: Pick<Account, "name" | "id">,
  { primary, standby }: NodePair,
): Finding {
  const units = listText(changed.usedBy);
  const isOwn = changed.name === wanted.name;
  const obstacle = isOwn ? `it has ${changed.id}` : `${changed.name} has that id`;
  const text = `${nounOf(kind)} ${wanted.name} needs ${kind} ${wanted.id} on ${standby}, but ${obstacle} and runs ${units}, which cannot be restarted`;
  return isOwn
    ? finding("account-in-use", text, { units, standby })
    : finding("account-in-use: by another account", text, { primary, name: wanted.name, kind });
}
