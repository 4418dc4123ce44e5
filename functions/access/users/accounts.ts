/** User accounts. Admins manage them, but only ever see a temporary password. */

import { type Grants, roleIn } from "#model/contract/access/grants.ts";
import type { PersonView } from "#model/contract/access/users.ts";
import { type ApiFailure, failure, inField, invalidField } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { unlessSame } from "../../state/collection.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { joinLineages } from "./lineage.ts";
import { validatePassword } from "./passwords.ts";
import type { AccountRecord } from "./records.ts";
import { rewrite } from "./rewrite.ts";
import { generateSecret, type UserDeps } from "./user.ts";

/** Only global admins create local users. An identity provider's users do not count. */
const LOCAL_ACCOUNTS_MAX = 10_000;
const TEMPORARY_PASSWORD_MS = 7 * 24 * 3_600_000;

export const localId = (name: string): string => `local:${name}`;

export const viewOf = (id: string, account: AccountRecord): PersonView => ({
  id,
  name: account.name,
  kind: account.kind,
  grants: account.grants,
  createdAtMs: account.createdAtMs,
  lastSignInAtMs: account.lastSignInAtMs,
  mustChangePassword: account.passwordEndsAtMs !== null,
});

const USER_NOT_FOUND = failure("notFound", "user not found");
const LAST_ADMIN = failure(
  "refused",
  "cannot remove or demote the last global admin",
  "make another user a global admin first",
);

export interface WithPassword {
  readonly person: PersonView;
  readonly password: string;
}

export class Accounts {
  readonly #deps: UserDeps;

  constructor(deps: UserDeps) {
    this.#deps = deps;
  }

  async list(): Promise<readonly PersonView[]> {
    const found = await this.#deps.records.accounts.list(EVERYWHERE);
    return found.map(({ id, value }) => viewOf(id, value));
  }

  async find(id: string): Promise<PersonView | null> {
    const found = await this.#deps.records.accounts.read(EVERYWHERE, id);
    return found === null ? null : viewOf(id, found.value);
  }

  async hasAdmin(): Promise<boolean> {
    const { accounts } = this.#deps.records;
    return await accounts.some(EVERYWHERE, ({ grants }) => roleIn(grants, null) === "admin");
  }

  /**
   * `endsAtMs` is the expiry of a temporary password, or null if the user chose the password and is
   * signing in now. Returns null if the name is taken.
   */
  async add(
    name: string,
    grants: Grants,
    password: AccountRecord["password"],
    endsAtMs: number | null,
    lineage: string[] = [],
  ): Promise<AccountRecord | null> {
    const { records, clock, random } = this.#deps;
    const nowMs = clock.nowMs();
    const account: AccountRecord = {
      name,
      kind: "local",
      grants,
      password,
      passwordEndsAtMs: endsAtMs,
      serial: random.id("account"),
      sessionStamp: random.id("stamp"),
      browsers: [],
      createdAtMs: nowMs,
      lastSignInAtMs: endsAtMs === null ? nowMs : null,
      lineage,
    };
    const isNew = await records.accounts.write(EVERYWHERE, localId(name), 0, account);
    return isNew ? account : null;
  }

  /** Creates an account with a temporary password, which cannot be retrieved later. */
  async invite(
    name: string,
    grants: Grants,
    lineage: string[] = [],
  ): Promise<Result<WithPassword, ApiFailure>> {
    const { records, clock, passwords, random } = this.#deps;
    const ids = await records.accounts.ids(EVERYWHERE);
    if (ids.filter((id) => id.startsWith(localId(""))).length >= LOCAL_ACCOUNTS_MAX) {
      const remedy = "remove unused users with mirrorfarm user remove, or use an identity provider";
      return err(failure("tooMany", `account limit reached (${LOCAL_ACCOUNTS_MAX})`, remedy));
    }
    const password = generateSecret(random).slice(0, 24);
    const hash = await passwords.hash(password);
    if (!hash.ok) return hash;
    const endsAtMs = clock.nowMs() + TEMPORARY_PASSWORD_MS;
    const account = await this.add(name, grants, hash.value, endsAtMs, lineage);
    if (account === null)
      return err(inField("name", failure("conflict", `user ${name} already exists`)));
    return ok({ person: viewOf(localId(name), account), password });
  }

  async setGrants(id: string, grants: Grants): Promise<Result<PersonView, ApiFailure>> {
    if (roleIn(grants, null) !== "admin" && (await this.#isLastAdmin(id))) return err(LAST_ADMIN);
    return this.#change(id, (current) =>
      current.kind === "local"
        ? ok(unlessSame(current, { ...current, grants }))
        : err(failure("refused", "this user's roles are managed by the identity provider")),
    );
  }

  /** Ends all sessions. API keys stay valid, because the old password does not reveal them. */
  async resetPassword(
    id: string,
    lineage: string[] = [],
  ): Promise<Result<WithPassword, ApiFailure>> {
    const { clock, passwords, random } = this.#deps;
    const password = generateSecret(random).slice(0, 24);
    const hash = await passwords.hash(password);
    if (!hash.ok) return hash;
    const changed = await this.#change(id, (current) =>
      current.kind === "local"
        ? ok({
            ...current,
            password: hash.value,
            passwordEndsAtMs: clock.nowMs() + TEMPORARY_PASSWORD_MS,
            sessionStamp: random.id("stamp"),
            browsers: [],
            lineage: joinLineages(current.lineage, lineage),
          })
        : err(failure("refused", "this user's password is managed by the identity provider")),
    );
    return changed.ok ? ok({ person: changed.value, password }) : changed;
  }

  /** Ends all of the user's sessions, including the calling one. */
  async changePassword(
    id: string,
    change: { readonly current: string; readonly next: string },
  ): Promise<Result<PersonView, ApiFailure>> {
    const { records, passwords, random } = this.#deps;
    const found = await records.accounts.read(EVERYWHERE, id);
    if (found === null || found.value.password === null) return err(USER_NOT_FOUND);
    const { name, password } = found.value;
    const problem = validatePassword(change.next, name, "next");
    if (problem !== null) return err(problem);
    const matches = await passwords.verify(change.current, password);
    if (!matches.ok) return matches;
    if (!matches.value)
      return err(inField("current", failure("forbidden", "the current password is incorrect")));
    if (change.next === change.current)
      return err(invalidField("next", "the new password must differ from the current one"));
    const hash = await passwords.hash(change.next);
    if (!hash.ok) return hash;
    const sessionStamp = random.id("stamp");
    return this.#change(id, (current) =>
      current.password?.hash === password.hash
        ? ok({ ...current, password: hash.value, passwordEndsAtMs: null, sessionStamp })
        : err(failure("conflict", "the password was changed concurrently")),
    );
  }

  /** Also invalidates the account's sessions, and deletes its API keys. */
  async remove(id: string): Promise<Result<null, ApiFailure>> {
    const found = await this.#deps.records.accounts.read(EVERYWHERE, id);
    if (found === null) return err(USER_NOT_FOUND);
    if (await this.#isLastAdmin(id)) return err(LAST_ADMIN);
    const { accounts, keys } = this.#deps.records;
    if (!(await accounts.remove(EVERYWHERE, id, found.version)))
      return err(failure("contended", "the user was changed concurrently", "try again"));
    await rewrite(keys, (key) => (key.accountSerial === found.value.serial ? null : key));
    return ok(null);
  }

  async #isLastAdmin(id: string): Promise<boolean> {
    const admins = (await this.list()).filter(({ grants }) => roleIn(grants, null) === "admin");
    return admins.length === 1 && admins[0]?.id === id;
  }

  async #change(
    id: string,
    decide: (current: AccountRecord) => Result<AccountRecord, ApiFailure>,
  ): Promise<Result<PersonView, ApiFailure>> {
    const changed = await this.#deps.records.accounts.change(EVERYWHERE, id, (current) =>
      current === null ? err(USER_NOT_FOUND) : decide(current),
    );
    return changed.ok ? ok(viewOf(id, changed.value)) : changed;
  }
}
