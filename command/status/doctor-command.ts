import type { Command } from "commander";
import { backupErrorText, lastBackupText } from "#model/backup/backup-status.ts";
import type { Preflight, PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import { alertApi } from "#model/contract/routes/alert.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { localAgent } from "../local/local-agent.ts";
import { CliError, EXIT, PREFLIGHT_EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain, toned } from "../shared/terminal.ts";
import { localPreflight } from "./local-findings.ts";

/** In a pipe, `doctor` prints one line per failover readiness check, then a summary. */
export function addDoctorCommand(program: Command, session: Session): void {
  program
    .command("doctor")
    .argument("[module]", "module to check (default: all)")
    .description("check failover readiness (read-only)")
    .option("-q, --quiet", "hide passed checks")
    .option("--verbose", "on a terminal, also show the passed checks")
    .action(
      async (moduleId: string | undefined, options: { quiet?: boolean; verbose?: boolean }) => {
        const results = await (session.local ? checkLocally : checkCluster)(session, moduleId);
        if (results.length === 0)
          throw new CliError(
            EXIT.notFound,
            "no module is installed: run mirrorfarm module install FILE.safe",
          );
        const isQuiet = options.quiet ?? false;
        const { terminal } = session;
        if (session.json)
          terminal.out(JSON.stringify(moduleId === undefined ? results : results[0]));
        else if (terminal.isScreen && options.verbose !== true)
          terminal.out(
            [...results.map(renderVerdict), ...(await omissions(session, results))].join("\n\n"),
          );
        else terminal.out(results.map((result) => renderPreflight(result, isQuiet)).join("\n\n"));
        session.setStatus(Math.max(...results.map(({ outcome }) => PREFLIGHT_EXIT[outcome])));
      },
    );
}

async function checkCluster(session: Session, moduleId?: string): Promise<Preflight[]> {
  const api = session.api();
  const all = (await api.snapshot()).modules.map(({ id }) => id);
  const results: Preflight[] = [];
  for (const m of moduleId === undefined ? all : [moduleId])
    results.push(await api.call(moduleApi.preflight, { m }));
  return results;
}

async function checkLocally(session: Session, moduleId?: string): Promise<Preflight[]> {
  const status = await localAgent(session).status();
  const { modules, problems = [] } = status.report;
  // A module that failed to load appears only in a problem.
  const all = new Set([...modules, ...problems].flatMap((one) => one.moduleId ?? []));
  if (moduleId !== undefined && !all.has(moduleId))
    throw new CliError(EXIT.notFound, `module ${moduleId} is not installed on ${status.nodeId}`);
  const names = moduleId === undefined ? [...all] : [moduleId];
  return names.map((name) => localPreflight(status, name, session.localCli));
}

const OUTCOME_STYLES = {
  green: { tone: "success", word: "green      " },
  red: { tone: "error", word: "red        " },
  unknown: { tone: "warning", word: "unknown    " },
} as const;

function renderPreflight({ findings, text }: Preflight, isQuiet: boolean): string {
  const shown = findings.filter(({ outcome }) => !isQuiet || outcome !== "green");
  return [...shown.map(lineOf), plain(text)].join("\n");
}

/** A check that passes with a remedy is advice. */
function renderVerdict({ outcome, findings, text }: Preflight): string {
  const shown = findings.filter((one) => one.outcome !== "green" || one.remedy !== undefined);
  return [toned(OUTCOME_STYLES[outcome].tone, plain(text)), ...shown.map(lineOf)].join("\n");
}

/** The module's backups are missing, late or failing, and no check has reported that. */
export function backupWarning(
  { id, configuration, backup }: Pick<ModuleView, "id" | "configuration" | "backup">,
  { findings, atMs }: Pick<Preflight, "findings" | "atMs">,
): string[] {
  if (configuration.mode !== "mirror") return [];
  if (backup === undefined)
    return [`${id} has no backups -> mirrorfarm backup enable ${id} --to URL`];
  const isReported = findings.some(({ subject }) => subject === "backups");
  if (isReported || (backup.state !== "late" && backup.state !== "failed")) return [];
  const text = plain(backupErrorText(backup, atMs) ?? lastBackupText(backup, atMs));
  return [`${id} has no current backup: ${text} -> mirrorfarm backup now ${id}`];
}

/** None prevents a failover, so they do not affect the exit code. */
async function omissions(session: Session, results: readonly Preflight[]): Promise<string[]> {
  if (session.local) return [];
  const api = session.api();
  const lines = (await api.snapshot()).modules.flatMap((module) =>
    results
      .filter(({ moduleId }) => moduleId === module.id)
      .flatMap((result) => backupWarning(module, result)),
  );
  // Only some roles may list the channels.
  const listed = await api.call(alertApi.listChannels).catch(() => null);
  if (listed?.channels.length === 0 && listed.hasFleetChannel !== true)
    lines.push("no channel receives this cluster's alerts -> see mirrorfarm channel --help");
  return lines.length === 0 ? [] : [lines.map((line) => toned("warning", line)).join("\n")];
}

function lineOf({ subject, outcome, text, remedy }: PreflightFinding): string {
  const { tone, word } = OUTCOME_STYLES[outcome];
  const help = remedy === undefined ? "" : ` -> ${plain(remedy)}`;
  return `${toned(tone, word)}  ${plain(subject)}: ${plain(text)}${help}`;
}
