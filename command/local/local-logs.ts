import type { LogsQuestion } from "#model/contract/agent/node-queries.ts";
import type { Logs } from "#model/contract/diagnostics/logs.ts";
import { moduleIds } from "../../node-agent/modules/installed/log-files.ts";
import { NodeSecrets } from "../../node-agent/modules/installed/node-secrets.ts";
import { readLogs } from "../../node-agent/tasks/diagnostics/read-logs.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { localNodeId } from "./local-node.ts";

export type LogFilter = Pick<LogsQuestion, "severity" | "journal" | "unit"> & {
  readonly node?: string;
  readonly since?: number;
};

/** Reads the log files directly, so it works while the agent is down. */
export async function localLogReader(
  { stateDirectory, terminal }: Session,
  moduleId: string | undefined,
  { node, since, severity, journal, unit }: LogFilter,
): Promise<(limit: number) => Promise<Omit<Logs, "cursor">>> {
  const nodeId = await localNodeId(stateDirectory);
  if (node !== undefined && node !== nodeId) {
    throw new CliError(EXIT.usage, `--local reads only ${nodeId}`, "omit --local or --node");
  }
  const known = await moduleIds(stateDirectory);
  if (moduleId !== undefined && !known.includes(moduleId)) {
    const remedy = known.length === 0 ? "" : `use ${known.join(", ")}`;
    throw new CliError(EXIT.notFound, `module ${plain(moduleId)} not found on ${nodeId}`, remedy);
  }
  const secrets = new NodeSecrets(stateDirectory);
  let sinceMs = Math.max(0, terminal.nowMs() - (since ?? Infinity));
  return async (limit) => {
    const redact = await secrets.redactor();
    const source = { stateDirectory, nodeId, redact, nowMs: terminal.nowMs() };
    const logs = await readLogs(source, {
      kind: "logs",
      moduleId,
      sinceMs,
      limit,
      severity,
      journal,
      unit,
    });
    sinceMs = logs.nextSinceMs;
    return { ...logs, missing: [] };
  };
}
