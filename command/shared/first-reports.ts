import { pause } from "./pause.ts";
import type { Session } from "./session.ts";

const FIRST_REPORT_MS_MAX = 120_000;
const POLL_MS = 500;

/** A node that has just joined, as in a script, answers questions only after its first report. */
export async function waitForFirstReports(session: Session): Promise<void> {
  const { terminal } = session;
  const deadlineMs = terminal.nowMs() + FIRST_REPORT_MS_MAX;
  for (let polls = 0; terminal.nowMs() < deadlineMs; polls += 1) {
    const { nodes } = await session.api().snapshot();
    const late = nodes.filter(
      ({ enrolled, lastReportAtMs }) => enrolled && lastReportAtMs === null,
    );
    if (late.length === 0) return;
    if (polls === 10)
      terminal.err(`waiting for the first report of ${late.map(({ id }) => id).join(", ")}`);
    await pause(POLL_MS, terminal.signal);
  }
}
