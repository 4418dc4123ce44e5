import { ANSWER_TEXT_BYTES_MAX } from "#model/contract/agent/node-queries.ts";
import type { NodeSnapshot } from "#model/contract/diagnostics/support-archive.ts";
import { NodeSecrets } from "../../modules/installed/node-secrets.ts";
import { readServiceLog } from "../../platform/service/service-log.ts";
import type { NodeTask } from "../node-task.ts";
import { compress } from "../query-dispatcher.ts";
import { collectSnapshot, type SnapshotSource } from "./collect-snapshot.ts";
import { findInstallations } from "./find-installations.ts";
import { HistoryRecorder } from "./history-recorder.ts";
import { readLogs } from "./read-logs.ts";

/** Multiples of the size limit to try in turn. Logs usually compress to less than a tenth. */
const LOG_BUDGET_FACTORS = [12, 3, 0.75, 0];

/** Answers queries about logs, history and installed applications, and collects snapshots. */
export function diagnosticsTask(
  stateDirectory: string,
  nodeId: string,
  status: () => Promise<unknown>,
  serviceLog: () => Promise<string> = readServiceLog,
): NodeTask {
  const history = new HistoryRecorder(stateDirectory);
  const secrets = new NodeSecrets(stateDirectory);
  const versions = new Map<string, string | undefined>();
  return {
    questions: {
      installation: ({ template }) => findInstallations(template),
      history: ({ moduleId, rangeMs }) => history.read(moduleId, rangeMs, Date.now()),
      async logs(request) {
        const nowMs = Date.now();
        return readLogs(
          { stateDirectory, nodeId, redact: await secrets.redactor(), nowMs },
          request,
        );
      },
      async snapshot({ bytesMax }) {
        const redact = await secrets.redactor();
        return snapshotWithin({ stateDirectory, redact, status, serviceLog }, bytesMax);
      },
    },
    nodeReport({ modules, sentAtMs }) {
      history.add(modules, sentAtMs);
      for (const { moduleId, archiveSha256 } of modules) {
        if (versions.get(moduleId) === archiveSha256) continue;
        versions.set(moduleId, archiveSha256);
        // If the disk is full, the installed version's secrets are still known.
        secrets.remember(moduleId).catch(() => undefined);
      }
      return {};
    },
  };
}

async function snapshotWithin(source: SnapshotSource, bytesMax: number): Promise<NodeSnapshot> {
  for (const factor of LOG_BUDGET_FACTORS) {
    const snapshot = await collectSnapshot(source, bytesMax * factor);
    const isReadable = Buffer.byteLength(JSON.stringify(snapshot)) <= ANSWER_TEXT_BYTES_MAX;
    if (isReadable && (await compress(snapshot)).length <= bytesMax) return snapshot;
  }
  throw new Error(`its modules exceed ${bytesMax} bytes: run mirrorfarm snapshot --local there`);
}
