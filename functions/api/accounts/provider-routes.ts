import { ProviderView } from "#model/contract/access/users.ts";
import { failure } from "#model/contract/errors.ts";
import { accessApi } from "#model/contract/routes/access.ts";
import { sessionApi } from "#model/contract/routes/session.ts";
import { err, ok } from "#model/shared/result.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { line, providerCommandLine } from "../http/command-lines.ts";
import { isLoopbackRequest } from "../http/cookies.ts";
import { type Route, route, routeWithHeaders } from "../http/route.ts";
import { openSession } from "./session-routes.ts";

/** Time allowed for the round trip through the provider. */
const SIGN_IN_MS = 10 * 60_000;

type Header = (name: string) => string | undefined;
/** The console's callback page. The browser guard has already validated the Host header. */
const redirectUrl = (header: Header): string =>
  `${isLoopbackRequest(header) ? "http" : "https"}://${header("host")}/signed-in`;

export const providerRoutes = (deps: ApiDeps): readonly Route[] => [
  beginRoute(deps),
  finishRoute(deps),
  ...settingsRoutes(deps),
];

const beginRoute = ({ users, cookies }: ApiDeps): Route =>
  routeWithHeaders(sessionApi.startProviderSignIn, {
    summary: "Returns the identity provider's sign-in URL.",
    change: null,
    async handle({ header }) {
      const begun = await users.provider.begin(redirectUrl(header));
      if (!begun.ok) return begun;
      const { url, cookie } = begun.value;
      return ok({
        value: { url },
        cookies: [cookies.write(header, "provider", cookie, SIGN_IN_MS)],
      });
    },
  });

const finishRoute = (deps: ApiDeps): Route =>
  routeWithHeaders(sessionApi.finishProviderSignIn, {
    summary: "Completes single sign-on and creates a session in the browser that started it.",
    change: null,
    async handle({ header, body, address, requestId }) {
      const { users, cookies, audit } = deps;
      const cookie = cookies.read(header, "provider");
      const id = await users.provider.finish(redirectUrl(header), body.query, cookie);
      if (!id.ok) return err({ ...id.error, logNote: "sign-in failed (identity provider)" });
      const opened = await openSession(deps, header, id.value, null);
      if (!opened.ok) return opened;
      const name = (await users.accounts.find(id.value))?.name ?? "";
      await audit.append({
        actor: `person:${name}`,
        actorId: id.value,
        address,
        requestId,
        clusterId: null,
        command: "sign in",
        outcome: "done",
        changes: [],
      });
      const clearedCookie = cookies.write(header, "provider", "", 0);
      return ok({ value: {}, cookies: [...opened.value.cookies, clearedCookie] });
    },
  });

const settingsRoutes = ({ users }: ApiDeps): readonly Route[] => {
  const readSettings = async () => {
    const settings = await users.provider.settings();
    return settings === null ? null : ProviderView.parse(settings);
  };
  return [
    route(accessApi.getProvider, {
      summary: "Returns the identity provider settings, without the client secret.",
      handle: async () => ok({ provider: await readSettings() }),
    }),
    route(accessApi.setProvider, {
      summary: "Configures the identity provider and maps its groups to roles.",
      change: {
        command: ({ body }) => providerCommandLine(body),
        readState: readSettings,
        recordVersion: () => users.provider.version(),
      },
      handle: ({ body }) => users.provider.configure(body),
    }),
    route(accessApi.removeProvider, {
      summary: "Removes the identity provider and disables single sign-on.",
      change: { command: () => line(null, "provider", "remove"), readState: readSettings },
      async handle() {
        if (await users.provider.remove()) return ok({});
        return err(failure("notFound", "no identity provider is configured"));
      },
    }),
  ];
};
