import type { Command } from "commander";
import type { LastComparison, RunningComparison } from "#model/contract/comparison.ts";
import type { ModuleView } from "#model/contract/snapshot.ts";
import { addAsideCommands } from "./aside-commands.ts";
import { CommandEnd, EXIT } from "./exit.ts";
import { followOperation } from "./follow-operation.ts";
import { type ActionOptions, act, durationOption, maintenanceTime } from "./module-commands.ts";
import { pause } from "./pause.ts";
import type { Session } from "./program.ts";
import { plain } from "./terminal.ts";

const POLL_MS = 500;
/** A comparison that has begun is in the next report, and so is one that has ended. */
const UNSEEN_MS_MAX = 30_000;

/** `replication resync` and `verify`: what both copies are is found out anew. */
export function addReplicationCommands(program: Command, session: Session): void {
  const replication = program.command("replication").description("the copies of a mirror module");
  replication
    .command("resync <module>")
    .description("bring a secondary's copy up to date again, by comparing everything")
    .requiredOption("--full", "compare everything, whatever the records of changes say")
    .requiredOption("--node <name>", "the secondary whose copy is compared and mended")
    .option("-y, --yes", "with --confirm: do not ask")
    .option("--confirm <name>", "the module's name, instead of typing it")
    .option("--no-wait", "do not wait for the end")
    .option("--timeout <time>", "give up waiting after this long", durationOption, 3_600_000)
    .action((moduleId: string, options: ActionOptions) =>
      act(session, "full-resync", moduleId, options),
    );
  replication
    .command("verify <module>")
    .description("compare both copies while the application runs; nothing is changed")
    .option("--cancel", "break off the one that runs")
    .option("--wait", "wait for the end, and exit 1 when the copies differ", true)
    .option("--no-wait", "do not wait for the end")
    .option("--timeout <time>", "give up waiting after this long", durationOption, 86_400_000)
    .action((moduleId: string, options: VerifyOptions) => verify(session, moduleId, options));
  addHold(replication, session);
  addAsideCommands(replication, session);
}

function addHold(replication: Command, session: Session): void {
  replication
    .command("hold <module>")
    .description("let a secondary's copy stand still, so that a backup reads one instant")
    .requiredOption("--node <name>", "the secondary")
    .option("--for <time>", "how long: 90s, 10m, 2h; it ends by itself", maintenanceTime, 600_000)
    .option("--no-wait", "do not wait until it stands still")
    .option("--timeout <time>", "give up waiting after this long", durationOption, 120_000)
    .addHelpText("after", HOLD_HELP)
    .action((moduleId: string, options: ActionOptions) => act(session, "hold", moduleId, options));
}

const HOLD_HELP = `
Meanwhile the directories on that node are plain files: read them, and change nothing. There is no
second copy until it has come back, which it does by itself with what changed. To end it earlier:
  mirrorfarm module start MODULE --node NODE`;

type VerifyOptions = ActionOptions & { readonly cancel?: boolean };

async function verify(session: Session, moduleId: string, options: VerifyOptions): Promise<void> {
  const kind = options.cancel === true ? "verify-cancel" : "verify";
  if (session.local || options.cancel === true || !options.wait) {
    return act(session, kind, moduleId, options);
  }
  const { terminal } = session;
  const api = session.api();
  const begun = await followOperation(
    api,
    await api.command(moduleId, { kind }),
    terminal,
    options.timeout,
  );
  const last = await follow(session, moduleId, begun.id, options.timeout);
  terminal.out(session.json ? JSON.stringify(last) : plain(last.text));
  if (last.outcome === "different") session.setStatus(EXIT.failed);
  if (last.outcome === "unknown") session.setStatus(EXIT.stillRunning);
}

/** Tells how far it is, on a line that changes on a screen. Resolves with what came of it. */
async function follow(
  session: Session,
  moduleId: string,
  id: string,
  timeoutMs: number,
): Promise<LastComparison> {
  const { terminal } = session;
  const api = session.api();
  const sinceMs = terminal.nowMs();
  let [seenAtMs, told] = [sinceMs, ""];
  for (;;) {
    const { last, running } = comparisonIn(await api.module(moduleId), id);
    if (last !== null) return last;
    const nowMs = terminal.nowMs();
    if (running !== null) {
      seenAtMs = nowMs;
      const line = progressText(running);
      if (line !== told) terminal.err(line);
      told = line;
    }
    if (nowMs - seenAtMs > UNSEEN_MS_MAX) {
      const message =
        "nobody tells of the comparison any more: whether the copies are equal is not known";
      throw new CommandEnd(EXIT.stillRunning, message, "repeat it");
    }
    if (nowMs - sinceMs > timeoutMs) {
      throw new CommandEnd(
        EXIT.stillRunning,
        "it still runs",
        "mirrorfarm status, or verify --cancel",
      );
    }
    await pause(POLL_MS, terminal.signal).catch(() => {
      throw new CommandEnd(EXIT.interrupted, "detached; the comparison goes on");
    });
  }
}

/** The comparison with that id, on whichever node tells of it. */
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

/** In steps of a whole per cent, so that a pipe gets no more than a hundred lines. */
function progressText(running: RunningComparison): string {
  const { doneBytes, totalBytes, doneFiles, totalFiles, bytesPerSecond, secondsLeft } = running;
  if (totalFiles === 0) return "counting";
  const percent = Math.floor((100 * (doneBytes + doneFiles)) / (totalBytes + totalFiles));
  const left = secondsLeft === null ? "" : `, ${secondsLeft} s left`;
  const rate = `${(bytesPerSecond / 1e6).toFixed(0)} MB/s`;
  return `${percent} %: ${doneFiles} of ${totalFiles} files, ${rate}${left}`;
}
