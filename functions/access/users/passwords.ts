/**
 * Passwords are stored as scrypt hashes (RFC 7914) with their parameters, so that the cost can be
 * raised later. An unknown user is checked against a dummy hash, so timing does not reveal which
 * users exist.
 */
import { randomBytes, type ScryptOptions, scrypt, timingSafeEqual } from "node:crypto";
import * as z from "zod/mini";
import { PASSWORD_LENGTH_MIN } from "#model/contract/access/users.ts";
import { type ApiFailure, failure, invalidField } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";

export const PasswordHash = z.object({
  cost: z.int(),
  blockSize: z.int(),
  parallelization: z.int(),
  /** Salt and hash are base64url. */
  salt: z.string(),
  hash: z.string(),
});
export type PasswordHash = z.infer<typeof PasswordHash>;
export type PasswordCost = Pick<PasswordHash, "cost" | "blockSize" | "parallelization">;

/** Costs 128 MiB of memory and a few hundred milliseconds per hash. */
const COST: PasswordCost = { cost: 2 ** 17, blockSize: 8, parallelization: 1 };
const HASH_BYTES = 32;
/** Hashes are computed one at a time to limit memory. Callers beyond this queue length are rejected. */
const WAITING_MAX = 20;

const BUSY = failure("tooMany", "too many concurrent sign-ins", "try again in a few seconds");

export class Passwords {
  readonly #cost: PasswordCost;
  readonly #dummyHash: PasswordHash;
  #waiting = 0;
  #last: Promise<unknown> = Promise.resolve();

  constructor(cost: PasswordCost = COST) {
    this.#cost = cost;
    const random = () => randomBytes(HASH_BYTES).toString("base64url");
    this.#dummyHash = { ...cost, salt: random(), hash: random() };
  }

  async hash(password: string): Promise<Result<PasswordHash, ApiFailure>> {
    const salt = randomBytes(16).toString("base64url");
    const derived = await this.#derive(password, { ...this.#cost, salt });
    return derived.ok
      ? ok({ ...this.#cost, salt, hash: derived.value.toString("base64url") })
      : derived;
  }

  /** `stored` is null for an unknown user. */
  async verify(
    password: string,
    stored: PasswordHash | null,
  ): Promise<Result<boolean, ApiFailure>> {
    const expected = stored ?? this.#dummyHash;
    const derived = await this.#derive(password, expected);
    if (!derived.ok) return derived;
    const isSame = timingSafeEqual(derived.value, Buffer.from(expected.hash, "base64url"));
    return ok(isSame && stored !== null);
  }

  /** Whether the hash has weaker parameters than the current ones. */
  isOutdated({ cost, blockSize, parallelization }: PasswordHash): boolean {
    const current = this.#cost;
    return (
      cost * blockSize * parallelization <
      current.cost * current.blockSize * current.parallelization
    );
  }

  async #derive(
    password: string,
    { salt, ...cost }: PasswordCost & { readonly salt: string },
  ): Promise<Result<Buffer, ApiFailure>> {
    if (this.#waiting >= WAITING_MAX) return err(BUSY);
    this.#waiting += 1;
    const { cost: N, blockSize: r, parallelization: p } = cost;
    const options = { N, r, p, maxmem: 129 * N * r + 1_048_576 };
    // Keyboards can produce different Unicode forms of the same text.
    const derived = this.#last.then(() => derive(password.normalize("NFKC"), salt, options));
    this.#last = derived.catch(() => {});
    try {
      return ok(await derived);
    } finally {
      this.#waiting -= 1;
    }
  }
}

const derive = (password: string, salt: string, options: ScryptOptions): Promise<Buffer> =>
  new Promise((resolve, reject) => {
    scrypt(password, Buffer.from(salt, "base64url"), HASH_BYTES, options, (error, key) => {
      if (error === null) resolve(key);
      else reject(error);
    });
  });

/** Rejects short and trivially guessable passwords. Returns null for an acceptable one. */
export function validatePassword(
  password: string,
  name: string,
  field = "password",
): ApiFailure | null {
  const text = password.normalize("NFKC").toLowerCase();
  const letters = [...text];
  if (letters.length < PASSWORD_LENGTH_MIN) {
    return invalidField(field, `the password must have at least ${PASSWORD_LENGTH_MIN} characters`);
  }
  const rest = text.replaceAll(name.toLowerCase(), "").replaceAll("mirrorfarm", "");
  if (new Set(rest).size >= 5) return null;
  return invalidField(field, "this password is too easy to guess", "use several unrelated words");
}
