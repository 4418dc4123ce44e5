/** An older agent may accept a module that needs a capability which it lacks, and run it wrongly. */

import { type AgentCapability, agentSupports } from "#model/contract/agent/capabilities.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { Survey, type SurveyQuestion } from "#model/contract/protect/inspection.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { settingOf } from "#model/module/variables.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { askNode, unansweredFailure } from "../diagnostics/ask-nodes.ts";

const SURVEY_MS_MAX = 5_000;

export async function releaseRefusal(
  cp: ControlPlane,
  clusterId: string,
  nodes: readonly string[],
  { config, hasSecrets }: { readonly config: ModuleConfig; readonly hasSecrets?: boolean },
): Promise<ApiFailure | null> {
  const reports = (await cp.reports.list(clusterId)).filter(({ id }) => nodes.includes(id));
  const refuse = (capability: AgentCapability, need: string, remedy: string): ApiFailure | null => {
    const old = reports.find(({ value }) => !agentSupports(value.report, capability));
    if (old === undefined) return null;
    const text = `${old.id} runs Mirrorfarm ${old.value.report.agentVersion}, but ${need}`;
    return failure("conflict", text.slice(0, 900), `upgrade ${old.id} first, or ${remedy}`);
  };
  const refuseFile = (path: string | undefined, remedy: string): ApiFailure | null =>
    path ? refuse("singleFiles", `the single file ${path} needs 0.4.0`, remedy) : null;
  const refusal =
    (hasSecrets && refuse("secrets", "secret parameters need 0.3.0", "leave them out")) ||
    (settingOf(config, "VHOST_UNITS") &&
      refuse("identity", "a host name for the units needs 0.4.0", "leave hostname empty")) ||
    (settingOf(config, "SEND_FROM_VIP") &&
      refuse("identity", "sending from the virtual IP needs 0.4.0", "set source_address=off")) ||
    refuseFile(
      settingOf(config, "REPLICATED_FILES").join(),
      "leave the file out (in a ready module: --set replicate_config=off)",
    );
  const able = reports.filter(({ value }) => agentSupports(value.report, "singleFiles"));
  if (refusal !== null || able[0] === undefined || able.length === reports.length) return refusal;
  const file = await findFile(cp, clusterId, able[0].id, config);
  return typeof file === "object" ? file : refuseFile(file, "replicate its directory");
}

/** Only a node knows which replicated paths are files. Undefined also if it is unreachable. */
async function findFile(
  cp: ControlPlane,
  clusterId: string,
  nodeId: string,
  config: ModuleConfig,
): Promise<string | ApiFailure | undefined> {
  const replicated = config.mode === "mirror" ? (config.rfs?.replicated ?? []) : [];
  if (replicated.length === 0) return undefined;
  const question = (): SurveyQuestion => ({
    kind: "survey",
    paths: replicated.map(({ dir }) => ({ path: dir, hasOwners: false })),
    ...{ units: [], packages: [], programs: [], images: [], users: [], groups: [] },
  });
  const { signal } = new AbortController();
  const query = { clusterId, question, answer: Survey, waitMs: SURVEY_MS_MAX, signal };
  const response = await askNode(cp, query, nodeId);
  if (!response.ok && response.error.reason === "timedOut")
    return unansweredFailure(response.error);
  return response.ok
    ? response.value.value.paths.find(({ type }) => type === "file")?.path
    : undefined;
}
