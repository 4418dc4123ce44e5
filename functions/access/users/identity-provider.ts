/**
 * OpenID Connect sign-in, using the authorization code flow with PKCE. The flow's state is in a
 * cookie, so only the browser that started it can finish it, against any process. The library
 * validates state, nonce, issuer, audience, times and signature.
 */
import { randomBytes } from "node:crypto";
import type { ClientAuth, Configuration, ServerMetadata } from "openid-client";
import type { ProviderSettings } from "#model/contract/access/users.ts";
import { type ApiFailure, failure, invalidField } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { unlessSame, type Versioned } from "../../state/collection.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { type Claims, saveProviderAccount } from "./provider-account.ts";
import type { UserDeps } from "./user.ts";

const ID = "provider";
const SCOPE = "openid profile email";
/** Timeout of one request to the provider. */
const REQUEST_SECONDS = 10;
/** Discovery is repeated because the provider's endpoints can change. */
const DISCOVERY_TTL_MS = 3_600_000;
/** State, nonce and PKCE verifier. */
const COOKIE_FORMAT = /^([\w-]{43})\.([\w-]{43})\.([\w-]{43})$/;

const NOT_CONFIGURED = failure("notFound", "no identity provider is configured");
const INVALID = failure(
  "notSignedIn",
  "invalid response from the identity provider",
  "sign in again; the control plane's log has the cause",
);
const UNREACHABLE = failure(
  "unavailable",
  "the identity provider is unreachable",
  "try again later",
);

const isLoopback = (url: string): boolean =>
  ["localhost", "127.0.0.1", "[::1]"].includes(new URL(url).hostname);

/** Loaded lazily, because most sign-ins use a password. */
const library = () => import("openid-client");

export interface StartedSignIn {
  readonly url: string;
  /** The cookie value to pass to `finish`. */
  readonly cookie: string;
}

export class IdentityProvider {
  readonly #deps: UserDeps;
  #cached: {
    readonly version: number;
    readonly atMs: number;
    readonly value: Configuration;
  } | null = null;

  constructor(deps: UserDeps) {
    this.#deps = deps;
  }

  #read(): Promise<Versioned<ProviderSettings> | null> {
    return this.#deps.records.provider.read(EVERYWHERE, ID);
  }

  async settings(): Promise<ProviderSettings | null> {
    return (await this.#read())?.value ?? null;
  }

  async version(): Promise<number> {
    return (await this.#read())?.version ?? 0;
  }

  /** An omitted client secret is retained, unless the issuer or client id changes. */
  async configure(settings: ProviderSettings): Promise<Result<ProviderSettings, ApiFailure>> {
    if (settings.issuer.startsWith("http:") && !isLoopback(settings.issuer)) {
      return err(invalidField("issuer", `invalid issuer ${settings.issuer}: use an https:// URL`));
    }
    return this.#deps.records.provider.change(EVERYWHERE, ID, (current) => {
      const isSame = current?.issuer === settings.issuer && current.clientId === settings.clientId;
      const clientSecret = settings.clientSecret ?? (isSame ? current.clientSecret : undefined);
      return ok(unlessSame(current, { ...settings, clientSecret }));
    });
  }

  async remove(): Promise<boolean> {
    const found = await this.#read();
    return found !== null && this.#deps.records.provider.remove(EVERYWHERE, ID, found.version);
  }

  async begin(redirectUrl: string): Promise<Result<StartedSignIn, ApiFailure>> {
    const found = await this.#read();
    if (found === null) return err(NOT_CONFIGURED);
    const { buildAuthorizationUrl, calculatePKCECodeChallenge } = await library();
    const configuration = await this.#configuration(found);
    if (!configuration.ok) return configuration;
    const [state, nonce, verifier] = [secret(), secret(), secret()];
    const url = buildAuthorizationUrl(configuration.value, {
      redirect_uri: redirectUrl,
      scope: found.value.scope ?? SCOPE,
      state,
      nonce,
      code_challenge: await calculatePKCECodeChallenge(verifier),
      code_challenge_method: "S256",
    });
    return ok({ url: url.href, cookie: `${state}.${nonce}.${verifier}` });
  }

  /** `query` is the query string of the provider's redirect back to the control plane. */
  async finish(
    redirectUrl: string,
    query: string,
    cookie: string | null,
  ): Promise<Result<string, ApiFailure>> {
    const found = await this.#read();
    if (found === null) return err(NOT_CONFIGURED);
    const [, state = "", nonce = "", verifier = ""] = COOKIE_FORMAT.exec(cookie ?? "") ?? [];
    if (state === "") {
      return err(
        failure(
          "notSignedIn",
          "this sign-in expired or was started in another browser",
          "sign in again",
        ),
      );
    }
    const configuration = await this.#configuration(found);
    if (!configuration.ok) return configuration;
    const url = new URL(redirectUrl);
    url.search = query;
    try {
      const checks = { expectedState: state, expectedNonce: nonce, pkceCodeVerifier: verifier };
      const claims = await fetchClaims(configuration.value, url, checks, found.value);
      return await saveProviderAccount(this.#deps, found.value, claims);
    } catch (thrown) {
      return err(this.#invalidResponse(thrown));
    }
  }

  async #configuration(
    found: Versioned<ProviderSettings>,
  ): Promise<Result<Configuration, ApiFailure>> {
    const nowMs = this.#deps.clock.nowMs();
    const cached = this.#cached;
    if (cached?.version === found.version && nowMs - cached.atMs < DISCOVERY_TTL_MS)
      return ok(cached.value);
    try {
      const value = await discover(found.value);
      this.#cached = { version: found.version, atMs: nowMs, value };
      return ok(value);
    } catch (thrown) {
      this.#deps.logger.log("E", `identity provider ${found.value.issuer}: ${String(thrown)}`);
      return err(UNREACHABLE);
    }
  }

  /** The library's error codes and messages contain no tokens, so they are safe to log. */
  #invalidResponse(thrown: unknown): ApiFailure {
    if (!(thrown instanceof Error) || !("code" in thrown)) throw thrown;
    const reason = "error" in thrown ? ` (${String(thrown.error).slice(0, 100)})` : "";
    this.#deps.logger.log(
      "E",
      `identity provider: ${String(thrown.code)} ${thrown.message}${reason}`,
    );
    return INVALID;
  }
}

const secret = (): string => randomBytes(32).toString("base64url");

/** `preferPost`: send the secret in the body if the provider supports that, otherwise by HTTP Basic. */
async function discover(settings: ProviderSettings, preferPost = true): Promise<Configuration> {
  const oidc = await library();
  const { issuer, clientId, clientSecret } = settings;
  const authenticate: ClientAuth = (server, ...request) => {
    const method =
      preferPost && supportsPost(server) ? oidc.ClientSecretPost : oidc.ClientSecretBasic;
    return (clientSecret === undefined ? oidc.None() : method(clientSecret))(server, ...request);
  };
  return oidc.discovery(new URL(issuer), clientId, undefined, authenticate, {
    timeout: REQUEST_SECONDS,
    execute: [
      // Verify the signature even though the token comes directly from the provider.
      oidc.enableNonRepudiationChecks,
      ...(isLoopback(issuer) ? [oidc.allowInsecureRequests] : []),
    ],
  });
}

const supportsPost = (server: ServerMetadata): boolean =>
  server.token_endpoint_auth_methods_supported?.includes("client_secret_post") === true;

/** RFC 6749, section 5.2. The authorization code has not been used in that case. */
const isClientRejected = (thrown: unknown): boolean =>
  thrown instanceof Error &&
  (("status" in thrown && thrown.status === 401) ||
    ("error" in thrown &&
      ["invalid_client", "unauthorized_client"].includes(String(thrown.error))));

/** Some providers put groups in the ID token, others only in UserInfo. */
async function fetchClaims(
  configuration: Configuration,
  url: URL,
  checks: { expectedState: string; expectedNonce: string; pkceCodeVerifier: string },
  settings: ProviderSettings,
): Promise<Claims> {
  const { groupsClaim = "groups", clientSecret } = settings;
  const { authorizationCodeGrant, fetchUserInfo } = await library();
  // Google does not percent-decode Basic credentials, so POST comes first. Other providers advertise
  // both methods but accept only the one that the client was registered with.
  const tokens = await authorizationCodeGrant(configuration, url, checks).catch(async (thrown) => {
    const usedPost = clientSecret !== undefined && supportsPost(configuration.serverMetadata());
    if (!usedPost || !isClientRejected(thrown)) throw thrown;
    return authorizationCodeGrant(await discover(settings, false), url, checks);
  });
  const claims = tokens.claims();
  if (claims === undefined) throw new Error("no ID token, although a nonce was expected");
  const { userinfo_endpoint: endpoint } = configuration.serverMetadata();
  if (claims[groupsClaim] !== undefined || endpoint === undefined) return claims;
  const userInfo = await fetchUserInfo(configuration, tokens.access_token, claims.sub);
  return { ...userInfo, ...claims };
}
