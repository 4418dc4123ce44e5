import type { Operation } from "#model/contract/agent/commands.ts";
import { operationApi } from "#model/contract/routes/operation.ts";
import type { Api } from "./api.ts";
import { CliError, EXIT } from "./exit.ts";
import { pause } from "./pause.ts";
import { plain, type Terminal } from "./terminal.ts";

const POLL_MS = 300;
const STATUS_HINT = "follow progress with mirrorfarm status -w";

/** The operation itself has failed. After a failed request, it may still succeed. */
export class OperationFailed extends CliError {}

/** Polls until the operation finishes, printing each change of a step. Throws if it fails. */
export async function followOperation(
  api: Api,
  started: Operation,
  terminal: Terminal,
  timeoutMs: number,
): Promise<Operation> {
  const deadlineMs = terminal.nowMs() + timeoutMs;
  const printed = new Map<string, string>();
  let operation = started;
  for (;;) {
    for (const step of operation.steps) {
      const line = `${step.nodeId}: ${step.kind} ${step.state}${step.text === "" ? "" : ` (${plain(step.text)})`}`;
      if (printed.get(step.id) === line) continue;
      printed.set(step.id, line);
      terminal.err(line);
    }
    if (operation.state === "done") return operation;
    if (operation.state === "failed") throw failureOf(operation);
    if (operation.state === "unknown") {
      throw new CliError(EXIT.stillRunning, plain(operation.text), STATUS_HINT);
    }
    if (terminal.nowMs() >= deadlineMs) {
      const message = `still running after ${Math.round(timeoutMs / 1000)} s: operation ${operation.id}`;
      throw new CliError(EXIT.stillRunning, message, STATUS_HINT);
    }
    await pause(POLL_MS, terminal.signal).catch(() => {
      throw new CliError(
        EXIT.interrupted,
        `detached; operation ${operation.id} continues in the background`,
      );
    });
    const query = { cluster: await api.cluster() };
    operation = await api.call(operationApi.get, { id: operation.id, query });
  }
}

function failureOf(operation: Operation): CliError {
  const isRefused = operation.steps.some((step) => step.state === "refused");
  const text = plain(operation.text);
  return isRefused ? new CliError(EXIT.refused, text) : new OperationFailed(EXIT.failed, text);
}
