import * as z from "zod/mini";
import { allowing } from "#model/shared/validation.ts";
import { Count, Id, Sentence, UnixMs, Word } from "../common.ts";
import { ACTOR_STATUS } from "./actors.ts";
import { Grants } from "./grants.ts";

/** The actor name for requests made with the machine secret. */
export const MACHINE_NAME = "machine-key";
/** Appears in events as `person:NAME`. Only names from an identity provider contain `@`. */
export const LocalName = z.string().check(
  z.regex(
    /^[a-z0-9][a-z0-9._-]{0,39}$/,
    allowing("1 to 40 lowercase letters, digits and . _ -, starting with a letter or digit"),
  ),
  z.refine((name) => name !== MACHINE_NAME, "this name is reserved: choose another"),
);
const KeyName = z
  .string()
  .check(
    z.regex(
      /^[A-Za-z0-9][A-Za-z0-9._-]{0,39}$/,
      allowing("1 to 40 letters, digits and . _ -, starting with a letter or digit"),
    ),
  );
export const PASSWORD_LENGTH_MIN = 12;
/** Only bounded here. The password policy applies when a password is set, not at sign-in. */
const Password = z.string().check(z.minLength(1), z.maxLength(200));

/** The available sign-in methods. */
export const SignInWays = z.object({
  /** No admin exists yet, so the setup token is required. */
  isFirstRun: z.boolean(),
  /** Name of the identity provider, if there is one. */
  provider: z.nullable(Word),
});
export type SignInWays = z.infer<typeof SignInWays>;

export const FirstAdminRequest = z.object({
  token: z.string().check(z.maxLength(100)),
  name: LocalName,
  password: Password,
});
export const SignInRequest = z.object({
  name: z.string().check(z.maxLength(100)),
  password: Password,
});
/** The query string of the provider's redirect. */
export const ProviderAnswer = z.object({ query: z.string().check(z.maxLength(8000)) });
export const ProviderUrl = z.object({ url: z.string() });
const ShortText = z.string().check(z.minLength(1), z.maxLength(300));
/** An OpenID Connect provider. Its groups determine each user's roles. */
export const ProviderSettings = z.object({
  /** The label of the sign-in button. */
  name: Word,
  /** `https://…`, exactly as the provider writes it in its tokens. */
  issuer: z.url({ protocol: /^https?$/ }).check(z.maxLength(500)),
  clientId: ShortText,
  /** Absent for a public client. Write-only: omit it to keep the same issuer's stored secret. */
  clientSecret: z.optional(ShortText),
  /** `openid profile email` when absent. */
  scope: z.optional(ShortText),
  /** The claim that lists a user's groups; `groups` by default. */
  groupsClaim: z.optional(ShortText),
  /** A user in several groups gets the union of their roles. */
  groups: z.record(ShortText, Grants),
});
export type ProviderSettings = z.infer<typeof ProviderSettings>;
export const ProviderView = z.omit(ProviderSettings, { clientSecret: true });
export const ProviderChoice = z.object({ provider: z.nullable(ProviderView) });

export const PasswordChange = z.object({ current: Password, next: Password });

export const Me = z.object({
  id: Id,
  name: Word,
  grants: Grants,
  /** The user has a temporary password, and has no access until it is changed. */
  mustChangePassword: z.boolean(),
  /** True for local accounts. */
  hasPassword: z.boolean(),
  version: Word,
  storeId: Id,
});
export type Me = z.infer<typeof Me>;

export const PersonView = z.object({
  id: Id,
  name: Word,
  kind: z.enum(["local", "provider"]),
  grants: Grants,
  createdAtMs: UnixMs,
  lastSignInAtMs: z.nullable(UnixMs),
  mustChangePassword: z.boolean(),
});
export type PersonView = z.infer<typeof PersonView>;
export const PeopleList = z.object({ people: z.array(PersonView) });
export const NewPerson = z.object({ name: LocalName, grants: Grants });
export const NewGrants = z.object({ grants: Grants });
/** The password is shown only here, and must be changed at the first sign-in. */
export const PersonWithPassword = z.object({ person: PersonView, password: z.string() });

export const KEY_MS_MAX = 366 * 24 * 3_600_000;
export const KeyView = z.object({
  id: Id,
  name: Word,
  /** The requested roles. The owner's current roles further limit them. */
  grants: Grants,
  madeBy: Word,
  /** The owner's user id. */
  ownerId: Id,
  createdAtMs: UnixMs,
  expiresAtMs: UnixMs,
  /** Accurate to an hour; null if never used. */
  lastUsedAtMs: z.nullable(UnixMs),
});
export type KeyView = z.infer<typeof KeyView>;
export const KeyList = z.object({ keys: z.array(KeyView) });
export const NewKey = z.object({
  name: KeyName,
  grants: Grants,
  expiresInMs: Count.check(z.minimum(60_000), z.maximum(KEY_MS_MAX)),
});
/** The secret is shown only here. */
export const KeyWithSecret = z.object({ key: KeyView, secret: z.string() });

/** What a key or user has created, directly or through other keys and users. */
export const Descendants = z.object({
  keys: z.array(KeyView),
  /** Includes users whose password it has reset. */
  users: z.array(PersonView),
  /** Keys that it could have created before release 0.5.0, which began to record creators. */
  possibleKeys: z.array(KeyView),
});
export type Descendants = z.infer<typeof Descendants>;
export const RevokeKeyQuery = z.object({
  /** Also revokes the keys that the key created, even if the key itself is already gone. */
  cascade: z.optional(z.enum(["true", "false"])),
});
export const RevokedAccess = z.object({
  /** The descendants that still have access. */
  remaining: Descendants,
});
export const RevokedKey = z.extend(RevokedAccess, { alsoRevoked: z.array(KeyView) });

/** One changed field. Null means that the field was absent. */
const AuditDifference = z.object({
  path: z.string(),
  before: z.nullable(z.string()),
  after: z.nullable(z.string()),
});
export type AuditDifference = z.infer<typeof AuditDifference>;

export const AuditDraft = z.object({
  atMs: UnixMs,
  /** `person:ann`, followed by `/KEY` if an API key was used. */
  actor: z.string().check(z.maxLength(100)),
  actorId: Id,
  /** The client's address. */
  address: z.string().check(z.maxLength(100)),
  clusterId: z.nullable(Word),
  /** The equivalent CLI command. */
  command: Sentence,
  /** `unknown`: the change may or may not have been applied. */
  outcome: z.enum(["done", "unknown"]),
  requestId: Id,
  changes: z.array(AuditDifference),
});
export type AuditDraft = z.infer<typeof AuditDraft>;
export const AuditEntry = z.extend(AuditDraft, { seq: Count, ...ACTOR_STATUS });
export type AuditEntry = z.infer<typeof AuditEntry>;
export const AuditQuery = z.object({
  /** Returns entries below this sequence number; by default the newest. */
  before: z.optional(z.coerce.number().check(z.minimum(1), z.maximum(Number.MAX_SAFE_INTEGER))),
  limit: z.optional(z.coerce.number().check(z.minimum(1), z.maximum(200))),
});
/** Newest first. Pass `before` to get the next page; it is null on the last one. */
export const AuditPage = z.object({
  entries: z.array(AuditEntry),
  before: z.nullable(Count),
});
export type AuditPage = z.infer<typeof AuditPage>;
