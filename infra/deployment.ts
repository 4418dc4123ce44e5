/**
 * The settings of a control plane on AWS, from `deployment.json` or the file in
 * MIRRORFARM_DEPLOYMENT. All are optional.
 */

import { existsSync, readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import * as z from "zod/mini";
import { TopicArn } from "#model/contract/status/alerts.ts";
import { parseJsonFile } from "#model/module-file/decode-text.ts";
import { allowing, installValidationMessages } from "#model/shared/validation.ts";
import { NEW_ACCOUNT_CONCURRENCY } from "../functions/hosts/lambda/environment.ts";
import { isRange } from "../functions/operations/alerts/address-guard.ts";
import { ARCHITECTURES, DEFAULT_ARCHITECTURE } from "../packaging/agent/architecture.ts";
import { AddressConfig, validateAddresses } from "./cloud-permissions.ts";

installValidationMessages();

const text = (pattern: RegExp, allowed: string) =>
  z.string(allowing(allowed)).check(z.regex(pattern));
const Region = text(/^[a-z]{2}(-[a-z]+)+-\d$/, "a Region, such as eu-west-1");
const RoleName = text(/^[\w+=,.@-]{1,64}$/, "an IAM role's name, from the ForRecreation output");
const TagText = text(
  /^[\p{L}\p{Z}\p{N}_.:/=+@-]{1,128}$/u,
  "a tag of 1 to 128 letters, digits, spaces and _ . : / = + @ -",
);

const QUOTA = allowing("a whole number of at least 10 (aws lambda get-account-settings)");
const RESERVATION = allowing("a whole number of at least 10, or 0 to reserve nothing");

const Replicated = z.strictObject({
  /** The stack's Region, the replicas and the witness must total three. The first replica also votes. */
  replicas: z
    .array(Region)
    .check(
      z.minLength(1),
      z.maxLength(2, "too many replicas: use at most 2 (three Regions in total)"),
    ),
  witness: z.optional(Region),
  consistency: z._default(
    z.literal(
      "strong",
      allowing('"strong"; eventual consistency can lose votes and cause split brain'),
    ),
    "strong",
  ),
});
/** A table that was restored from a backup, or made elsewhere. */
const Existing = z.strictObject({
  name: text(/^[A-Za-z0-9_.-]{3,255}$/, "a table's name"),
  id: text(/^[A-Za-z0-9-]{1,64}$/, "its TableId (aws dynamodb describe-table)"),
});

export const Deployment = z.strictObject({
  name: z._default(
    text(/^[a-z][a-z0-9-]{0,30}$/, "a short name, such as mirrorfarm"),
    "mirrorfarm",
  ),
  region: z.optional(Region),
  /** Receives alarm and budget notifications. */
  alarmEmail: z.optional(text(/^[^@\s]+@[^@\s]+$/, "an e-mail address")),
  /** SNS topics that alert channels may publish to without assuming a role. */
  alertTopics: z.optional(z.array(TopicArn)),
  /** Address ranges that alert channels may reach although they are not public. */
  alertAllow: z.optional(
    z.array(
      z
        .string()
        .check(z.refine(isRange, allowing("an IP address or a range, such as 10.0.5.0/24"))),
    ),
  ),
  monthlyBudgetUsd: z._default(z.number().check(z.positive()), 20),
  /** The nodes' CPU architectures; an agent archive is published for each. */
  architectures: z._default(
    z
      .array(
        z.enum(ARCHITECTURES, {
          error: ({ input }) => `invalid value ${JSON.stringify(input)}: use "x64" or "arm64"`,
        }),
        'use a list, such as ["arm64"]',
      )
      .check(z.minLength(1, 'list "x64", "arm64" or both')),
    [DEFAULT_ARCHITECTURE],
  ),
  /** The share of the account's Lambda concurrency quota that is available to this deployment. */
  lambdaConcurrency: z._default(
    z.int(QUOTA).check(z.minimum(NEW_ACCOUNT_CONCURRENCY)),
    NEW_ACCOUNT_CONCURRENCY,
  ),
  /** Reserved for `vote`; by default a quarter of a `lambdaConcurrency` of 200 or more. */
  voteConcurrency: z.optional(
    z
      .int(RESERVATION)
      .check(z.refine((count) => count === 0 || count >= NEW_ACCOUNT_CONCURRENCY, RESERVATION)),
  ),
  logDays: z._default(z.literal([7, 14, 30, 60, 90, 180, 365]), 30),
  /** A custom domain, with its certificate in us-east-1. */
  domain: z.optional(
    z.strictObject({
      name: text(/^[a-z0-9-]+(\.[a-z0-9-]+)+$/, "a name, such as farm.example.com"),
      certificate: text(
        /^arn:aws[a-z-]*:acm:us-east-1:\d{12}:certificate\/.+$/,
        "the ARN of an ACM certificate in us-east-1",
      ),
    }),
  ),
  replicated: z.optional(Replicated),
  existingTable: z.optional(Existing),
  /** The CA key of a deleted stack, whose nodes trust no other key. */
  existingKey: z.optional(
    text(/^arn:aws[a-z-]*:kms:[a-z0-9-]+:\d{12}:key\/.+$/, "a key's ARN (aws kms list-keys)"),
  ),
  /** The role names of a deleted stack, which its clusters still trust. */
  roleNames: z.optional(z.strictObject({ api: RoleName, mover: RoleName })),
  /** Grants permission to move these addresses. The values are those of `mirrorfarm address use`. */
  addresses: z._default(z.array(AddressConfig), []),
  /** For addresses in Azure: the application that trusts the role of the function `mover`. */
  azure: z.optional(z.strictObject({ tenantId: z.uuid(), clientId: z.uuid() })),
  /** For addresses in Google Cloud: a workload identity federation file, which holds no secret. */
  googleCredentials: z.optional(z.string()),
  tags: z._default(z.record(TagText, TagText), {}),
});
export type Deployment = z.infer<typeof Deployment>;

const DEFAULT_FILE = "deployment.json";

/** Throws if the file is invalid, or if an explicitly named file is missing. */
export function readDeployment(path: string | undefined): Deployment {
  const file = resolve(path ?? DEFAULT_FILE);
  if (path === undefined && !existsSync(file)) return Deployment.parse({});
  const { googleCredentials, ...rest } = judgeDeployment(parseJson(file), file);
  if (googleCredentials === undefined) return rest;
  return { ...rest, googleCredentials: resolve(dirname(file), googleCredentials) };
}

function parseJson(file: string): unknown {
  try {
    return parseJsonFile(readFileSync(file));
  } catch (thrown) {
    throw new Error(`${file} cannot be read as JSON: ${String(thrown)}`, { cause: thrown });
  }
}

/** Validates the settings. The error names `source` and lists one problem per line. */
export function judgeDeployment(value: unknown, source: string): Deployment {
  const { success, data, error } = Deployment.safeParse(value);
  if (!success) {
    const lines = error.issues.map(
      (issue) => `  ${issue.path.join(".") || "top level"}: ${issue.message}`,
    );
    throw new Error([`${source} is invalid:`, ...lines].join("\n"));
  }
  const problems = [...validateAddresses(data.addresses), ...validateReplication(data)];
  if (problems.length > 0) {
    throw new Error(
      [`${source} is invalid:`, ...problems.map((problem) => `  ${problem}`)].join("\n"),
    );
  }
  return data;
}

function validateReplication({ region, replicated }: Deployment): readonly string[] {
  if (replicated === undefined) return [];
  if (region === undefined) return ["region: missing: required when the table is replicated"];
  const { replicas, witness } = replicated;
  const all = [region, ...replicas, ...(witness === undefined ? [] : [witness])];
  return new Set(all).size === 3 && all.length === 3
    ? []
    : [`replicated: use three distinct Regions in total, not ${all.join(", ")}`];
}
