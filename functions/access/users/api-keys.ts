/**
 * API keys for programs and the CLI. A key never has more permissions than its owner has now:
 * removing the account or one of its roles restricts the key too.
 */

import { areWithin, commonGrants, type Grants, roleIn } from "#model/contract/access/grants.ts";
import type { KeyView } from "#model/contract/access/users.ts";
import { type ApiFailure, failure, inField, invalidField } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { Versioned } from "../../state/collection.ts";
import { StoreError } from "../../state/ports.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { CREATOR_REVOKED, lineageFrom } from "./lineage.ts";
import type { KeyRecord } from "./records.ts";
import { generateSecret, MACHINE, sha256, type User, type UserDeps } from "./user.ts";

/** Lets secret scanners and users recognize a leaked key. */
const PREFIX = "mfk_";
/** Per share. The keys that global admins create have a share of their own. */
const KEYS_MAX = { share: 500, admins: 10_000 } as const;
/** Expired keys that one request deletes. */
const PRUNED_MAX = 50;
/** Revocation can conflict with a concurrent update of the last-use time. */
const REVOKE_ATTEMPTS_MAX = 5;
/** Minimum interval between updates of the last-use time, to limit write costs. */
const LAST_USE_INTERVAL_MS = 3_600_000;
/** Keys of an identity provider's user stop working this long after the user's last sign-in. */
const PROVIDER_CLAIMS_TTL_MS = 30 * 24 * 3_600_000;

const viewOf = ({ accountId, accountSerial, lineage, share, ...key }: KeyRecord): KeyView => ({
  ...key,
  ownerId: accountId,
});

/**
 * A user has one share of keys, and so has a key that a global admin issues to a customer. Keys
 * pass their share on, so that creating more keys never raises the limit.
 */
function shareOf(
  { grants, credential }: User,
  accountSerial: string,
  stored: readonly Versioned<KeyRecord>[],
): string | undefined {
  if (roleIn(grants, null) === "admin") return undefined;
  const parent = stored.find(({ id }) => credential.kind === "key" && id === credential.hash);
  return parent?.value.share ?? parent?.value.id ?? accountSerial;
}

export class ApiKeys {
  readonly #deps: UserDeps;

  constructor(deps: UserDeps) {
    this.#deps = deps;
  }

  /** Lists the keys of all accounts if `accountId` is null. */
  async list(accountId: string | null): Promise<readonly KeyView[]> {
    return (await this.#stored(accountId)).map(({ value }) => viewOf(value));
  }

  /** Omits the keys of removed accounts, which an interrupted removal or a release before 0.7.0 has left. */
  async #stored(accountId: string | null): Promise<readonly Versioned<KeyRecord>[]> {
    const { accounts, keys } = this.#deps.records;
    const owners =
      accountId === null
        ? await accounts.list(EVERYWHERE)
        : [await accounts.read(EVERYWHERE, accountId)];
    const serials = new Set([MACHINE.id, ...owners.map((owner) => owner?.value.serial)]);
    return (await keys.list(EVERYWHERE)).filter(
      ({ value }) =>
        serials.has(value.accountSerial) && (accountId === null || value.accountId === accountId),
    );
  }

  /**
   * The keys that a caller may list and revoke. An admin of every cluster manages all keys, and a
   * user their own. A key manages itself and those of its owner's keys that its grants cover.
   */
  async managedBy({ id, grants, credential }: User): Promise<readonly KeyView[]> {
    if (roleIn(grants, null) === "admin") return this.list(null);
    if (credential.kind !== "key") return this.list(id);
    return (await this.#stored(id))
      .filter(({ id: hash, value }) => hash === credential.hash || areWithin(value.grants, grants))
      .map(({ value }) => viewOf(value));
  }

  /** The new key cannot exceed its creator's grants or outlive the key used to create it. */
  async make(
    creator: User,
    request: { readonly name: string; readonly grants: Grants; readonly expiresInMs: number },
  ): Promise<Result<{ readonly key: KeyView; readonly secret: string }, ApiFailure>> {
    const { records, clock, random } = this.#deps;
    const { name, grants, expiresInMs } = request;
    if (Object.keys(grants).length === 0)
      return err(invalidField("grants", "at least one role is required"));
    if (!areWithin(grants, creator.grants)) {
      return err(
        inField(
          "grants",
          failure("forbidden", "an API key cannot have more permissions than its creator"),
        ),
      );
    }
    const owner = await this.#owner(creator.id);
    if (owner === null) return err(failure("notSignedIn", "this account is no longer active"));
    const stored = await records.keys.list(EVERYWHERE);
    const share = shareOf(creator, owner.serial, stored);
    const full = await this.#makeRoom(share, stored);
    if (full !== null) return err(full);
    const lineage = await lineageFrom(records, creator);
    if (lineage === null) return err(CREATOR_REVOKED);
    const nowMs = clock.nowMs();
    const { credential } = creator;
    const endsAtMs = credential.kind === "key" ? credential.expiresAtMs : Number.MAX_SAFE_INTEGER;
    const secret = `${PREFIX}${generateSecret(random)}`;
    const key: KeyRecord = {
      id: random.id("key"),
      name,
      accountId: creator.id,
      accountSerial: owner.serial,
      madeBy: owner.name,
      grants,
      createdAtMs: nowMs,
      lastUsedAtMs: null,
      expiresAtMs: Math.min(nowMs + expiresInMs, endsAtMs),
      lineage,
      share,
    };
    await records.keys.write(EVERYWHERE, sha256(secret), 0, key);
    // A concurrent cascade may have listed the keys before this write.
    if ((await lineageFrom(records, creator)) === null) {
      await this.revoke(key.id, null);
      return err(CREATOR_REVOKED);
    }
    return ok({ key: viewOf(key), secret });
  }

  async bySecret(secret: string): Promise<User | null> {
    const found = await this.#deps.records.keys.read(EVERYWHERE, sha256(secret));
    const user = found === null ? null : await this.#userOf(found);
    if (found !== null && user !== null) await this.#recordUse(found);
    return user;
  }

  async find(hash: string): Promise<User | null> {
    const found = await this.#deps.records.keys.read(EVERYWHERE, hash);
    return found === null ? null : this.#userOf(found);
  }

  async #userOf({ id: hash, value }: Versioned<KeyRecord>): Promise<User | null> {
    const { name, grants, accountId, accountSerial, expiresAtMs } = value;
    if (expiresAtMs <= this.#deps.clock.nowMs()) return null;
    const owner = await this.#owner(accountId);
    if (owner === null || owner.serial !== accountSerial) return null;
    const effectiveGrants = commonGrants(grants, owner.grants);
    if (Object.keys(effectiveGrants).length === 0) return null;
    const credential = { kind: "key", hash, expiresAtMs } as const;
    return { id: accountId, name: `${owner.name}/${name}`, grants: effectiveGrants, credential };
  }

  /** `accountId` is the required owner, or null for any owner. */
  async revoke(id: string, accountId: string | null): Promise<boolean> {
    const { keys } = this.#deps.records;
    for (let attempt = 1; attempt <= REVOKE_ATTEMPTS_MAX; attempt += 1) {
      const found = (await keys.list(EVERYWHERE)).find(
        ({ value }) => value.id === id && (accountId === null || value.accountId === accountId),
      );
      if (found === undefined) return attempt > 1;
      if (await keys.remove(EVERYWHERE, found.id, found.version)) return true;
    }
    throw new StoreError("notApplied", `too many concurrent updates to key ${id}`);
  }

  async #owner(accountId: string) {
    if (accountId === MACHINE.id) return { ...MACHINE, serial: MACHINE.id };
    const found = await this.#deps.records.accounts.read(EVERYWHERE, accountId);
    if (found === null) return null;
    const { kind, lastSignInAtMs } = found.value;
    const sinceSignInMs = this.#deps.clock.nowMs() - (lastSignInAtMs ?? 0);
    return kind === "provider" && sinceSignInMs > PROVIDER_CLAIMS_TTL_MS ? null : found.value;
  }

  async #recordUse({ id: hash, version, value }: Versioned<KeyRecord>): Promise<void> {
    const nowMs = this.#deps.clock.nowMs();
    if (nowMs - (value.lastUsedAtMs ?? 0) < LAST_USE_INTERVAL_MS) return;
    try {
      const { keys } = this.#deps.records;
      await keys.write(EVERYWHERE, hash, version, { ...value, lastUsedAtMs: nowMs });
    } catch (thrown) {
      // Read requests must keep working while the store rejects writes.
      if (!(thrown instanceof StoreError)) throw thrown;
    }
  }

  /** Deletes expired keys, and returns why the share can take no further key. */
  async #makeRoom(
    share: string | undefined,
    stored: readonly Versioned<KeyRecord>[],
  ): Promise<ApiFailure | null> {
    const { records, clock } = this.#deps;
    const nowMs = clock.nowMs();
    const expired = stored.filter(({ value }) => value.expiresAtMs <= nowMs).slice(0, PRUNED_MAX);
    await Promise.all(
      expired.map(({ id, version }) => records.keys.remove(EVERYWHERE, id, version)),
    );
    const used = stored.filter(({ value }) => value.share === share && value.expiresAtMs > nowMs);
    const [limit, holder] =
      share === undefined ? [KEYS_MAX.admins, "the global admins"] : [KEYS_MAX.share, "you"];
    if (used.length < limit) return null;
    const remedy = "revoke unused keys with mirrorfarm key revoke";
    return failure("tooMany", `API key limit reached (${limit} for ${holder})`, remedy);
  }
}
