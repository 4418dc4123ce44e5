import { ANSWER_BYTES_MAX } from "#model/contract/agent/node-queries.ts";
import {
  MISSING_NODES_HEADER,
  NodeSnapshot,
  type SupportFile,
} from "#model/contract/diagnostics/support-archive.ts";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import { moduleSecrets } from "#model/diagnostics/module-secrets.ts";
import { redactedJson, redactor } from "#model/diagnostics/redact.ts";
import { settingsSecrets } from "#model/diagnostics/redact-settings.ts";
import { readModuleArchive } from "#model/module-file/read-module-archive.ts";
import { writeSupportArchive } from "#model/module-file/support-archive.ts";
import { ok } from "#model/shared/result.ts";
import { askNodes } from "../../operations/diagnostics/ask-nodes.ts";
import type { ClusterRecord } from "../../state/records.ts";
import { historyOf } from "../../state/versions/version-history.ts";
import { type ApiDeps, findCluster } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { type Route, routeWithHeaders } from "../http/route.ts";

/** Total for all nodes. Lambda returns at most 6 MB after base64 encoding. */
const NODES_BYTES_MAX = 3_000_000;
/** API Gateway allows 29 s. */
const WAIT_MS = 15_000;
const EVENTS_MAX = 2_000;
const FAILOVERS_MAX = 10;

export const supportArchiveRoute = (deps: ApiDeps): Route =>
  routeWithHeaders(diagnosticApi.supportArchive, {
    summary: "Collects status, configuration and logs from all nodes into a zip, without secrets.",
    change: { command: ({ params }) => line(params.c, "snapshot") },
    async handle({ params: { c }, signal }) {
      const cluster = await findCluster(deps, c);
      if (!cluster.ok) return cluster;
      const nodeIds = cluster.value.settings.nodes.map(({ id }) => id);
      const bytesMax = Math.min(ANSWER_BYTES_MAX, Math.floor(NODES_BYTES_MAX / nodeIds.length));
      const [files, { answers, missing }] = await Promise.all([
        controlPlaneFiles(deps, c, cluster.value),
        askNodes(deps.cp, {
          clusterId: c,
          nodeIds,
          question: () => ({ kind: "snapshot", bytesMax }),
          answer: NodeSnapshot,
          localCommand: "mirrorfarm snapshot --local",
          waitMs: WAIT_MS,
          signal,
        }),
      ]);
      // Each node's configuration has a copy of the address settings.
      const redact = redactor(settingsSecrets(cluster.value.settings.addressSettings));
      for (const file of answers.flatMap(({ value }) => value.files)) {
        if (file.path === "configuration.json") file.text = redact(file.text);
      }
      const archive = await writeSupportArchive({
        atMs: deps.cp.clock.nowMs(),
        files,
        nodes: answers,
        gaps: missing.map(({ text }) => text),
      });
      const headers = { [MISSING_NODES_HEADER]: missing.map(({ nodeId }) => nodeId).join(",") };
      return ok({ value: new Uint8Array(archive), headers });
    },
  });

/** Includes the last report and the events of nodes that are unreachable now. */
async function controlPlaneFiles(
  { cp, live, failovers, version }: ApiDeps,
  clusterId: string,
  cluster: ClusterRecord,
): Promise<SupportFile[]> {
  const secrets = settingsSecrets(cluster.settings.addressSettings);
  const timelines: unknown[] = [];
  for (const module of cluster.modules) {
    // Events quote the output of earlier versions too.
    const { pending, earlier } = historyOf(cluster, module);
    for (const { sha256 } of [module, ...(pending ? [pending] : []), ...earlier]) {
      const archive = await cp.blobs.get(sha256);
      const files = archive === null ? null : await readModuleArchive(archive);
      if (files?.ok) secrets.push(...moduleSecrets(files.value));
    }
    timelines.push(...(await failovers.timelines(clusterId, module.id)).slice(0, FAILOVERS_MAX));
  }
  const redact = redactor(secrets);
  const contents = {
    "status.json": { version, ...(await live.snapshot(clusterId)), events: undefined },
    "events.json": await cp.events.newest(clusterId, EVENTS_MAX),
    "failovers.json": timelines,
  };
  return Object.entries(contents).map(([name, value]) => ({
    path: `control-plane/${name}`,
    text: redactedJson(value, redact),
  }));
}
