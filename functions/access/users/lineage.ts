/**
 * A lineage lists the key ids and account serials through which a key or user was created, oldest
 * first. Each record has the whole list, so removing an intermediate key or user hides nothing.
 */
import { failure } from "#model/contract/errors.ts";
import { EVERYWHERE } from "../../state/records.ts";
import type { UserRecords } from "./records.ts";
import type { User } from "./user.ts";

const LINEAGE_MAX = 100;

/** An overlong lineage loses its middle, so that a long chain cannot hide its origin. */
export function joinLineages(...lineages: (readonly string[] | undefined)[]): string[] {
  const ids = [...new Set(lineages.flatMap((lineage) => lineage ?? []))];
  return ids.toSpliced(LINEAGE_MAX / 2, Math.max(0, ids.length - LINEAGE_MAX));
}

/** The lineage of what `creator` creates. Null if its key has been revoked meanwhile. */
export async function lineageFrom(records: UserRecords, creator: User): Promise<string[] | null> {
  const { id, credential } = creator;
  if (credential.kind === "key") {
    const key = (await records.keys.read(EVERYWHERE, credential.hash))?.value;
    return key === undefined ? null : joinLineages(key.lineage, [key.accountSerial, key.id]);
  }
  const account = (await records.accounts.read(EVERYWHERE, id))?.value;
  return account === undefined ? [] : joinLineages(account.lineage, [account.serial]);
}

export const CREATOR_REVOKED = failure("notSignedIn", "invalid or revoked API key");
