import { Argument, type Command } from "commander";
import { TimerProfile } from "#model/contract/cluster/configuration.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { timersInUse } from "#model/states/timers-in-use.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { durationOption } from "../shared/options.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";
import { plain, table } from "../shared/terminal.ts";

type TimersOptions = { readonly wait: boolean; readonly timeout: number };

const POLL_MS = 500;

export function addTimersCommand(cluster: Command, session: Session): void {
  cluster
    .command("timers")
    .description("show the timer profile, or change it without a restart")
    .addArgument(new Argument("[profile]", "failure detection speed").choices(TimerProfile.options))
    .option("--no-wait", "return without waiting for the nodes")
    .option("--timeout <time>", "how long to wait for the nodes", durationOption, 60_000)
    .action((profile: TimerProfile | undefined, options: TimersOptions) =>
      run(session, profile, options),
    );
}

async function run(
  session: Session,
  profile: TimerProfile | undefined,
  options: TimersOptions,
): Promise<void> {
  const { terminal } = session;
  const api = session.api();
  if (profile !== undefined) {
    // The version keeps a mistyped cluster name from creating a cluster.
    const { version } = (await api.snapshot()).cluster;
    const body = { timers: profile, seenVersion: version };
    await api.call(clusterApi.configure, { body });
  }
  const waits = profile !== undefined && options.wait;
  const endMs = terminal.nowMs() + options.timeout;
  for (;;) {
    const { cluster, modules } = await api.snapshot();
    const { timers } = cluster.settings;
    const inUse = timersInUse(modules);
    const isPending =
      waits && inUse.some((entry) => entry.profile !== null && entry.profile !== timers);
    if (isPending && terminal.nowMs() < endMs) {
      await pause(POLL_MS, terminal.signal);
      continue;
    }
    const rows = inUse.map((entry) => [
      entry.moduleId,
      entry.nodeId,
      plain(entry.profile ?? "not reported"),
    ]);
    const details = rows.length === 0 ? "" : `\n\n${table(["MIRROR", "NODE", "IN USE"], rows)}`;
    terminal.out(session.json ? JSON.stringify({ timers, inUse }) : `Timers: ${timers}${details}`);
    if (!isPending) return;
    throw new CliError(
      EXIT.stillRunning,
      `the profile ${timers} is saved, but not in use everywhere yet`,
      "a mirror changes once both of its nodes have received the profile: check mirrorfarm status",
    );
  }
}
