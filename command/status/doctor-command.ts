import type { Command } from "commander";
import type { Preflight, PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { localAgent } from "../local/local-agent.ts";
import { CliError, EXIT, PREFLIGHT_EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain, toned } from "../shared/terminal.ts";
import { localPreflight } from "./local-findings.ts";

/** `doctor` prints one line per failover readiness check, then a summary. */
export function addDoctorCommand(program: Command, session: Session): void {
  program
    .command("doctor")
    .argument("[module]", "module to check (default: all)")
    .description("check failover readiness (read-only)")
    .option("-q, --quiet", "hide passed checks")
    .action(async (moduleId: string | undefined, options: { quiet?: boolean }) => {
      const results = await (session.local ? checkLocally : checkCluster)(session, moduleId);
      if (results.length === 0)
        throw new CliError(
          EXIT.notFound,
          "no module is installed: run mirrorfarm module install FILE.safe",
        );
      const isQuiet = options.quiet ?? false;
      session.terminal.out(
        session.json
          ? JSON.stringify(moduleId === undefined ? results : results[0])
          : results.map((result) => renderPreflight(result, isQuiet)).join("\n\n"),
      );
      session.setStatus(Math.max(...results.map(({ outcome }) => PREFLIGHT_EXIT[outcome])));
    });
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

function lineOf({ subject, outcome, text, remedy }: PreflightFinding): string {
  const { tone, word } = OUTCOME_STYLES[outcome];
  const help = remedy === undefined ? "" : ` -> ${plain(remedy)}`;
  return `${toned(tone, word)}  ${plain(subject)}: ${plain(text)}${help}`;
}
