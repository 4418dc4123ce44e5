/** Removes a deleted cluster's grants, which would otherwise apply to a new cluster of the same name. */
import type { Grants } from "#model/contract/access/grants.ts";
import type { RecordStore } from "../../state/ports.ts";
import { openUserRecords } from "./records.ts";
import { rewrite } from "./rewrite.ts";

/** Users inherit roles from groups, and keys from users, so roles are removed in that order. */
export async function endGrants(store: RecordStore, clusterId: string): Promise<void> {
  const { provider, accounts, keys } = openUserRecords(store);
  const hasRole = (grants: Grants): boolean => Object.hasOwn(grants, clusterId);
  const others = ({ [clusterId]: _ended, ...grants }: Grants): Grants => grants;
  const isEmpty = (grants: Grants): boolean => Object.keys(grants).length === 0;
  await rewrite(provider, (settings) => {
    if (!Object.values(settings.groups).some(hasRole)) return settings;
    const groups = Object.entries(settings.groups)
      .map(([name, grants]) => [name, others(grants)] as const)
      .filter(([, grants]) => !isEmpty(grants));
    return { ...settings, groups: Object.fromEntries(groups) };
  });
  await rewrite(accounts, (account) =>
    hasRole(account.grants) ? { ...account, grants: others(account.grants) } : account,
  );
  await rewrite(keys, (key) => {
    if (!hasRole(key.grants)) return key;
    const grants = others(key.grants);
    return isEmpty(grants) ? null : { ...key, grants };
  });
}
