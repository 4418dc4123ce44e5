import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import type { LocalRehearsal } from "#model/contract/protect/standby.ts";
import { standbyApi } from "#model/contract/routes/standby.ts";
import { typedTime } from "../backup/repository-access.ts";
import { LocalAgent } from "../local/local-agent.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { followRun, pollRun, showRun } from "./follow-run.ts";

/** The agent ends the copy of a command that no longer asks for it. */
const KEEP_MS = 2_000;

export async function rehearse(
  session: Session,
  m: string,
  command: readonly string[],
  options: { readonly at?: string },
): Promise<void> {
  const time = typedTime(session, options.at);
  const at = time && { atMs: time.atMs, untilMs: time.untilMs };
  if (command.length === 0 && !session.local)
    return showRun(
      session,
      await followRun(session, await session.api().call(standbyApi.rehearse, { m, body: { at } })),
    );
  // Ctrl-C belongs to the command, so it must not abort these requests.
  const agent = new LocalAgent(session.stateDirectory, new AbortController().signal);
  const runId = randomUUID();
  const ask = (keepsCopy = command.length > 0): Promise<LocalRehearsal> =>
    agent.rehearse(m, { runId, keepsCopy, at });
  const first = await ask().catch((cause: unknown) => {
    if (!(cause instanceof CliError) || command.length === 0) throw cause;
    throw new CliError(
      cause.status,
      cause.message,
      `to run a command in the copy, run this as root on the secondary of ${m}`,
    );
  });
  const run = await pollRun(
    session,
    first,
    ask,
    ({ state, enter }) => state !== "running" || enter !== undefined,
  );
  if (run.enter === undefined || command.length === 0)
    return showRun(session, await pollRun(session, run, ask));
  session.terminal.err(plain(run.text));
  const timer = setInterval(() => void ask().catch(() => undefined), KEEP_MS);
  const ignore = (): void => undefined;
  process.on("SIGINT", ignore);
  try {
    const [code] = await once(
      spawn("env", ["--", ...run.enter, ...command], { stdio: "inherit" }),
      "exit",
    );
    session.setStatus(code ?? EXIT.failed);
  } finally {
    clearInterval(timer);
    process.off("SIGINT", ignore);
  }
  const last = await ask(false);
  if (last.enter === undefined)
    session.terminal.err("The copy ended early, because of a change of role or a lack of room.");
  await pollRun(session, last, async () => ({ ...(await ask(false)), text: last.text }));
}
