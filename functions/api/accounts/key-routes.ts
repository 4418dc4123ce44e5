/** Users manage their own API keys. Global admins manage all keys. */

import { grantsText } from "#model/contract/access/grants.ts";
import type { Descendants, KeyView } from "#model/contract/access/users.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { accessApi } from "#model/contract/routes/access.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { descendantsOf, revokeDescendants } from "../../access/users/descendants.ts";
import type { User } from "../../access/users/user.ts";
import { pageOf } from "../../state/paging.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { asUser } from "../http/caller.ts";
import { line, time } from "../http/command-lines.ts";
import { type Route, route } from "../http/route.ts";

export const keyRoutes = ({ users }: ApiDeps): readonly Route[] => [
  route(accessApi.listKeys, {
    summary: "Lists the caller's API keys with their last use. Global admins see all keys.",
    async handle({ caller, query }) {
      const keys = await users.keys.managedBy(asUser(caller));
      const { items, next } = pageOf(keys, query, ({ id }) => id);
      return ok({ keys: items, next });
    },
  }),
  route(accessApi.createKey, {
    summary: "Creates an API key with at most the caller's permissions. The secret is shown once.",
    change: {
      command: ({ body: { name, grants, expiresInMs } }) => {
        const role = shellWord(grantsText(grants));
        return line(null, "key", "create", name, "--role", role, "--for", time(expiresInMs));
      },
      readState: async (_request, response) => (response === null ? null : { id: response.key.id }),
    },
    handle: ({ body, caller }) => users.keys.make(asUser(caller), body),
  }),
  route(accessApi.revokeKey, {
    summary: "Revokes an API key immediately, and names or also revokes the keys that it created.",
    change: {
      command: ({ params, query }) =>
        line(null, "key", "revoke", params.id, ...(query.cascade === "true" ? ["--cascade"] : [])),
      async readState({ params }, response) {
        const others = response?.alsoRevoked.map(({ id, name }) => [id, name]) ?? [];
        if (others.length > 0) return { alsoRevoked: Object.fromEntries(others) };
        const found = (await users.keys.list(null)).find(({ id }) => id === params.id);
        return found === undefined ? null : { name: found.name, grants: found.grants };
      },
    },
    async handle({ params: { id }, query, caller }) {
      const user = asUser(caller);
      const isCascade = query.cascade === "true";
      const before = await findDescendants(users, user, id);
      if (!before.ok) return before;
      if (!(await users.keys.revoke(id, null)) && !isCascade) return err(KEY_NOT_FOUND);
      const alsoRevoked = isCascade ? await revokeDescendants(users, user, id) : [];
      const { possibleKeys } = before.value;
      return ok({
        alsoRevoked,
        remaining: { ...(await descendantsOf(users, user, id)), possibleKeys },
      });
    },
  }),
  route(accessApi.keyDescendants, {
    summary: "Returns the keys and users that an API key created, directly or indirectly.",
    handle: ({ params, caller }) => findDescendants(users, asUser(caller), params.id),
  }),
];

const KEY_NOT_FOUND = failure(
  "notFound",
  "API key not found, or owned by another user",
  "use an id from mirrorfarm key ls",
);

/** Succeeds if the caller manages the key, or if the key is gone and has left descendants. */
async function findDescendants(
  users: ApiDeps["users"],
  user: User,
  id: string,
): Promise<Result<Descendants, ApiFailure>> {
  const isAmong = (keys: readonly KeyView[]): boolean => keys.some((key) => key.id === id);
  const found = await descendantsOf(users, user, id);
  if (isAmong(await users.keys.managedBy(user))) return ok(found);
  if (isAmong(await users.keys.list(user.id))) {
    const message = `key ${id} has permissions that the calling key lacks`;
    return err(failure("forbidden", message, "sign in, or use a key with those permissions"));
  }
  // A lineage also holds account serials.
  const isGone = id.startsWith("key") && !isAmong(await users.keys.list(null));
  return isGone && found.keys.length + found.users.length > 0 ? ok(found) : err(KEY_NOT_FOUND);
}
