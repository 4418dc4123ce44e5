/** `mirrorfarm apply`: validates the whole file, shows the difference, and only then changes anything. */
import { dirname } from "node:path";
import { decodeText } from "#model/module-file/decode-text.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { confirmDrops, type DropOptions } from "../module/module-change.ts";
import { confirmQuestion } from "../shared/confirm.ts";
import { forEachCluster } from "../shared/each-cluster.ts";
import { CliError, DIFFERENT_EXIT, EXIT } from "../shared/exit.ts";
import { readInputFile } from "../shared/read-input-file.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { parseFleet } from "./file/parse-fleet.ts";
import type { Mistake } from "./file/yaml-tree.ts";
import type { Change, Execution, IssuedSecret, Restart } from "./plan/change.ts";
import { planFleet } from "./plan/plan-fleet.ts";
import type { Findings } from "./plan/scope.ts";
import { changeText, counted, mistakesText, secretText, titleOf } from "./plan-text.ts";
import { startRollouts } from "./start-rollouts.ts";

/** The same as that of `module diff --exit-code`. */
const FILE_BYTES_MAX = 16 * 1_048_576;

export interface ApplyOptions extends DropOptions {
  readonly overwrite?: boolean;
  readonly rollout?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

async function readPlan(session: Session, file: string): Promise<Findings> {
  const isPiped = file === "-";
  const bytes = isPiped ? Buffer.from(await session.readInput()) : await readInputFile(file);
  if (bytes.length > FILE_BYTES_MAX)
    throw new CliError(EXIT.usage, `${file} is larger than 16 MiB`, "split it into several files");
  const text = decodeText(bytes);
  if (text === null)
    throw new CliError(EXIT.usage, `${file} has an unknown text encoding`, "save it as UTF-8");
  const fleet = parseFleet(text);
  const refuse = (mistakes: readonly Mistake[], status: number): never => {
    if (session.json) session.terminal.out(JSON.stringify({ mistakes }));
    throw new CliError(status, mistakesText(isPiped ? "(standard input)" : file, mistakes));
  };
  if (!fleet.ok) return refuse(fleet.error, EXIT.usage);
  const findings = await planFleet(session, dirname(file), fleet.value);
  const { mistakes } = findings;
  if (mistakes.length === 0) return findings;
  return refuse(mistakes, mistakes.some(({ isDenied }) => isDenied) ? EXIT.notAllowed : EXIT.usage);
}

/** Makes the changes, and records what becomes of each. */
class Run implements Execution {
  readonly failedClusters = new Set<string>();
  readonly secrets: IssuedSecret[] = [];
  readonly commands: string[] = [];
  readonly restarts: Restart[] = [];
  /** Null for a change that succeeded. */
  readonly errors = new Map<Change, string | null>();
  readonly #session: Session;

  constructor(session: Session) {
    this.#session = session;
  }

  /** Printed at once, so that an interruption cannot lose it. */
  issue(secret: IssuedSecret): void {
    this.secrets.push(secret);
    if (!this.#session.json) this.#session.terminal.out(secretText(secret));
  }

  next(command: string): void {
    this.commands.push(command);
  }

  restart(restart: Restart): void {
    this.restarts.push(restart);
  }

  /** A failure ends the changes of its cluster, because later ones build on earlier ones. */
  async makeAll(changes: readonly Change[]): Promise<void> {
    const byCluster = Map.groupBy(changes, ({ cluster }) => cluster);
    const global = byCluster.get(null) ?? [];
    byCluster.delete(null);
    await forEachCluster([...byCluster], async ([cluster, own]) => {
      for (const change of own) {
        if (await this.#make(change)) continue;
        this.failedClusters.add(cluster ?? "");
        return;
      }
    });
    for (const change of global) await this.#make(change);
  }

  async #make(change: Change): Promise<boolean> {
    const { terminal } = this.#session;
    try {
      await change.run(this);
      this.errors.set(change, null);
      terminal.err(plain(`${titleOf(change)}: done`));
      return true;
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      this.errors.set(change, error.textWithRemedy);
      if (error.isTransient || error.status === EXIT.interrupted)
        throw new CliError(
          error.status,
          `${titleOf(change)}: ${error.message}`,
          "apply the file again to continue",
        );
      terminal.err(`${plain(titleOf(change))}: failed: ${error.textWithRemedy}`);
      return false;
    }
  }

  stateOf(change: Change): "planned" | "waiting" | "done" | "failed" {
    const error = this.errors.get(change);
    if (error !== undefined) return error === null ? "done" : "failed";
    return change.waitsFor === undefined ? "planned" : "waiting";
  }
}

function summaryOf(changes: readonly Change[], run: Run): string {
  const states = Map.groupBy(changes, (change) => run.stateOf(change));
  const count = (state: ReturnType<Run["stateOf"]>): number => states.get(state)?.length ?? 0;
  const rest = Object.entries({
    failed: count("failed"),
    "not attempted": count("planned"),
    waiting: count("waiting"),
  }).flatMap(([label, number]) => (number === 0 ? [] : [`, ${number} ${label}`]));
  const advice = rest.length === 0 ? "" : "; apply the file again to make the rest";
  return `${counted(count("done"), "change")} made${rest.join("")}${advice}`;
}

/** Refuses the whole file if it would undo a later change, or drop a path without a confirmation. */
async function requireConsent(
  session: Session,
  changes: readonly Change[],
  { overwrite, yes, dropPath = [] }: ApplyOptions,
): Promise<void> {
  const stale = changes.filter(({ conflicts = [] }) => conflicts.length > 0);
  if (stale.length > 0 && !overwrite) {
    const text = `the file is an older export, and ${counted(stale.length, "change")} marked with ! would undo later ones; nothing was changed`;
    throw new CliError(
      EXIT.conflict,
      text,
      "export again and repeat your edits, or add --overwrite",
    );
  }
  const dropped = [...new Set(changes.flatMap(({ droppedPaths = [] }) => droppedPaths))];
  const confirmed = yes ? dropPath : await confirmDrops(session, "This", dropped, { dropPath });
  const open = dropped.filter((path) => !confirmed.includes(path));
  if (open.length === 0) return;
  const options = open.map((path) => `--drop-path ${shellWord(path)}`).join(" ");
  throw new CliError(
    EXIT.refused,
    plain(`the file would end the replication of ${open.join(", ")}; nothing was changed`),
    plain(`add each path to its module, or confirm with ${options}`),
  );
}

export async function applyFile(
  session: Session,
  file: string,
  options: ApplyOptions,
): Promise<void> {
  const { dryRun = false, yes = false } = options;
  const { terminal, json } = session;
  const { changes, notes } = await readPlan(session, file);
  const print = json ? terminal.err : terminal.out;
  for (const note of notes) terminal.err(plain(`note: ${note}`));
  print(changes.map(changeText).join("\n") || "no differences");
  const run = new Run(session);
  const ready = changes.filter(({ waitsFor }) => waitsFor === undefined);
  let rollouts: { ids: string[]; commands: string[] } | undefined;
  try {
    if (changes.length === 0) return;
    if (dryRun) {
      terminal.err(`${counted(changes.length, "difference")}; nothing was changed`);
      return session.setStatus(DIFFERENT_EXIT);
    }
    await requireConsent(session, changes, options);
    if (!yes && ready.length > 0)
      await confirmQuestion(terminal, `Make ${counted(ready.length, "change")}? (y/n) `);
    await run.makeAll(ready);
    terminal.err(summaryOf(changes, run));
    if (ready.some((change) => run.stateOf(change) !== "done")) session.setStatus(EXIT.failed);
    const rank = ({ cluster }: Restart): number =>
      changes.findIndex((one) => one.cluster === cluster);
    const restarts = run.restarts.toSorted((a, b) => rank(a) - rank(b));
    if (options.rollout) rollouts = await startRollouts(session, restarts);
  } finally {
    const { secrets } = run;
    const commands = [
      ...run.commands,
      ...(rollouts?.commands ?? run.restarts.map(({ command }) => command)),
    ];
    if (commands.length > 0)
      print(
        `\n# Run these when the applications may start or restart:\n${commands.sort().join("\n")}`,
      );
    const listed = changes.map((change) => ({
      ...change,
      state: run.stateOf(change),
      error: run.errors.get(change) ?? undefined,
    }));
    if (json)
      terminal.out(
        JSON.stringify({ changes: listed, notes, secrets, commands, rollouts: rollouts?.ids }),
      );
  }
}
