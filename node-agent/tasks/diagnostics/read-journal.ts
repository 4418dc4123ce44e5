/** Reads the journal of a machine that runs on this node, with the machine's own journalctl. */

import { hash } from "node:crypto";
import type { LogsQuestion } from "#model/contract/agent/node-queries.ts";
import {
  type JournalEntry,
  journalArguments,
  parseJournal,
} from "#model/diagnostics/journal-entries.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { insideCommand, withTimeout } from "../../modules/machine/enter-machine.ts";
import { findRunningMachine } from "../../modules/machine/running-machine.ts";
import { toolOutput } from "../../platform/exec-file.ts";
import { journalctl } from "../../platform/systemd/tools.ts";

/** The control plane waits only a few seconds for the whole answer. */
const LIMITS = {
  timeout: 3_000,
  maxBuffer: 32 * 2 ** 20,
  killSignal: "SIGKILL",
  cwd: "/",
} as const;

/** Each `cursor` is shortened to an id. A failure becomes an entry, so the module's log still arrives. */
export async function readJournal(
  request: LogsQuestion,
  count: number,
  nowMs: number,
): Promise<JournalEntry[]> {
  const machine = request.journal && request.moduleId ? findRunningMachine(request.moduleId) : null;
  const args = journalArguments(request, count);
  if (machine === null || args === null) return [];
  try {
    const command = withTimeout(LIMITS.timeout, [...journalctl.command(args)]);
    const output = await toolOutput(insideCommand(machine, command), LIMITS);
    return parseJournal(output)
      .filter(({ atMs }) => atMs >= request.sinceMs)
      .map((entry) => ({ ...entry, cursor: hash("sha256", entry.cursor).slice(0, 16) }));
  } catch (error) {
    const text = `cannot read the machine's journal: ${describeError(error)}`;
    return [{ cursor: "error", atMs: nowMs, severity: "E", text }];
  }
}
