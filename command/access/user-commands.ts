import { type Command, InvalidArgumentError } from "commander";
import type * as z from "zod/mini";
import { type Grants, grantsText, parseGrants } from "#model/contract/access/grants.ts";
import type { KeyView, PersonView, PersonWithPassword } from "#model/contract/access/users.ts";
import { accessApi } from "#model/contract/routes/access.ts";
import { durationOption } from "../shared/options.ts";
import type { Session } from "../shared/session.ts";
import { age, plain, table } from "../shared/terminal.ts";
import { type RevokeOptions, removeUser, revokeKey } from "./revoke-access.ts";

const ROLE_HELP =
  "viewer, operator or admin; use CLUSTER=ROLE for one cluster, as in prod=operator,viewer";
const KEY_LIFETIME_MS = 90 * 24 * 3_600_000;

function grantsOption(text: string): Grants {
  const grants = parseGrants(text);
  if (grants === null) throw new InvalidArgumentError(`Expected ${ROLE_HELP}.`);
  return grants;
}
/** Users from an identity provider are addressed by the id that `user ls` shows. */
const userId = (name: string): string => (name.includes(":") ? name : `local:${name}`);

export function addUserAndKeyCommands(program: Command, session: Session): void {
  const user = program.command("user").description("manage users and roles");
  addUserCommands(user, session);
  addPasswordCommands(user, session);
  addKeyCommands(program.command("key").description("manage API keys"), session);
}

function addUserCommands(user: Command, session: Session): void {
  const { terminal } = session;
  const show = (view: PersonView): void =>
    terminal.out(session.json ? JSON.stringify(view) : `${view.name}: ${grantsText(view.grants)}`);
  user
    .command("ls")
    .description("list users")
    .action(async () => {
      const { people } = await session.api().call(accessApi.listUsers);
      if (session.json) return terminal.out(JSON.stringify(people));
      const rows = people.map(({ id, name, grants, lastSignInAtMs }) => [
        ...[plain(name), grantsText(grants) || "none", agoText(lastSignInAtMs, session), id],
      ]);
      terminal.out(table(["NAME", "ROLE", "LAST SIGN-IN", "ID"], rows));
    });
  user
    .command("grant <name>")
    .description("replace a user's roles")
    .requiredOption("--role <role>", ROLE_HELP, grantsOption)
    .action(async (name: string, { role: grants }: { role: Grants }) =>
      show(await session.api().call(accessApi.setGrants, { id: userId(name), body: { grants } })),
    );
  user
    .command("remove <name>")
    .description("remove a user and revoke their sessions and API keys")
    .action((name: string) => removeUser(session, userId(name), name));
}

function addPasswordCommands(user: Command, session: Session): void {
  const { terminal } = session;
  const printPassword = (created: z.infer<typeof PersonWithPassword>): void => {
    terminal.out(session.json ? JSON.stringify(created) : created.password);
    terminal.err(
      "this temporary password is shown once, expires in 7 days and must be changed at first sign-in",
    );
  };
  user
    .command("create <name>")
    .description("create a user and print a temporary password")
    .requiredOption("--role <role>", ROLE_HELP, grantsOption)
    .action(async (name: string, { role: grants }: { role: Grants }) =>
      printPassword(await session.api().call(accessApi.createUser, { body: { name, grants } })),
    );
  user
    .command("reset-password <name>")
    .description("print a new temporary password and end the user's sessions")
    .action(async (name: string) => {
      printPassword(await session.api().call(accessApi.resetPassword, { id: userId(name) }));
    });
}

function addKeyCommands(key: Command, session: Session): void {
  const { terminal } = session;
  key
    .command("create <name>")
    .description("create an API key with at most your own permissions (shown only once)")
    .requiredOption("--role <role>", ROLE_HELP, grantsOption)
    .option("--for <time>", "key lifetime, at most 366d", durationOption, KEY_LIFETIME_MS)
    .action(async (name: string, { role: grants, for: expiresInMs }: KeyOptions) => {
      const request = { name, grants, expiresInMs };
      const created = await session.api().call(accessApi.createKey, { body: request });
      terminal.out(session.json ? JSON.stringify(created) : created.secret);
    });
  key
    .command("ls")
    .description("list your API keys (admins of all clusters see every key)")
    .action(async () => {
      const { keys } = await session.api().call(accessApi.listKeys);
      if (session.json) return terminal.out(JSON.stringify(keys));
      const rows = keys.map((apiKey) => keyRow(apiKey, session));
      terminal.out(table(["NAME", "ROLE", "CREATED BY", "LAST USED", "EXPIRES", "ID"], rows));
    });
  key
    .command("revoke <id>")
    .description("revoke an API key immediately, and name the keys that it created")
    .option("--cascade", "also revoke the keys that it created, directly or indirectly")
    .option("--dry-run", "only list the keys and users that it created")
    .action((id: string, options: RevokeOptions) => revokeKey(session, id, options));
}

type KeyOptions = { readonly role: Grants; readonly for: number };

function keyRow(key: KeyView, session: Session): string[] {
  const { id, name, grants, madeBy, lastUsedAtMs, expiresAtMs } = key;
  const nowMs = session.terminal.nowMs();
  const expiresIn = expiresAtMs <= nowMs ? "expired" : age(nowMs, expiresAtMs);
  return [name, grantsText(grants), plain(madeBy), agoText(lastUsedAtMs, session), expiresIn, id];
}

const agoText = (atMs: number | null, { terminal }: Session): string =>
  atMs === null ? "never" : `${age(atMs, terminal.nowMs())} ago`;
