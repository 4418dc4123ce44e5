/**
 * The script that installs the agent on a new instance and joins the cluster. It contains no
 * secrets.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { UserData } from "aws-cdk-lib/aws-ec2";
import { assert } from "#model/shared/assert.ts";
import type { Architecture } from "../../packaging/agent/architecture.ts";

const SCRIPT = join(import.meta.dirname, "../terraform/first-start.sh");

export interface ControlPlaneFacts {
  /** `Url` of the control plane's stack. */
  readonly url: string;
  /** The SHA-256 of the CA certificate that nodes trust, as 64 hex digits (docs/guides/deploy.md). */
  readonly caFingerprint: string;
  /** That certificate as PEM, if the control plane is self-hosted: it verifies the download. */
  readonly caCertificate?: string | undefined;
  /** The agent's package. */
  readonly agent: { readonly url: string; readonly sha256: string };
  /** The packages by architecture. */
  readonly agents?: Partial<Record<Architecture, ControlPlaneFacts["agent"]>> | undefined;
}

export interface JoiningNode {
  readonly cluster: string;
  readonly name: string;
  readonly privateIp: string;
}

export function joinAtFirstStart(
  { url, caFingerprint, caCertificate = "", agent }: ControlPlaneFacts,
  { cluster, name, privateIp }: JoiningNode,
): UserData {
  const variables: Readonly<Record<string, string>> = {
    agent_url: agent.url,
    agent_sha256: agent.sha256,
    url,
    ca_fingerprint: caFingerprint,
    ca_certificate: caCertificate,
    cluster,
    node: name,
    address: privateIp,
  };
  // The file uses Terraform's template syntax, because the Terraform modules share it.
  const text = readFileSync(SCRIPT, "utf8").replace(/\$\{(\w+)\}/g, (_, key: string) => {
    const value = variables[key];
    assert(value !== undefined, `first-start.sh uses the unknown variable ${key}`);
    return value;
  });
  return UserData.custom(text.replace(/^# .*\n|^ +/gm, ""));
}
