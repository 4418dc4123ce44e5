import type { Command } from "commander";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import type { Availability } from "#model/contract/status/availability.ts";
import type { Session } from "../shared/session.ts";
import { age, plain, table, timeText } from "../shared/terminal.ts";

const OUTAGES_SHOWN_MAX = 20;

const durationText = (ms: number): string =>
  ms < 60_000 ? `${(ms / 1000).toFixed(1)}s` : age(0, ms);

export function addAvailabilityCommand(program: Command, session: Session): void {
  program
    .command("availability")
    .argument("[module]", "module to show (default: all)")
    .description("show availability by month, and the latest outages")
    .action(async (only: string | undefined) => {
      const api = session.api();
      const names =
        only === undefined ? (await api.snapshot()).modules.map(({ id }) => id) : [only];
      const modules: Availability[] = [];
      for (const name of names) {
        modules.push(await api.call(diagnosticApi.availability, { m: name }));
      }
      session.terminal.out(
        session.json ? JSON.stringify({ modules }) : render(modules, session.isUtc),
      );
    });
}

function render(modules: readonly Availability[], isUtc: boolean): string {
  const months = modules.flatMap(({ moduleId, months }) =>
    months.map(({ month, percent, upMs, downMs, outages }) => [
      moduleId,
      month,
      `${percent.toFixed(3)} %`,
      durationText(downMs),
      `${outages}`,
      durationText(upMs + downMs),
    ]),
  );
  if (months.length === 0)
    return "Nothing is recorded yet: measuring begins when a service first answers.";
  const outages = modules.flatMap(({ moduleId, outages }) =>
    outages
      .slice(0, OUTAGES_SHOWN_MAX)
      .map(({ startedAtMs, durationMs, isOngoing, cause }) => [
        moduleId,
        timeText(startedAtMs, isUtc),
        `${durationText(durationMs)}${isOngoing ? " so far" : ""}`,
        plain(cause),
      ]),
  );
  return [
    table(["MODULE", "MONTH", "AVAILABILITY", "DOWNTIME", "OUTAGES", "MEASURED"], months),
    outages.length === 0
      ? "No outages."
      : table(["MODULE", "STARTED", "DURATION", "CAUSE"], outages),
  ].join("\n\n");
}
