import { type Grants, grantsText } from "#model/contract/access/grants.ts";
import type { Descendants } from "#model/contract/access/users.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { accessApi } from "#model/contract/routes/access.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { localId } from "../../access/users/accounts.ts";
import { descendantsOf } from "../../access/users/descendants.ts";
import { CREATOR_REVOKED, lineageFrom } from "../../access/users/lineage.ts";
import { pageOf } from "../../state/paging.ts";
import { EVERYWHERE } from "../../state/records.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { asUser, type Caller } from "../http/caller.ts";
import { line } from "../http/command-lines.ts";
import { type Route, route } from "../http/route.ts";

const nameOf = (id: string): string => shellWord(id.replace(/^local:/, ""));
const roleOption = (grants: Grants): readonly string[] => ["--role", shellWord(grantsText(grants))];
const isSelf = (caller: Caller, id: string): boolean =>
  caller.kind === "person" && caller.id === id;

/** For the audit log. Other account fields change automatically or appear in the command. */
export async function grantsOf({ accounts }: ApiDeps["users"], id: string) {
  const user = await accounts.find(id);
  return user === null ? null : { grants: user.grants };
}

export const userRoutes = (deps: ApiDeps): readonly Route[] => [
  listRoute(deps),
  inviteRoute(deps),
  grantsRoute(deps),
  resetRoute(deps),
  removeRoute(deps),
  descendantsRoute(deps),
];

const listRoute = ({ users }: ApiDeps): Route =>
  route(accessApi.listUsers, {
    summary: "Lists users.",
    async handle({ query }) {
      // Two users of an identity provider can have the same name.
      const all = await users.accounts.list();
      const { items, next } = pageOf(all, query, ({ name, id }) => `${name} ${id}`);
      return ok({ people: items, next });
    },
  });

const inviteRoute = ({ users }: ApiDeps): Route =>
  route(accessApi.createUser, {
    summary: "Creates a user. The temporary password is shown once.",
    change: {
      command: ({ body }) => line(null, "user", "create", body.name, ...roleOption(body.grants)),
      readState: ({ body }) => grantsOf(users, localId(body.name)),
    },
    async handle({ body, caller }) {
      const lineage = await lineageFrom(users.deps.records, asUser(caller));
      if (lineage === null) return err(CREATOR_REVOKED);
      return users.accounts.invite(body.name, body.grants, lineage);
    },
  });

const grantsRoute = ({ users }: ApiDeps): Route =>
  route(accessApi.setGrants, {
    summary: "Sets a user's roles, which also limit their API keys.",
    change: {
      command: ({ params, body }) =>
        line(null, "user", "grant", nameOf(params.id), ...roleOption(body.grants)),
      readState: ({ params }) => grantsOf(users, params.id),
      recordVersion: ({ params }) => users.deps.records.accounts.version(EVERYWHERE, params.id),
    },
    async handle({ params, body, caller }) {
      if (isSelf(caller, params.id)) {
        return err(failure("refused", "you cannot change your own role", "ask another admin"));
      }
      return users.accounts.setGrants(params.id, body.grants);
    },
  });

const resetRoute = ({ users }: ApiDeps): Route =>
  route(accessApi.resetPassword, {
    summary: "Issues a new temporary password, shown once, and ends the user's sessions.",
    change: { command: ({ params }) => line(null, "user", "reset-password", nameOf(params.id)) },
    async handle({ params, caller }) {
      const lineage = await lineageFrom(users.deps.records, asUser(caller));
      if (lineage === null) return err(CREATOR_REVOKED);
      return users.accounts.resetPassword(params.id, lineage);
    },
  });

const removeRoute = ({ users }: ApiDeps): Route =>
  route(accessApi.removeUser, {
    summary: "Removes a user and revokes their sessions and API keys immediately.",
    change: {
      command: ({ params }) => line(null, "user", "remove", nameOf(params.id)),
      readState: ({ params }) => grantsOf(users, params.id),
    },
    async handle({ params, caller }) {
      if (isSelf(caller, params.id)) {
        return err(failure("refused", "you cannot remove your own account", "ask another admin"));
      }
      const remaining = await findDescendants(users, caller, params.id);
      if (!remaining.ok) return remaining;
      const removed = await users.accounts.remove(params.id);
      return removed.ok ? ok({ remaining: remaining.value }) : removed;
    },
  });

const descendantsRoute = ({ users }: ApiDeps): Route =>
  route(accessApi.userDescendants, {
    summary: "Returns the users that a user created, directly or indirectly, and their API keys.",
    handle: ({ params, caller }) => findDescendants(users, caller, params.id),
  });

async function findDescendants(
  users: ApiDeps["users"],
  caller: Caller,
  id: string,
): Promise<Result<Descendants, ApiFailure>> {
  const account = await users.deps.records.accounts.read(EVERYWHERE, id);
  if (account === null) return err(failure("notFound", "user not found"));
  return ok(await descendantsOf(users, asUser(caller), account.value.serial));
}
