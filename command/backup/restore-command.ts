import { type Command, InvalidArgumentError, Option } from "commander";
import type { TypedTime } from "#model/backup/typed-time.ts";
import { ARCHIVE_BYTES_MAX } from "#model/contract/cluster/configuration.ts";
import type { ListedBackup } from "#model/contract/jobs/backup-lists.ts";
import { ARCHIVE_PIECE_BYTES, type RestoreRequest } from "#model/contract/jobs/backups.ts";
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { backupApi } from "#model/contract/routes/backup.ts";
import { type ValueOptions, withClusterValues, withValueOptions } from "../module/module-values.ts";
import { waitUntilLoaded } from "../module/start-installed.ts";
import { confirmDanger } from "../shared/confirm.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { followJob, type JobOptions, showJob, withJobOptions } from "../shared/follow-job.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { awaitArchive, choosePoint } from "./choose-point.ts";
import { chooseUndo } from "./last-restore.ts";
import {
  lostRepository,
  readRepository,
  type Source,
  type SourceOptions,
  sourceOf,
  typedTime,
  withSourceOptions,
} from "./repository-access.ts";
import { requireHolder } from "./require-holder.ts";
import { backupTimeText } from "./time-zone.ts";

const LOAD_MS_MAX = 120_000;
const CLOCK_SKEW_MS = 5 * 60_000;

type RestoreOptions = JobOptions &
  SourceOptions &
  ValueOptions & {
    readonly id?: string;
    readonly to?: string;
    readonly fromDirectory?: string;
    readonly path?: string;
    readonly undo?: string | true;
    readonly discard?: boolean;
    readonly node?: string;
    readonly nodes?: string;
    readonly yes?: boolean;
    readonly confirm?: string;
  };

function fullPath(text: string): string {
  if (text.startsWith("/")) return text;
  throw new InvalidArgumentError("Give the full path on the node, as in /srv/app/report.txt.");
}

export function addRestoreCommand(backup: Command, session: Session): void {
  const command = withSourceOptions(
    backup.command("restore <module>"),
    "restore to this time, or without an archive to the last backup up to it",
  )
    .description(
      "replace the data with a backup (default: the newest); installs the module if it is missing",
    )
    .option("--id <backup>", "use this backup")
    .option(
      "--to <directory>",
      "restore below this new directory of a node, and leave the module alone",
    )
    .addOption(
      new Option(
        "--from-directory <directory>",
        "use the files in this directory of a node instead of a backup",
      ).conflicts(["at", "id", "from", "to"]),
    )
    .option(
      "--path <path>",
      "with --to: restore only this file or folder; for a machine, its path inside",
      fullPath,
    )
    .addOption(
      new Option(
        "--undo [set]",
        "bring back the files from before the last restore, or those of a restore's set",
      ).conflicts(["at", "id", "from", "to", "fromDirectory"]),
    )
    .addOption(
      new Option(
        "--discard",
        "give up the present files if the disks are too small for both versions",
      ).conflicts("to"),
    )
    .option("--node <name>", "node to restore on (default: the primary)")
    .option("-y, --yes", "skip the confirmation prompt (requires --confirm)")
    .option("--confirm <name>", "module name, to confirm without a prompt")
    .option("--nodes <names>", "comma-separated nodes for a missing module (default: all)");
  withJobOptions(withValueOptions(command)).action((moduleId: string, options: RestoreOptions) =>
    options.undo === undefined
      ? restore(session, moduleId, options)
      : undo(session, moduleId, options.undo, options),
  );
}

async function undo(
  session: Session,
  moduleId: string,
  set: string | true,
  options: RestoreOptions,
): Promise<void> {
  const { dryRun, path, discard, yes = false, confirm = null } = options;
  const { name, node, ...chosen } = await chooseUndo(session, moduleId, set);
  if (!dryRun)
    await confirmDanger(session.terminal, moduleId, consequenceOf(moduleId, name, options), {
      yes,
      confirm,
    });
  session.terminal.err(`using ${name}`);
  const request = { ...chosen, path, discard, node: options.node ?? node };
  showJob(session, await runRestore(session, moduleId, request, options));
}

/** A dry run returns the plan, with the node's decisions as the result of its first step. */
async function runRestore(
  session: Session,
  moduleId: string,
  request: RestoreRequest,
  options: RestoreOptions,
): Promise<ReceivedJob> {
  const { dryRun, wait } = options;
  const start = (isCheck?: true): Promise<ReceivedJob> =>
    session.api().call(backupApi.restore, {
      m: moduleId,
      body: { ...request, confirm: moduleId, dryRun, isCheck },
    });
  const job = await followJob(session, await start(), options);
  if (!dryRun || !wait) return job;
  const check = await followJob(session, await start(true), options);
  if (check.state !== "done") return check;
  const text = check.tasks[0]?.steps[0]?.text ?? "";
  const tasks = job.tasks.map((task) => ({
    ...task,
    steps: task.steps.map((step, index) => (index === 0 ? { ...step, text } : step)),
  }));
  return { ...job, tasks };
}

const consequenceOf = (
  moduleId: string,
  name: string | undefined,
  { discard }: RestoreOptions,
  need?: string,
): string[] => [
  `This stops ${moduleId} and replaces its data on both nodes with ${name}.`,
  ...(discard
    ? ["The present files are given up on both nodes, so an undo may be impossible."]
    : [
        "The present files are set aside until you purge them.",
        ...(need === undefined ? [] : [need]),
      ]),
];

async function restore(session: Session, moduleId: string, options: RestoreOptions): Promise<void> {
  const { to, fromDirectory, dryRun, yes = false, confirm = null } = options;
  const time = typedTime(session, options.at);
  const source = await sourceOf(session, options, time);
  const view = (await session.api().snapshot()).modules.find(({ id }) => id === moduleId);
  const { backup, atMs, unanswered } =
    fromDirectory === undefined ? await chooseBackup(session, moduleId, source, time, options) : {};
  if (backup !== undefined && view === undefined && options.from?.startsWith("/"))
    requireHolder(backup, (options.node ?? options.nodes)?.split(","), unanswered);
  const holders = backup?.nodes.filter((id) => options.nodes?.split(",").includes(id) ?? true);
  const node = options.node ?? holders?.find((id) => id === view?.witness?.primary) ?? holders?.[0];
  const replayed =
    atMs === undefined ? "" : ` and the archive up to ${backupTimeText(atMs, session)}`;
  const name = backup
    ? `backup ${backup.id} of ${backupTimeText(backup.atMs, session)}${replayed}`
    : fromDirectory;
  if (view === undefined && backup !== undefined && dryRun) {
    session.terminal.out(
      session.json
        ? JSON.stringify({ backup, atMs })
        : `${moduleId} would be installed from ${name}`,
    );
    return;
  }
  if (to === undefined && options.path !== undefined)
    throw new CliError(EXIT.usage, "--path needs --to", "name a new directory with --to");
  if (to === undefined && !dryRun) {
    // Without a prompt, the job's first step reports the same.
    const { notes = [] } =
      backup === undefined || view === undefined || yes
        ? {}
        : await readRepository(session, moduleId, { ...source, notesOf: backup.id });
    const isForeign = (fromDirectory ?? source.from) !== undefined;
    const needed = fromDirectory ?? `backup ${backup?.id}`;
    const need = isForeign
      ? `Unless the data disk has room for a copy, they need ${needed}: keep it unchanged until then.`
      : `They need ${needed}: do not delete it from the repository until then.`;
    await confirmDanger(
      session.terminal,
      moduleId,
      [...consequenceOf(moduleId, name, options, need), ...notes.map(plain)],
      {
        yes,
        confirm,
      },
    );
  }
  // Until the module has had a primary, a repeated restore reinstalls it, so values can be fixed.
  const hasValues = (options.set ?? options.values ?? options.nodes) !== undefined;
  const mayInstall = source.from !== undefined && (view?.witness?.epoch ?? 0) === 0 && !dryRun;
  if (backup !== undefined && mayInstall && (view === undefined || hasValues)) {
    await install(session, moduleId, await readArchive(session, moduleId, source, backup), options);
  } else if (hasValues) {
    session.terminal.err(
      `warning: ${moduleId} keeps its configuration; --set, --values and --nodes are ignored`,
    );
  }
  const request: RestoreRequest = {
    backupId: backup?.id,
    atMs,
    from: source.from,
    fromDirectory,
    to,
    path: options.path,
    discard: options.discard,
    node,
  };
  session.terminal.err(`using ${name}`);
  const job = await runRestore(session, moduleId, request, options);
  showJob(session, job);
  if (job.state === "done" && to === undefined && view?.backup === undefined) {
    session.terminal.err(`${moduleId} has no backup schedule: see mirrorfarm backup enable --help`);
  }
}

async function chooseBackup(
  session: Session,
  moduleId: string,
  source: Source,
  time: TypedTime | undefined,
  { id, at, from }: RestoreOptions,
): Promise<{
  readonly backup?: ListedBackup;
  readonly atMs?: number;
  readonly unanswered?: string[] | undefined;
}> {
  if (time?.isAge === false && time.atMs > session.terminal.nowMs() + CLOCK_SKEW_MS) {
    throw new CliError(
      EXIT.usage,
      `--at ${at} is in the future`,
      "check the date and the time zone, or omit --at for the newest backup",
    );
  }
  if (id === undefined) await awaitArchive(session, moduleId, source);
  const { backups, lostOn, unanswered } = await readRepository(session, moduleId, source);
  if (lostOn !== undefined && id === undefined) throw lostRepository(lostOn);
  const named = backups.filter((one) => id?.startsWith(one.id) ?? true);
  const isAsTaken = id !== undefined && at === undefined;
  const point = isAsTaken
    ? undefined
    : choosePoint(session, moduleId, named, { time, at, isChosen: id !== undefined });
  if (point !== undefined) return { ...point, unanswered };
  const [backup] = named;
  if (backup?.isDamaged && id === undefined) {
    throw new CliError(
      EXIT.failed,
      `backup ${backup.id} is damaged`,
      `choose another with --id: see mirrorfarm backup ls ${moduleId}`,
    );
  }
  if (backup !== undefined) return { backup, unanswered };
  const text = `no complete backup${id ? ` ${id}` : ""} of ${moduleId}${at ? ` up to ${at}` : ""} was found`;
  const same = from === undefined ? "" : ", with the same --from and --key-file";
  throw new CliError(EXIT.notFound, text, `see mirrorfarm backup ls ${moduleId}${same}`);
}

async function readArchive(
  session: Session,
  moduleId: string,
  source: Source,
  backup: ListedBackup,
): Promise<Buffer> {
  const pieces: Buffer[] = [];
  let readId: string | undefined;
  for (let offset = 0; offset <= ARCHIVE_BYTES_MAX; offset += ARCHIVE_PIECE_BYTES) {
    const archive = { backupId: backup.id, node: backup.nodes[0] ?? "", offset };
    const response = await readRepository(session, moduleId, { ...source, readId, archive });
    readId = response.readId;
    pieces.push(Buffer.from(response.archive ?? "", "base64"));
    if (pieces.at(-1)?.length !== ARCHIVE_PIECE_BYTES) break;
  }
  return Buffer.concat(pieces);
}

async function install(
  session: Session,
  moduleId: string,
  archive: Uint8Array,
  options: RestoreOptions,
): Promise<void> {
  const { terminal } = session;
  const query = { nodes: options.nodes };
  const { module, warnings } = await session
    .api()
    .upload(moduleId, await withClusterValues(session, moduleId, archive, options), query);
  for (const warning of warnings) terminal.err(warning);
  terminal.err(`${moduleId} installed from the backup, on ${module.nodes.join(", ")}`);
  await waitUntilLoaded(session, module, terminal.nowMs() + LOAD_MS_MAX, "then repeat the restore");
}
