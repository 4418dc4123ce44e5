/** Finds and revokes what a key or user has created, as far as the caller manages it. */
import { areWithin, roleIn } from "#model/contract/access/grants.ts";
import type { Descendants, KeyView } from "#model/contract/access/users.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { viewOf } from "./accounts.ts";
import type { KeyRecord } from "./records.ts";
import type { User } from "./user.ts";
import type { Users } from "./users.ts";

/** A descendant can create further keys until it is revoked. */
const PASSES_MAX = 10;

const couldHaveCreated = (parent: KeyRecord, key: KeyRecord): boolean =>
  key.lineage === undefined &&
  key.id !== parent.id &&
  key.accountSerial === parent.accountSerial &&
  key.createdAtMs >= parent.createdAtMs &&
  key.expiresAtMs <= parent.expiresAtMs &&
  areWithin(key.grants, parent.grants);

/** `origin` is a key's id or an account's serial. Omits expired keys and those of removed users. */
export async function descendantsOf(
  users: Users,
  caller: User,
  origin: string,
): Promise<Descendants> {
  const { records, clock } = users.deps;
  const keys = (await records.keys.list(EVERYWHERE)).map(({ value }) => value);
  const accounts = (await records.accounts.list(EVERYWHERE)).filter(
    ({ value }) => value.serial !== origin,
  );
  const managed = await users.keys.managedBy(caller);
  const keysWhere = (matches: (key: KeyRecord) => boolean): KeyView[] =>
    keys
      .filter(
        (key) => matches(key) && key.accountSerial !== origin && key.expiresAtMs > clock.nowMs(),
      )
      .sort((a, b) => a.createdAtMs - b.createdAtMs)
      .flatMap((key) => managed.find(({ id }) => id === key.id) ?? []);
  const parent = keys.find(({ id }) => id === origin);
  return {
    keys: keysWhere(({ lineage = [] }) => lineage.includes(origin)),
    users: (roleIn(caller.grants, null) === "admin" ? accounts : [])
      .filter(({ value }) => value.lineage?.includes(origin))
      .map(({ id, value }) => viewOf(id, value)),
    possibleKeys: keysWhere((key) => parent !== undefined && couldHaveCreated(parent, key)),
  };
}

/** Returns the revoked keys. Revoke the key `id` first, so that it creates no more. */
export async function revokeDescendants(
  users: Users,
  caller: User,
  id: string,
): Promise<KeyView[]> {
  const revoked: KeyView[] = [];
  for (let pass = 0; pass < PASSES_MAX; pass += 1) {
    const { keys } = await descendantsOf(users, caller, id);
    if (keys.length === 0) break;
    const { keys: stored } = users.deps.records;
    for (const { id: hash, version, value } of await stored.list(EVERYWHERE)) {
      const key = keys.find((descendant) => descendant.id === value.id);
      if (key !== undefined && (await stored.remove(EVERYWHERE, hash, version))) revoked.push(key);
    }
  }
  return revoked.sort((a, b) => a.createdAtMs - b.createdAtMs);
}
