import type { Provisioning } from "#model/contract/cluster/provisioning.ts";
import { cloudApi } from "#model/contract/routes/cloud.ts";
import { ok } from "#model/shared/result.ts";
import { packageKind } from "../../access/nodes/installer.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { type Route, route } from "../http/route.ts";

function agentFor({ packages = [], agentUrl }: ApiDeps, machine: string): Provisioning["agent"] {
  const [found] = ["tar.gz", "deb"].flatMap((format) =>
    packages.filter(({ path }) => packageKind(path) === `${format}-${machine}`),
  );
  return found && { url: `${agentUrl()}/${found.path}`, sha256: found.sha256 };
}

export const provisioningRoute = (deps: ApiDeps): Route =>
  route(cloudApi.provisioning, {
    summary: "Returns what a cluster's CDK stack or Terraform configuration needs to know.",
    async handle() {
      const agents = { x64: agentFor(deps, "x86_64"), arm64: agentFor(deps, "aarch64") };
      return ok({
        url: deps.agentUrl(),
        caFingerprint: deps.ca.fingerprint,
        caCertificate: deps.publicEndpoints === null ? deps.ca.certificatePem : undefined,
        agent: agents.x64,
        agents,
        ...(deps.aws ?? { addressRoles: [] }),
      });
    },
  });
