/** An agent of 0.3.0 accepts a module that uses a feature of 0.4.0, and then runs it wrongly. */
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { Survey, type SurveyQuestion } from "#model/contract/protect/inspection.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { settingOf } from "#model/module/variables.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { askNode } from "../diagnostics/ask-nodes.ts";

const OLD_RELEASE = /^0\.[123]\./u;
const SURVEY_MS_MAX = 5_000;

export async function releaseRefusal(
  cp: ControlPlane,
  clusterId: string,
  nodes: readonly string[],
  config: ModuleConfig,
): Promise<ApiFailure | null> {
  const reports = (await cp.reports.list(clusterId)).filter(({ id }) => nodes.includes(id));
  const old = reports.find(({ value }) => OLD_RELEASE.test(value.report.agentVersion));
  if (old === undefined) return null;
  const refuse = (feature: string, alternative: string): ApiFailure =>
    failure(
      "conflict",
      `${old.id} runs Mirrorfarm ${old.value.report.agentVersion}, but ${feature} needs 0.4.0`.slice(
        0,
        900,
      ),
      `upgrade ${old.id} first, or ${alternative}`,
    );
  if (settingOf(config, "VHOST_UNITS"))
    return refuse("a host name for the units", "leave hostname empty");
  if (settingOf(config, "SEND_FROM_VIP"))
    return refuse("sending from the virtual IP", "set source_address=off");
  const declared = settingOf(config, "REPLICATED_FILES").join();
  if (declared) {
    const alternative = "leave the file out (in a ready module: --set replicate_config=off)";
    return refuse(`the single file ${declared}`, alternative);
  }
  const current = reports.find(({ value }) => !OLD_RELEASE.test(value.report.agentVersion));
  const file =
    current === undefined ? undefined : await findFile(cp, clusterId, current.id, config);
  return file === undefined ? null : refuse(`the single file ${file}`, "replicate its directory");
}

/** Only a node knows which replicated paths are files. Undefined also if it does not answer. */
async function findFile(
  cp: ControlPlane,
  clusterId: string,
  nodeId: string,
  config: ModuleConfig,
): Promise<string | undefined> {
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
  return response.ok
    ? response.value.value.paths.find(({ type }) => type === "file")?.path
    : undefined;
}
