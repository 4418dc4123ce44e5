/** Sends a change of a module to the control plane, which builds, compares and checks it. */
import type { Command } from "commander";
import { ARCHIVE_BYTES_MAX } from "#model/contract/cluster/configuration.ts";
import {
  INLINE_BYTES_MAX,
  type ModuleChangeAnswer,
} from "#model/contract/cluster/module-changes.ts";
import { moduleChangeApi } from "#model/contract/routes/module-change.ts";
import {
  differenceLines,
  droppedLine,
  isEmptyDifference,
  versionText,
} from "#model/module-file/difference-text.ts";
import { confirmQuestion } from "../shared/confirm.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import type { Proposal } from "./proposal.ts";

const CHANGE_MS_MAX = 60_000;

export type ChangeAnswer = ModuleChangeAnswer;

export type DropOptions = { readonly dropPath?: readonly string[] | undefined };

export const withDropOption = (command: Command): Command =>
  command.option(
    "--drop-path <path>",
    "confirm that this path is no longer replicated (repeatable)",
    (path: string, paths: string[] = []) => [...paths, path.replace(/(?<=.)\/+$/, "")],
  );

async function send(
  session: Session,
  proposal: Proposal,
  options: { readonly dryRun: boolean; readonly dropPaths?: readonly string[] },
): Promise<ChangeAnswer> {
  const {
    moduleId: m,
    archive,
    values,
    nodes,
    base,
    ifDifferent,
    isOwnSource,
    settings,
  } = proposal;
  const api = session.api();
  if (archive !== null && archive.length > ARCHIVE_BYTES_MAX) {
    const text = `module file is too large (${archive.length} bytes, limit ${ARCHIVE_BYTES_MAX})`;
    throw new CliError(EXIT.usage, `${text}: install large files on the nodes separately`);
  }
  const parts = archive && (await api.sendLeadingPieces(archive, INLINE_BYTES_MAX));
  const body = {
    archive: parts ? Buffer.from(parts.rest).toString("base64") : undefined,
    pieces: parts?.pieces,
    values: Object.fromEntries(values),
    nodes: nodes && [...nodes],
    base,
    ifDifferent,
    isOwnSource,
    dryRun: options.dryRun,
    dropPaths: options.dropPaths && [...options.dropPaths],
    settings: options.dryRun ? settings : undefined,
  };
  return api.call(moduleChangeApi.submit, { m, body }, CHANGE_MS_MAX);
}

/** Changes nothing. A stale base is part of the answer: see {@link refuseConflict}. */
export const previewChange = (session: Session, proposal: Proposal): Promise<ChangeAnswer> =>
  send(session, proposal, { dryRun: true });

/** Starts from the version of the preview, so a change that was made since is not overwritten. */
export function commitChange(
  session: Session,
  proposal: Proposal,
  { review }: ChangeAnswer,
  dropPaths: readonly string[],
): Promise<ChangeAnswer> {
  const { version = 0, sha256 } = review.replaces ?? {};
  const base = { version, sha256 };
  return send(session, { ...proposal, base }, { dryRun: false, dropPaths });
}

export function refuseConflict({ review }: ChangeAnswer, remedy: string): void {
  if (review.conflict === undefined) return;
  const lines = [review.conflict.text, ...review.conflict.details];
  throw new CliError(EXIT.conflict, lines.map((line) => plain(line)).join("\n"), remedy);
}

/** The confirmed paths. Without a terminal to ask, the control plane refuses the others. */
export async function confirmDrops(
  { terminal }: Session,
  subject: string,
  dropped: readonly string[],
  { dropPath = [] }: DropOptions,
): Promise<readonly string[]> {
  const open = dropped.filter((path) => !dropPath.includes(path));
  if (open.length === 0 || !terminal.isInteractive) return dropPath;
  const question = `${subject} will stop replicating ${open.join(", ")}, so a failover loses later changes there. Continue? (y/n) `;
  await confirmQuestion(terminal, plain(question));
  return dropped;
}

/** Prints the warnings, and names everything in which the new version differs from the replaced one. */
export function reportChange({ terminal }: Session, { warnings, review }: ChangeAnswer): void {
  for (const warning of warnings) terminal.err(warning);
  if (!review.replaces || isEmptyDifference(review)) return;
  const lines = [...differenceLines(review), ...review.droppedPaths.map(droppedLine)];
  const title = `changes from ${versionText(review.replaces)}:`;
  terminal.err([title, ...lines].map((line) => plain(line)).join("\n  "));
}
