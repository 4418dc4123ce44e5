import { createHash } from "node:crypto";
import { EVERY_CLUSTER, type Grants } from "#model/contract/access/grants.ts";
import { MACHINE_NAME } from "#model/contract/access/users.ts";
import type { Clock, Logger, Random } from "../../state/ports.ts";
import type { Passwords } from "./passwords.ts";
import type { UserRecords } from "./records.ts";

/** Holds enough to revalidate the user later. */
export type Credential =
  | { readonly kind: "machine" }
  | { readonly kind: "session"; readonly accountId: string; readonly hash: string }
  | { readonly kind: "key"; readonly hash: string; readonly expiresAtMs: number };

export interface User {
  readonly id: string;
  /** `USER`, or `USER/KEY` for an API key. */
  readonly name: string;
  readonly grants: Grants;
  readonly credential: Credential;
}

export interface UserDeps {
  readonly records: UserRecords;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly passwords: Passwords;
}

/**
 * The machine key is an admin, because anyone who can read it could also edit the records. It
 * restores access when all passwords are lost.
 */
export const MACHINE = {
  id: "machine",
  name: MACHINE_NAME,
  grants: { [EVERY_CLUSTER]: "admin" },
} as const;

/** Lookups use hashes, so their timing does not reveal a partial match. */
export const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");

/** 256 bits, URL-safe. */
export const generateSecret = (random: Random): string =>
  Buffer.from(random.bytes(32)).toString("base64url");
