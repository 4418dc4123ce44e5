/**
 * Verifies an EC2 instance's identity. The node signs an STS request, which the control plane
 * rebuilds and sends. Only the node's region influences the target host. STS returns the signer's
 * role and session, and EC2 uses the instance ID as the session name ("Use an IAM role to grant
 * permissions to applications running on Amazon EC2 instances", IAM user guide).
 */

import * as z from "zod/mini";
import {
  type AttestedMachine,
  type Evidence,
  FORM_TYPE,
  IDENTITY_QUERY,
  SIGNED_HEADERS,
  STATEMENT_HEADER,
  tokenServiceHost,
} from "#model/contract/access/attested-join.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { fetchBounded } from "./fetch-bounded.ts";

const StsResponse = z.object({
  GetCallerIdentityResponse: z.object({
    GetCallerIdentityResult: z.object({ Account: z.string(), Arn: z.string() }),
  }),
});
const INSTANCE_ROLE = /^arn:aws[a-z-]*:sts::([0-9]{12}):assumed-role\/([^/]+)\/(i-[0-9a-f]{8,17})$/;

/** Tests override `urlOf` to reach an emulator. */
export async function identifyAwsCaller(
  evidence: Extract<Evidence, { cloud: "aws" }>,
  statementSha256: string,
  urlOf = (host: string) => `https://${host}/`,
): Promise<Result<AttestedMachine, ApiFailure>> {
  const { region, date, securityToken, authorization } = evidence;
  const signed = /SignedHeaders=([a-z0-9;-]+)/.exec(authorization)?.[1]?.split(";") ?? [];
  const unsigned = SIGNED_HEADERS.find((name) => !signed.includes(name));
  // AWS accepts unsigned headers, so it would not detect a forged statement header.
  if (unsigned !== undefined) return refuse(`the request signature does not cover ${unsigned}`);
  const host = tokenServiceHost(region);
  let response: Response;
  try {
    response = await fetchBounded(urlOf(host), {
      method: "POST",
      body: IDENTITY_QUERY,
      headers: {
        accept: "application/json",
        authorization,
        "content-type": FORM_TYPE,
        "x-amz-date": date,
        "x-amz-security-token": securityToken,
        [STATEMENT_HEADER]: statementSha256,
      },
    });
  } catch (cause) {
    return err(failure("unavailable", `${host} is unreachable: ${String(cause)}`, "try again"));
  }
  const text = await response.text();
  if (response.status >= 500)
    return err(failure("unavailable", `${host} returned HTTP ${response.status}`, "try again"));
  if (response.status !== 200) {
    const code = /"Code":\s*"([A-Za-z]{1,60})"/.exec(text)?.[1] ?? `HTTP ${response.status}`;
    return refuse(`${host} rejected the signature (${code})`);
  }
  const parsed = StsResponse.safeParse(parseJson(text));
  const arn = parsed.data?.GetCallerIdentityResponse.GetCallerIdentityResult.Arn ?? "";
  const [, account, role, instance] = INSTANCE_ROLE.exec(arn) ?? [];
  if (account === undefined || role === undefined || instance === undefined) {
    return refuse(`${arn.slice(0, 300)} is not an instance role`);
  }
  return ok({ cloud: "aws", account, role, instance });
}

const refuse = (reason: string): Result<never, ApiFailure> =>
  err(failure("forbidden", `cannot verify the AWS instance identity: ${reason}`));
