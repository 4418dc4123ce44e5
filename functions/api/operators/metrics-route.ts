/** Prometheus metrics of the clusters that the caller may see. */

import { hash } from "node:crypto";
import { failure } from "#model/contract/errors.ts";
import { metricsApi } from "#model/contract/routes/metrics.ts";
import { type ChannelView, FLEET } from "#model/contract/status/alerts.ts";
import { backupSamples } from "#model/metrics/backup-samples.ts";
import { type Sample, sample } from "#model/metrics/metrics.ts";
import { nodeSamples } from "#model/metrics/node-samples.ts";
import { err, ok } from "#model/shared/result.ts";
import { OUTCOMES } from "#model/states/findings.ts";
import { HEALTHS } from "#model/states/module-health.ts";
import { readChannelViews } from "../../operations/alerts/channels.ts";
import { visibleClusters } from "../../operations/fleet/cluster-list.ts";
import {
  readRecordedChecks,
  recordedVerdicts,
  type Verdict,
} from "../../operations/preflight/recorded-verdict.ts";
import { readStatus } from "../../operations/status/read-status.ts";
import { inBatches, mapInBatches } from "../../state/batches.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { EVERYWHERE } from "../../state/records.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { asUser } from "../http/caller.ts";
import { mayCall, type Route, route } from "../http/route.ts";

const CONCURRENCY = 20;
/** Within the timeout of the API function on Lambda. */
const SCRAPE_MS_MAX = 22_000;

export const SHARD_REMEDY = "split it into several scrapes, such as /metrics?shard=1/4 to 4/4";

function isInShard(clusterId: string, shard: string): boolean {
  const [part = 1, parts = 1] = shard.split("/").map(Number);
  return hash("sha256", clusterId, "buffer").readUInt32BE() % parts === part - 1;
}

export const metricsRoute = ({ cp, version }: ApiDeps): Route =>
  route(metricsApi.get, {
    summary: "Prometheus metrics of the visible clusters, or of those in a `prefix` or `shard`.",
    async handle({ caller, query: { prefix = "", shard = "1/1" }, signal }) {
      const deadlineMs = cp.clock.nowMs() + SCRAPE_MS_MAX;
      const names = (await visibleClusters(cp, asUser(caller).grants)).filter(
        (name) => name.startsWith(prefix) && isInShard(name, shard),
      );
      const samples = [sample("control_plane_info", { version }, 1)];
      if (mayCall(caller, "viewer", null) && prefix === "" && isInShard(FLEET, shard))
        samples.push(...channelSamples(FLEET, await readChannelViews(cp, FLEET)));
      for await (const batch of inBatches(names, CONCURRENCY, (name) => clusterSamples(cp, name))) {
        if (signal.aborted || cp.clock.nowMs() > deadlineMs) {
          const text = `the scrape of ${names.length} clusters takes too long`;
          return err(failure("tooLarge", text, SHARD_REMEDY));
        }
        for (const entry of batch.flat()) samples.push(entry);
      }
      const { expose } = await import("#model/metrics/exposition.ts");
      // One metric at a time, because formatting all at once would delay votes.
      const known = samples.filter(({ value }) => value !== null);
      const metrics = [...Map.groupBy(known, ({ name }) => name).values()];
      return ok(new TextEncoder().encode((await mapInBatches(metrics, 1, expose)).join("\n")));
    },
  });

async function clusterSamples(cp: ControlPlane, cluster: string): Promise<readonly Sample[]> {
  const record = await cp.clusters.read(EVERYWHERE, cluster);
  if (record === null) return [];
  const [{ modules, nodes, reports }, checks, channels] = await Promise.all([
    readStatus(cp, cluster, record.value),
    readRecordedChecks(cp, cluster),
    readChannelViews(cp, record.value),
  ]);
  return [
    ...modules.flatMap(({ id, health: current }) =>
      HEALTHS.map((health) =>
        sample("module_health", { cluster, module: id, health }, health === current),
      ),
    ),
    ...recordedVerdicts(cp, record.value, { modules, nodes }, checks).flatMap((verdict) =>
      doctorSamples(cluster, verdict),
    ),
    ...modules.flatMap((module) => backupSamples(cluster, module, cp.clock.nowMs())),
    ...nodes.flatMap(({ id: node, silent, certificateEndsAtMs: endsAtMs }) => {
      // A silent node's last values would look current.
      const report = silent ? undefined : reports.get(node)?.report;
      return [
        sample("node_reporting", { cluster, node }, !silent),
        sample(
          "node_certificate_expiry_timestamp_seconds",
          { cluster, node },
          endsAtMs && endsAtMs / 1000,
        ),
        ...(report === undefined ? [] : nodeSamples(cluster, node, report)),
      ];
    }),
    ...channelSamples(cluster, channels),
  ];
}

/** The cause's text is no label, because its figures would begin a new series at each scrape. */
function doctorSamples(cluster: string, { module: { id: module }, cause }: Verdict): Sample[] {
  const current = cause?.outcome ?? "green";
  return [
    ...OUTCOMES.map((outcome) =>
      sample("module_doctor", { cluster, module, outcome }, outcome === current),
    ),
    sample(
      "module_doctor_cause_info",
      { cluster, module, check: cause?.subject ?? "" },
      cause && 1,
    ),
  ];
}

const channelSamples = (cluster: string, channels: readonly ChannelView[]): Sample[] =>
  channels.map(({ id: channel, lastAttempt }) =>
    sample("alert_channel_failing", { cluster, channel }, lastAttempt?.error != null),
  );
