import { type Command, InvalidArgumentError } from "commander";
import { restorablePeriods } from "#model/backup/restore-point.ts";
import {
  BACKUP_KEEP,
  BACKUPS_LISTED_MAX,
  type EnableRequest,
} from "#model/contract/jobs/backups.ts";
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { backupApi } from "#model/contract/routes/backup.ts";
import { bytesText, durationText } from "#model/shared/quantity-text.ts";
import { confirmDanger } from "../shared/confirm.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { followJob, type JobOptions, showJob, withWaitOptions } from "../shared/follow-job.ts";
import { durationOption } from "../shared/options.ts";
import type { Session } from "../shared/session.ts";
import { age, plain, table } from "../shared/terminal.ts";
import {
  lostRepository,
  readRepository,
  readSecrets,
  type SecretOptions,
  type SourceOptions,
  sourceOf,
  typedTime,
  withSecretOptions,
  withSourceOptions,
} from "./repository-access.ts";
import { addRestoreCommand } from "./restore-command.ts";
import { backupTimeText } from "./time-zone.ts";

const APPEND_ONLY_HELP = "the target forbids deletion, so nodes expire no backups";
const ENABLE_MS_MAX = 30 * 60_000;

type EnableOptions = SecretOptions & {
  readonly to?: string;
  readonly every?: number;
  readonly continuous?: boolean;
  readonly archiveEvery?: number;
  readonly keep?: string;
  readonly appendOnly?: boolean;
};

export function addBackupCommands(program: Command, session: Session): void {
  const backup = program.command("backup").description("back up and restore the data of mirrors");
  const enabling = backup
    .command("enable <module>")
    .description("schedule backups and print the recovery key, or change the settings")
    .option("--to <url>", "repository: a directory, or an sftp:, s3:, azure:, gs: or rest: URL")
    .option(
      "--every <time>",
      "time between backups (initially 1h, or 1d with --continuous)",
      intervalOption,
    )
    .option("--continuous", "archive every change between backups, to restore to any second")
    .option("--no-continuous", "stop archiving")
    .option(
      "--archive-every <time>",
      "time between uploads of the archive (initially 30s)",
      intervalOption,
    )
    .option(
      "--keep <rules>",
      `backups to keep, such as 10, 30d or daily=7,monthly=12; without an age, also the last 24h (initially ${BACKUP_KEEP})`,
    )
    .option("--append-only", APPEND_ONLY_HELP)
    .option("--no-append-only", "let nodes expire backups again");
  withSecretOptions(enabling).action((moduleId: string, options: EnableOptions) =>
    enable(session, moduleId, options),
  );
  for (const [name, route, description] of [
    ["now", backupApi.start, "take a backup while the application runs"],
    ["verify", backupApi.verify, "read the whole repository and check it for damage"],
  ] as const) {
    withWaitOptions(backup.command(`${name} <module>`))
      .description(description)
      .action(async (moduleId: string, options: JobOptions) => {
        const started = await session.api().call(route, { m: moduleId });
        showJob(session, await followJob(session, started, options));
      });
  }
  withSourceOptions(backup.command("ls <module>"), "list the backups up to this time")
    .description("list the complete backups and the restorable times, newest first")
    .action((moduleId: string, options: SourceOptions) => list(session, moduleId, options));
  addRestoreCommand(backup, session);
  backup
    .command("disable <module>")
    .description("end the schedule and delete the stored key; the repository stays")
    .option("-y, --yes", "skip the confirmation prompt (requires --confirm)")
    .option("--confirm <name>", "module name, to confirm without a prompt")
    .action(async (moduleId: string, { yes = false, confirm = null }) => {
      const consequence = [
        `This ends the backups of ${moduleId}. Only your copy of the recovery key can then open them.`,
      ];
      await confirmDanger(session.terminal, moduleId, consequence, { yes, confirm });
      await session.api().call(backupApi.disable, { m: moduleId });
      session.terminal.out(
        session.json ? JSON.stringify({ disabled: moduleId }) : `backups of ${moduleId} disabled`,
      );
    });
  backup
    .command("target <url>")
    .description("set the cluster's default target: `backup enable` then uses URL/MODULE")
    .option("--append-only", APPEND_ONLY_HELP)
    .action(async (url: string, { appendOnly }: EnableOptions) => {
      const body = { url, isAppendOnly: appendOnly };
      const target = await session.api().call(backupApi.setTarget, { body });
      session.terminal.out(
        session.json ? JSON.stringify(target) : `default backup target: ${target.url}`,
      );
    });
}

function intervalOption(text: string): number {
  if (/^\d+$/.test(text)) throw new InvalidArgumentError(`Add a unit, as in ${text}m or ${text}h.`);
  return durationOption(text);
}

/** Prints the recovery key before waiting for the job, so that an interruption cannot lose it. */
async function enable(session: Session, moduleId: string, options: EnableOptions): Promise<void> {
  const { terminal } = session;
  const request: EnableRequest = {
    ...(await readSecrets(session, options)),
    url: options.to,
    everyMs: options.every,
    isContinuous: options.continuous,
    archiveEveryMs: options.archiveEvery,
    keep: options.keep,
    isAppendOnly: options.appendOnly,
  };
  const { job, recoveryKey } = await session
    .api()
    .call(backupApi.enable, { m: moduleId, body: request });
  if (recoveryKey !== null && !session.json) {
    terminal.err(
      "Store this recovery key outside the cluster. Once backups are enabled, it is not shown again:",
    );
    terminal.out(recoveryKey);
  }
  await followEnabling(session, job, (latest) => {
    const isKeyWrong = latest.tasks[0]?.steps.some(({ repository }) => repository?.isKeyWrong);
    if (session.json) terminal.out(JSON.stringify({ job: latest, recoveryKey }));
    else if (recoveryKey !== null && isKeyWrong)
      terminal.err("The key above is new and does not open this repository. Keep the earlier key.");
  });
}

/** Throws unless the settings were saved. `onEnd` is called even after an interruption. */
export async function followEnabling(
  session: Session,
  started: ReceivedJob,
  onEnd: (job: ReceivedJob) => void = () => undefined,
): Promise<void> {
  const { terminal } = session;
  let job = started;
  try {
    job = await followJob(session, job, { wait: true, timeout: ENABLE_MS_MAX });
  } finally {
    onEnd(job);
  }
  if (job.state !== "done")
    throw new CliError(EXIT.failed, `the backup settings are unchanged. ${plain(job.text)}`);
  const steps = job.tasks[0]?.steps ?? [];
  for (const { node, repository } of steps) {
    if (repository?.warning) terminal.err(`warning: ${plain(`${node}: ${repository.warning}`)}`);
  }
  if (steps.filter(({ repository }) => repository?.isNew).length > 1) {
    terminal.err(
      "warning: the nodes do not share this directory, so a lost node takes its backups with it",
    );
  }
}

async function list(session: Session, moduleId: string, options: SourceOptions): Promise<void> {
  const { terminal } = session;
  const { backups, warnings, lostOn } = await readRepository(
    session,
    moduleId,
    await sourceOf(session, options, typedTime(session, options.at)),
  );
  const timeOf = (atMs: number): string => (session.json ? "" : backupTimeText(atMs, session));
  const rows = backups.map(({ id, atMs, takenOn, bytes, addedBytes, isDamaged }) => [
    id,
    timeOf(atMs),
    age(atMs, terminal.nowMs()),
    plain(takenOn),
    bytesText(bytes),
    bytesText(addedBytes) + (isDamaged ? " (damaged)" : ""),
  ]);
  const text =
    rows.length === 0 ? "No backups." : table(["ID", "TIME", "AGE", "NODE", "SIZE", "NEW"], rows);
  const periods = restorablePeriods(backups);
  terminal.out(session.json ? JSON.stringify({ backups, periods, warnings }) : text);
  const periodRows = periods.map(({ fromMs, toMs, isGap }) => [
    isGap ? "gap" : "restorable",
    timeOf(fromMs),
    timeOf(toMs),
    durationText(toMs - fromMs),
  ]);
  if (!session.json && periods.length > 0)
    terminal.out(`\n${table(["ARCHIVE", "FROM", "TO", "LENGTH"], periodRows)}`);
  if (rows.length >= BACKUPS_LISTED_MAX) terminal.err("for older backups, add --at TIME");
  if (lostOn !== undefined) throw lostRepository(lostOn);
}
