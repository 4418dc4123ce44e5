/** Records name their author, and a later user can have the same name. */
import { LocalName } from "#model/contract/access/users.ts";
import { mapInBatches } from "../../state/batches.ts";
import { type Accounts, localId } from "./accounts.ts";

const READS_AT_ONCE = 25;

interface Authorship {
  /** `person:NAME`, followed by `/KEY` if an API key was used. */
  readonly actor: string;
  readonly actorId?: string;
  readonly atMs: number | undefined;
}

/** Null if no account is known: the names of an identity provider's users are not unique. */
function accountIdOf({ actor, actorId }: Authorship): string | null {
  if (actorId !== undefined) return /^(local|provider):/.test(actorId) ? actorId : null;
  const name = LocalName.safeParse(/^person:([^/]+)/.exec(actor)?.[1]);
  return name.success ? localId(name.data) : null;
}

/** Adds `isActorRemoved` to the records whose author has no account, or only a later one. */
export async function markRemovedActors<T extends object>(
  accounts: Accounts,
  records: readonly T[],
  authorshipOf: (record: T) => Authorship,
): Promise<(T & { readonly isActorRemoved?: true })[]> {
  const ids = new Set(records.flatMap((record) => accountIdOf(authorshipOf(record)) ?? []));
  const found = await mapInBatches([...ids], READS_AT_ONCE, (id) => accounts.find(id));
  const createdAtMs = new Map(found.map((account) => [account?.id, account?.createdAtMs]));
  return records.map((record) => {
    const authorship = authorshipOf(record);
    const id = accountIdOf(authorship);
    if (id === null) return record;
    const sinceMs = createdAtMs.get(id);
    const isRemoved = sinceMs === undefined || sinceMs > (authorship.atMs ?? sinceMs);
    return isRemoved ? { ...record, isActorRemoved: true } : record;
  });
}
