import { Argument, type Command } from "commander";
import type { LastComparison, RunningComparison } from "#model/contract/status/comparison.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { SYNC_MODE_TEXTS, SYNC_MODES, type SyncMode } from "#model/replication/sync-modes.ts";
import { type ActionOptions, act, maintenanceTime } from "../module/action-commands.ts";
import type { ChangeOptions } from "../module/apply-change.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { followOperation } from "../shared/follow-operation.ts";
import { durationOption } from "../shared/options.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { addAsideCommands } from "./aside-commands.ts";
import { addRepairCommand } from "./repair-command.ts";

const POLL_MS = 500;
/** How long a comparison may be missing from the nodes' reports before its result is unknown. */
const UNREPORTED_MS_MAX = 30_000;

export function addReplicationCommands(program: Command, session: Session): void {
  const replication = program
    .command("replication")
    .description("manage replication of mirror modules");
  replication
    .command("resync <module>")
    .description("run a full resync of the secondary from the primary")
    .requiredOption("--full", "compare all data, ignoring the change log")
    .requiredOption("--node <name>", "secondary to resync")
    .option("-y, --yes", "skip the confirmation prompt (requires --confirm)")
    .option("--confirm <name>", "module name, to confirm without a prompt")
    .option("--no-wait", "return without waiting for completion")
    .option("--timeout <time>", "maximum time to wait", durationOption, 3_600_000)
    .action((moduleId: string, options: ActionOptions) =>
      act(session, "full-resync", moduleId, options),
    );
  replication
    .command("verify <module>")
    .description("verify online that the replicas are identical (read-only)")
    .option("--cancel", "cancel the running verification")
    .option("--wait", "wait for completion and exit 1 if the replicas differ", true)
    .option("--no-wait", "return without waiting for completion")
    .option("--timeout <time>", "maximum time to wait", durationOption, 86_400_000)
    .action((moduleId: string, options: VerifyOptions) => verify(session, moduleId, options));
  addMode(replication, session);
  addRepairCommand(replication, session);
  addHold(replication, session);
  addAsideCommands(replication, session);
}

function addMode(replication: Command, session: Session): void {
  const modes = SYNC_MODES.map((mode) => `  ${mode.padEnd(5)}  ${SYNC_MODE_TEXTS[mode]}`);
  replication
    .command("mode <module>")
    .description("choose which calls wait for the secondary; restarts the application")
    .addArgument(new Argument("<mode>", "replication mode").choices(SYNC_MODES))
    .option("--no-restart", "leave the new version pending until the next module restart")
    .option("--timeout <time>", "maximum time to wait", durationOption, 120_000)
    .addHelpText("after", `\nModes:\n${modes.join("\n")}`)
    .action(async (moduleId: string, mode: SyncMode, options: ChangeOptions) =>
      (await import("./change-mode.ts")).changeMode(session, moduleId, mode, options),
    );
}

function addHold(replication: Command, session: Session): void {
  replication
    .command("hold <module>")
    .description("pause replication to the secondary for a point-in-time backup")
    .requiredOption("--node <name>", "secondary to pause")
    .option(
      "--for <time>",
      "resume automatically after this time, such as 90s, 10m or 2h",
      maintenanceTime,
      600_000,
    )
    .option("--no-wait", "return without waiting for replication to pause")
    .option("--timeout <time>", "maximum time to wait", durationOption, 120_000)
    .addHelpText("after", HOLD_HELP)
    .action((moduleId: string, options: ActionOptions) => act(session, "hold", moduleId, options));
}

const HOLD_HELP = `
While paused, the secondary's directories hold plain files: read them, but do not modify them.
The module is unprotected until the hold expires and the secondary has resynced. To resume early:
  mirrorfarm module start MODULE --node NODE`;

type VerifyOptions = ActionOptions & { readonly cancel?: boolean };

async function verify(session: Session, moduleId: string, options: VerifyOptions): Promise<void> {
  const kind = options.cancel === true ? "verify-cancel" : "verify";
  if (session.local || options.cancel === true || !options.wait) {
    return act(session, kind, moduleId, options);
  }
  const { terminal } = session;
  const api = session.api();
  const started = await followOperation(
    api,
    await api.command(moduleId, { kind }),
    terminal,
    options.timeout,
  );
  const last = await follow(session, moduleId, started.id, options.timeout);
  terminal.out(session.json ? JSON.stringify(last) : plain(last.text));
  if (!session.json && last.result?.unkept === 0 && last.result.differences > 1) {
    terminal.err(`To list all differing files, run: mirrorfarm replication aside ls ${moduleId}`);
  }
  if (last.outcome === "different") session.setStatus(EXIT.failed);
  if (last.outcome === "unknown") session.setStatus(EXIT.stillRunning);
}

/** Prints the comparison's progress until it finishes, and returns its result. */
async function follow(
  session: Session,
  moduleId: string,
  id: string,
  timeoutMs: number,
): Promise<LastComparison> {
  const { terminal } = session;
  const api = session.api();
  const sinceMs = terminal.nowMs();
  let [seenAtMs, printed] = [sinceMs, ""];
  for (;;) {
    const { last, running } = comparisonIn(await api.module(moduleId), id);
    if (last !== null) return last;
    const nowMs = terminal.nowMs();
    if (running !== null) {
      seenAtMs = nowMs;
      const line = progressText(running);
      if (line !== printed) terminal.err(line);
      printed = line;
    }
    if (nowMs - seenAtMs > UNREPORTED_MS_MAX) {
      const message = "verification result unknown: no node is reporting its progress";
      throw new CliError(EXIT.stillRunning, message, "run the verification again");
    }
    if (nowMs - sinceMs > timeoutMs) {
      throw new CliError(
        EXIT.stillRunning,
        "timed out waiting: the verification is still running",
        "check mirrorfarm status, or cancel with mirrorfarm replication verify MODULE --cancel",
      );
    }
    await pause(POLL_MS, terminal.signal).catch(() => {
      throw new CliError(
        EXIT.interrupted,
        "detached; the verification continues in the background",
      );
    });
  }
}

/** Finds the comparison in any node's report. */
function comparisonIn(
  { nodes }: ModuleView,
  id: string,
): { readonly last: LastComparison | null; readonly running: RunningComparison | null } {
  const all = nodes.flatMap(({ report }) => report?.replication?.comparison ?? []);
  return {
    last: all.find(({ last }) => last?.id === id)?.last ?? null,
    running: all.find(({ running }) => running?.id === id)?.running ?? null,
  };
}

/** Rounds down to a whole percentage, to reduce the number of lines printed. */
function progressText(running: RunningComparison): string {
  const { doneBytes, totalBytes, doneFiles, totalFiles, bytesPerSecond, secondsLeft } = running;
  if (totalFiles === 0) return "counting";
  const percent = Math.floor((100 * (doneBytes + doneFiles)) / (totalBytes + totalFiles));
  const left = secondsLeft === null ? "" : `, ${secondsLeft} s left`;
  const rate = `${(bytesPerSecond / 1e6).toFixed(0)} MB/s`;
  return `${percent} %: ${doneFiles} of ${totalFiles} files, ${rate}${left}`;
}
