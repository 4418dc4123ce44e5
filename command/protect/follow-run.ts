/** Follows a rehearsal or a sync. It runs on its node, and continues if the CLI exits. */
import type { NodeRun, StartedRun } from "#model/contract/protect/standby.ts";
import { standbyApi } from "#model/contract/routes/standby.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";

const POLL_MS = 500;
/** A busy node may miss some polls. */
const SILENCE_MS_MAX = 60_000;

const EXITS = {
  running: EXIT.stillRunning,
  done: EXIT.done,
  failed: EXIT.failed,
  skipped: EXIT.refused,
};

/** Prints the progress until `isOver`. */
export async function pollRun<Run extends NodeRun>(
  { terminal }: Session,
  first: Run,
  read: () => Promise<Run>,
  isOver = ({ state }: Run): boolean => state !== "running",
): Promise<Run> {
  let [run, printed, answeredAtMs] = [first, first.text, terminal.nowMs()];
  while (!isOver(run)) {
    if (run.text !== printed) terminal.err(plain(run.text));
    printed = run.text;
    await pause(POLL_MS, terminal.signal);
    try {
      run = await read();
      answeredAtMs = terminal.nowMs();
    } catch (cause) {
      if (!(cause instanceof CliError) || terminal.nowMs() - answeredAtMs > SILENCE_MS_MAX)
        throw cause;
    }
  }
  return run;
}

export async function followRun(session: Session, started: StartedRun): Promise<StartedRun> {
  const { nodeId: n, runId: id } = started;
  return await pollRun(session, started, async () => ({
    ...(await session.api().call(standbyApi.run, { n, id })),
    nodeId: n,
  }));
}

export function showRun(session: Session, run: NodeRun, result = run.text): void {
  session.setStatus(EXITS[run.state]);
  const lines = [...(run.details ?? []).map((line) => `  ${line}`), result];
  session.terminal.out(session.json ? JSON.stringify(run) : lines.map(plain).join("\n"));
}
