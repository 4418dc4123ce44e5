/** Creates the first admin of a new control plane with a one-time setup token. */

import { EVERY_CLUSTER } from "#model/contract/access/grants.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { type Accounts, localId } from "./accounts.ts";
import { validatePassword } from "./passwords.ts";
import { generateSecret, sha256, type UserDeps } from "./user.ts";

const TOKEN_MS = 24 * 3_600_000;
const ID = "token";

const BAD_TOKEN = failure(
  "badToken",
  "invalid setup token: already used, expired, or replaced by a newer one",
  "restart the control plane for a new token, or ask an admin for an account",
);

export class FirstRun {
  readonly #deps: UserDeps;
  readonly #accounts: Accounts;

  constructor(deps: UserDeps, accounts: Accounts) {
    this.#deps = deps;
    this.#accounts = accounts;
  }

  /** Replaces any earlier token. Returns null once an admin exists. */
  async makeToken(): Promise<string | null> {
    const { records, clock, random } = this.#deps;
    if (await this.#accounts.hasAdmin()) return null;
    const token = generateSecret(random);
    const expiresAtMs = clock.nowMs() + TOKEN_MS;
    const record = { tokenHash: sha256(token), expiresAtMs, usedBy: null };
    const stored = await records.firstRun.change(EVERYWHERE, ID, () => ok(record));
    return stored.ok ? token : null;
  }

  /**
   * A conditional write claims the token before the account is created, so only one of two
   * concurrent requests wins. After a crash between the two writes, the same user name can retry.
   */
  async makeAdmin(request: {
    readonly token: string;
    readonly name: string;
    readonly password: string;
  }): Promise<Result<{ readonly id: string }, ApiFailure>> {
    const { records, clock, passwords } = this.#deps;
    const { token, name, password } = request;
    const isUsable = (current: { tokenHash: string; expiresAtMs: number; usedBy: string | null }) =>
      current.tokenHash === sha256(token) &&
      current.expiresAtMs > clock.nowMs() &&
      (current.usedBy === null || current.usedBy === name);
    const found = await records.firstRun.read(EVERYWHERE, ID);
    if (found === null || !isUsable(found.value)) return err(BAD_TOKEN);
    const problem = validatePassword(password, name);
    if (problem !== null) return err(problem);
    const hash = await passwords.hash(password);
    if (!hash.ok) return hash;
    const claimed = await records.firstRun.change(EVERYWHERE, ID, (current) =>
      current !== null && isUsable(current) ? ok({ ...current, usedBy: name }) : err(BAD_TOKEN),
    );
    if (!claimed.ok) return claimed;
    if (await this.#accounts.hasAdmin()) return err(BAD_TOKEN);
    const account = await this.#accounts.add(name, { [EVERY_CLUSTER]: "admin" }, hash.value, null);
    return account === null ? err(BAD_TOKEN) : ok({ id: localId(name) });
  }
}
