/**
 * Verifies a Compute Engine instance identity token ("Verify the identity of instances"). Google
 * signs the requested audience and, in the full format, the instance's details.
 */
import { createRemoteJWKSet, customFetch, errors, type JWTVerifyGetKey, jwtVerify } from "jose";
import * as z from "zod/mini";
import { type AttestedMachine, gcpAudience } from "#model/contract/access/attested-join.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { fetchBounded } from "./fetch-bounded.ts";

const KEYS_URL = "https://www.googleapis.com/oauth2/v3/certs";
const ISSUERS = ["https://accounts.google.com", "accounts.google.com"];
/** The lifetime of the challenge that the audience covers. */
const AGE_MAX = "5 minutes";
const CLOCK_SKEW = "1 minute";

const Claims = z.object({
  google: z.object({
    compute_engine: z.object({
      project_id: z.string(),
      zone: z.string(),
      instance_id: z.string(),
      instance_name: z.string(),
    }),
  }),
});

/** Refetches Google's keys hourly, and at most twice a minute for an unknown key ID. */
export const googleKeys = (url = KEYS_URL): JWTVerifyGetKey =>
  createRemoteJWKSet(new URL(url), {
    cooldownDuration: 30_000,
    cacheMaxAge: 3_600_000,
    [customFetch]: (from, { method, headers }) => fetchBounded(from, { method, headers }),
  });

export async function identifyGcpInstance(
  token: string,
  statementSha256: string,
  keys: JWTVerifyGetKey,
): Promise<Result<AttestedMachine, ApiFailure>> {
  try {
    const { payload } = await jwtVerify(token, keys, {
      algorithms: ["RS256"],
      issuer: ISSUERS,
      audience: gcpAudience(statementSha256),
      maxTokenAge: AGE_MAX,
      clockTolerance: CLOCK_SKEW,
      requiredClaims: ["exp", "iat"],
    });
    const claims = Claims.safeParse(payload);
    if (!claims.success) return refuse("the token has no instance details (use format=full)");
    const {
      project_id: project,
      zone,
      instance_name: instance,
      instance_id: id,
    } = claims.data.google.compute_engine;
    return ok({ cloud: "gcp", project, zone, instance, id });
  } catch (cause) {
    const isTokenError = cause instanceof errors.JOSEError && !isKeyFetchError(cause);
    if (isTokenError) return refuse(cause.message);
    return err(
      failure("unavailable", `cannot fetch Google's signing keys: ${String(cause)}`, "try again"),
    );
  }
}

const isKeyFetchError = ({ code }: errors.JOSEError): boolean =>
  code === "ERR_JWKS_TIMEOUT" || code === "ERR_JWKS_INVALID" || code === "ERR_JOSE_GENERIC";

const refuse = (reason: string): Result<never, ApiFailure> =>
  err(failure("forbidden", `cannot verify the Google Cloud instance identity: ${reason}`));
