/** Prints the line for a server that is to move into a machine, and waits until it has connected. */
import type { SourceRequest } from "#model/contract/protect/machine.ts";
import { inspectionApi } from "#model/contract/routes/inspection.ts";
import { SOURCE_PORT } from "#model/machine/adoption/source-watch.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";

const POLL_MS = 1_000;
const WAIT_MS_MAX = 30 * 60_000;

export async function awaitSource(session: Session, request: SourceRequest): Promise<void> {
  const [api, { terminal }, { address }] = [session.api(), session, request];
  const { node, command } = await api.call(inspectionApi.invite, { body: request });
  const print = session.json ? terminal.err : terminal.out;
  // A server that has run the line before connects again by itself.
  for (let polls = 0; polls * POLL_MS < WAIT_MS_MAX; polls += 1) {
    await pause(POLL_MS, terminal.signal);
    if ((await api.call(inspectionApi.source, { query: { address, node } })).isConnected) return;
    if (polls > 0) continue;
    print(`# Run on ${address}\n${plain(command)}\n`);
    terminal.err(`Waiting for ${address} to connect to TCP port ${SOURCE_PORT} of ${node}`);
  }
  throw new CliError(EXIT.failed, `${address} has not connected`, "repeat the command");
}
