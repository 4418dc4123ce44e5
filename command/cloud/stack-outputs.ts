/** Finds the clusters in a stack's outputs, as the CDK, the AWS CLI or Terraform print them. Pure. */

import * as z from "zod/mini";
import { Registration } from "#model/contract/cluster/provisioning.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { CliError, EXIT } from "../shared/exit.ts";

const DEPTH_MAX = 10;

function candidates(value: unknown, depth: number): unknown[] {
  if (depth > DEPTH_MAX) return [];
  if (typeof value === "string") return candidates(parseJson(value), depth + 1);
  if (typeof value !== "object" || value === null) return [];
  if ("mirrorfarmRegistration" in value) return [value];
  return Object.values(value).flatMap((inner) => candidates(inner, depth + 1));
}

export function findRegistrations(outputs: string): Registration[] {
  const parsed = z.array(Registration).safeParse(candidates(outputs.trim(), 0));
  if (!parsed.success) {
    throw new CliError(
      EXIT.usage,
      `invalid registration output:\n${z.prettifyError(parsed.error)}`,
    );
  }
  return parsed.data;
}

/** At least one. With a `cluster`, only that one. */
export function registrationsIn(outputs: string, cluster: string | null): Registration[] {
  const found = findRegistrations(outputs).filter(
    (one) => cluster === null || one.cluster === cluster,
  );
  if (found.length > 0) return found;
  throw new CliError(
    EXIT.usage,
    `the outputs contain no registration${cluster === null ? "" : ` of cluster ${cluster}`}`,
    "pass the JSON of cdk deploy --outputs-file, or of tofu output -json with the module's registration output",
  );
}
