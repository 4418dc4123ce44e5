import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { sessionApi } from "#model/contract/routes/session.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { localId } from "../../access/users/accounts.ts";
import { signInWithPassword } from "../../access/users/password-sign-in.ts";
import { SESSION_MS } from "../../access/users/sessions.ts";
import { beginAttempt, refundAttempt } from "../../access/users/sign-in-guard.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { asUser } from "../http/caller.ts";
import { type Route, route, routeWithHeaders } from "../http/route.ts";
import { grantsOf } from "./user-routes.ts";

/** How long an account remembers a browser after its last sign-in. */
const BROWSER_MS = 400 * 24 * 3_600_000;

type Header = (name: string) => string | undefined;

/** The caller must have authenticated the account. */
export async function openSession(
  { users, cookies }: ApiDeps,
  header: Header,
  accountId: string,
  browser: string | null,
): Promise<Result<{ value: Record<string, never>; cookies: readonly string[] }, ApiFailure>> {
  const session = await users.sessions.open(accountId);
  if (session === null) return err(failure("notSignedIn", "this account is no longer active"));
  const known = browser === null ? [] : [cookies.write(header, "browser", browser, BROWSER_MS)];
  return ok({
    value: {},
    cookies: [cookies.write(header, "session", session, SESSION_MS), ...known],
  });
}

export const sessionRoutes = (deps: ApiDeps): readonly Route[] => [
  healthRoute(deps),
  signInMethodsRoute(deps),
  firstAdminRoute(deps),
  signInRoute(deps),
  signOutRoute(deps),
  meRoute(deps),
  passwordRoute(deps),
];

const healthRoute = ({ cp, version }: ApiDeps): Route =>
  route(sessionApi.health, {
    summary: "Checks the health of the control plane.",
    handle: async () => ok({ status: "ok" as const, version, storeId: cp.storeId }),
  });

const signInMethodsRoute = ({ users }: ApiDeps): Route =>
  route(sessionApi.signInWays, {
    summary: "Lists the available sign-in methods.",
    async handle() {
      const provider = await users.provider.settings();
      const isFirstRun = !(await users.accounts.hasAdmin());
      return ok({ isFirstRun, provider: provider?.name ?? null });
    },
  });

const firstAdminRoute = (deps: ApiDeps): Route =>
  routeWithHeaders(sessionApi.createFirstAdmin, {
    summary: "Creates the first admin account with the one-time setup token.",
    change: {
      command: ({ body }) => `first admin: ${body.name}`,
      readState: ({ body }) => grantsOf(deps.users, localId(body.name)),
      actor: ({ body }) => ({ id: localId(body.name), name: body.name }),
    },
    async handle({ body, header }) {
      const created = await deps.users.firstRun.makeAdmin(body);
      return created.ok ? openSession(deps, header, created.value.id, null) : created;
    },
  });

const signInRoute = (deps: ApiDeps): Route =>
  routeWithHeaders(sessionApi.signIn, {
    summary: "Signs in with user name and password, and sets the session cookie.",
    change: {
      command: () => "sign in",
      actor: ({ body }) => {
        const name = body.name.trim().toLowerCase();
        return { id: localId(name), name };
      },
    },
    async handle({ body, header, address }) {
      const browser = deps.cookies.read(header, "browser");
      const request = { ...body, address, browser };
      const signedIn = await signInWithPassword(deps.users.deps, request);
      if (!signedIn.ok) {
        const logNote = `sign-in failed for ${JSON.stringify(body.name)}`;
        return err({ ...signedIn.error, logNote });
      }
      return openSession(deps, header, signedIn.value.accountId, signedIn.value.browser);
    },
  });

const signOutRoute = ({ users, cookies }: ApiDeps): Route =>
  routeWithHeaders(sessionApi.signOut, {
    summary: "Signs out and invalidates the session on the server.",
    change: null,
    async handle({ caller, header }) {
      const { credential } = asUser(caller);
      if (credential.kind !== "session") {
        return err(failure("refused", "an API key cannot sign out", "revoke the key instead"));
      }
      await users.sessions.end(credential.accountId, credential.hash);
      return ok({ value: {}, cookies: [cookies.write(header, "session", "", 0)] });
    },
  });

const meRoute = ({ cp, users, version }: ApiDeps): Route =>
  route(sessionApi.me, {
    summary: "Returns the caller's identity and roles.",
    async handle({ caller }) {
      const { id, name, grants } = asUser(caller);
      const account = await users.accounts.find(id);
      return ok({
        id,
        name,
        grants,
        version,
        storeId: cp.storeId,
        mustChangePassword: account?.mustChangePassword ?? false,
        hasPassword: account?.kind === "local",
      });
    },
  });

const passwordRoute = (deps: ApiDeps): Route =>
  routeWithHeaders(sessionApi.changePassword, {
    summary: "Changes the caller's password and ends their other sessions.",
    change: { command: () => "change own password" },
    async handle({ caller, body, header, address }) {
      const { id, credential } = asUser(caller);
      if (credential.kind !== "session") {
        return err(
          failure("refused", "an API key cannot change a password", "sign in with your password"),
        );
      }
      // Rate-limited, so that a hijacked session cannot be used to guess the password.
      const attempt = { name: id, address, knownBrowser: credential.hash };
      const begun = await beginAttempt(deps.users.deps, attempt);
      if (!begun.ok) return begun;
      const changed = await deps.users.accounts.changePassword(id, body);
      if (!changed.ok) return changed;
      await refundAttempt(deps.users.deps, attempt);
      return openSession(deps, header, id, null);
    },
  });
