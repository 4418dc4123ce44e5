/** Shared by the backup commands: parsing keys, credentials and times, and reading a repository. */

import { dirname, resolve } from "node:path";
import { type Command, InvalidArgumentError } from "commander";
import { FILE_VARIABLES, parseCredentials } from "#model/backup/credentials.ts";
import { parseTypedTime, type TypedTime } from "#model/backup/typed-time.ts";
import type { BackupList } from "#model/contract/jobs/backup-lists.ts";
import type { ReadRequest, Repository } from "#model/contract/jobs/backups.ts";
import { backupApi } from "#model/contract/routes/backup.ts";
import { decodeText } from "#model/module-file/decode-text.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { waitForFirstReports } from "../shared/first-reports.ts";
import { readInputFile } from "../shared/read-input-file.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { zoneOf } from "./time-zone.ts";

const READ_MS_MAX = 10 * 60_000;

export type SecretOptions = { readonly keyFile?: string; readonly credentials?: string };
export type SourceOptions = SecretOptions & { readonly from?: string; readonly at?: string };

export const withSecretOptions = (command: Command): Command =>
  command
    .option(
      "--key-file <file>",
      "file with the recovery key of an existing repository; - for standard input",
    )
    .option(
      "--credentials <file>",
      "file with NAME=value lines for the target (default: each VM's own identity)",
    );

export const withSourceOptions = (command: Command, atHelp: string): Command =>
  withSecretOptions(
    command
      .option(
        "--at <time>",
        `${atHelp}, such as "2026-12-27 14:05", 14:05, or an age such as 1h30m`,
        timeOption,
      )
      .option(
        "--from <url>",
        "read this repository instead of the module's own (requires --key-file)",
      ),
  );

/** Null if invalid or ambiguous. A time without a zone is local, unless `isUtc`. */
export function parseTime(text: string, nowMs: number, isUtc: boolean): number | null {
  const time = parseTypedTime(text, nowMs, (atMs) => zoneOf(isUtc)(atMs));
  return time.ok ? time.value.untilMs : null;
}

function timeOption(text: string): string {
  if (parseTime(text, Date.now(), true) !== null) return text;
  throw new InvalidArgumentError(
    'Expected a time such as "2026-12-27 14:05", 2026-12-27T14:05:00Z or 14:05, or an age such as 1h30m or "10 minutes ago".',
  );
}

async function readText(file: string): Promise<string> {
  const text = decodeText(await readInputFile(file));
  if (text !== null) return text;
  throw new CliError(EXIT.usage, `${file} is not a text file`);
}

async function readCredentials(file: string): Promise<Record<string, string>> {
  const parsed = parseCredentials(await readText(file));
  if (!parsed.ok) throw new CliError(EXIT.usage, `${file}: ${parsed.error}`);
  for (const [name, value] of Object.entries(parsed.value)) {
    const isPath = FILE_VARIABLES.includes(name) && !/[\n{]| AAAA/.test(value);
    if (isPath)
      parsed.value[name] = (await readText(resolve(dirname(file), value))).replaceAll("\r", "");
  }
  return parsed.value;
}

/** Accepts a repeated key, because each attempt of `backup enable | tee -a` appends it. */
export function parseKey(text: string): string | null {
  const [key = "", ...others] = new Set(text.trim().split(/\s*\n\s*/));
  return others.length === 0 && /^.{1,500}$/.test(key) ? key : null;
}

export async function readSecrets(
  session: Session,
  { keyFile, credentials }: SecretOptions,
): Promise<Partial<Repository>> {
  const secrets =
    credentials === undefined ? {} : { credentials: await readCredentials(credentials) };
  if (keyFile === undefined) return secrets;
  const key = parseKey(await (keyFile === "-" ? session.readInput() : readText(keyFile)));
  if (key !== null) return { ...secrets, key };
  throw new CliError(
    EXIT.usage,
    `${keyFile} must contain only the recovery key, on one line`,
    "if it has several keys, keep them all, and try each in a file of its own",
  );
}

export type Source = Partial<ReadRequest>;

export function typedTime(session: Session, at: string | undefined): TypedTime | undefined {
  if (at === undefined) return undefined;
  const time = parseTypedTime(at, session.terminal.nowMs(), (atMs) => zoneOf(session.isUtc)(atMs));
  if (time.ok) return time.value;
  throw new CliError(EXIT.usage, time.error);
}

export async function sourceOf(
  session: Session,
  options: SourceOptions,
  time?: TypedTime,
): Promise<Source> {
  const [url, untilMs] = [options.from, time?.untilMs];
  const { key, credentials } = await readSecrets(session, options);
  if (url !== undefined && key !== undefined) return { untilMs, from: { url, key, credentials } };
  if ((url ?? key ?? credentials) === undefined) return { untilMs };
  throw new CliError(EXIT.usage, "another repository needs both --from and --key-file");
}

export const lostRepository = (nodeId: string): CliError =>
  new CliError(
    EXIT.failed,
    `${nodeId} has lost its repository, so backups may be missing`,
    "bring it back, or restore one of the remaining backups with --id",
  );

export async function readRepository(
  session: Session,
  moduleId: string,
  source: Source,
): Promise<BackupList> {
  const { terminal } = session;
  const { untilMs, notesOf } = source;
  if (source.from !== undefined && source.archive === undefined) await waitForFirstReports(session);
  let { readId } = source;
  for (const deadlineMs = terminal.nowMs() + READ_MS_MAX; terminal.nowMs() < deadlineMs;) {
    const list = await (source.from === undefined
      ? session.api().call(backupApi.list, { m: moduleId, query: { untilMs, readId, notesOf } })
      : session.api().call(backupApi.readRepository, {
          m: moduleId,
          body: { ...source, from: source.from, readId },
        }));
    readId = list.readId;
    if (list.isPending) continue;
    for (const warning of notesOf === undefined ? list.warnings : [])
      terminal.err(`warning: ${plain(warning)}`);
    return list;
  }
  throw new CliError(EXIT.stillRunning, "the nodes are still reading the repository", "try again");
}
