/** `status --all`: every cluster in one line, worst first. */

import { type Command, Option } from "commander";
import type { QueryInput } from "#model/contract/routes/request.ts";
import { statusApi } from "#model/contract/routes/status.ts";
import {
  FLEET_PAGE_MAX,
  type FleetPage,
  type FleetRow,
  RISKS,
  type Risk,
  SAFEGUARD_RISKS,
} from "#model/contract/status/fleet.ts";
import {
  clusterHealthLabel,
  HEALTH_STYLES,
  HEALTHS,
  NO_MODULES,
} from "#model/states/module-health.ts";
import {
  hasRisk,
  RISK_LABELS,
  reasonText,
  safeguardCell,
  versionsText,
} from "#model/states/safeguards.ts";
import { CliError, EXIT, HEALTH_EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain, table, toned } from "../shared/terminal.ts";
import { healthExit } from "./render-status.ts";

const READS_MAX = 3;

/**
 * All pages as one. A cluster whose health gets worse between two requests moves to a page that was
 * already read, so the pages are read again until none is missing.
 */
export async function readFleet(
  session: Session,
  filter: QueryInput<typeof statusApi.fleet> = {},
): Promise<FleetPage> {
  for (let read = 1; ; read += 1) {
    const rows = new Map<string, FleetRow>();
    let page: FleetPage | undefined;
    do {
      const query: typeof filter = {
        ...filter,
        limit: FLEET_PAGE_MAX,
        cursor: page?.next ?? undefined,
      };
      page = await session.api().call(statusApi.fleet, { query });
      for (const row of page.clusters) rows.set(row.id, row);
    } while (page.next !== null);
    const isComplete = rows.size >= page.matches;
    if (isComplete || read === READS_MAX)
      return { ...page, clusters: [...rows.values()], isStale: page.isStale || !isComplete };
  }
}

export type FleetOptions = {
  readonly watch?: boolean;
  readonly exitCode?: boolean;
  readonly risk?: Risk;
  readonly agentVersion?: string;
};

export const withFleetFilters = (command: Command): Command =>
  command
    .addOption(
      new Option(
        "--risk <kind>",
        "like --all, but only clusters in which this is missing or failing",
      )
        .choices(RISKS)
        .implies({ all: true }),
    )
    .addOption(
      new Option(
        "--agent-version <release>",
        "like --all, but only clusters in which a node runs this release",
      ).implies({ all: true }),
    );

export async function fleetStatus(session: Session, options: FleetOptions): Promise<void> {
  if (options.watch === true) {
    throw new CliError(EXIT.usage, "--watch shows one cluster", "omit --all, or use the console");
  }
  const { terminal } = session;
  const { risk, agentVersion: version } = options;
  const isFiltered = (risk ?? version) !== undefined;
  const fleet = await readFleet(session, { risk, version });
  if (fleet.isStale) terminal.err("the fleet index is out of date: clusters may be missing");
  if (session.json) terminal.out(JSON.stringify(fleet));
  else if (fleet.clusters.length > 0) terminal.out(renderFleet(fleet.clusters, terminal.nowMs()));
  else if (isFiltered) terminal.out("No cluster matches.");
  else terminal.out("No clusters. Create one with mirrorfarm cluster create.");
  if (options.exitCode !== true) return;
  const withModules = fleet.clusters.filter(({ moduleNames }) => moduleNames.length > 0);
  session.setStatus(fleet.isStale ? HEALTH_EXIT.down : healthExit(withModules));
}

function renderFleet(clusters: readonly FleetRow[], nowMs: number): string {
  const cell = (row: FleetRow, risk: Risk): string => {
    const { text, tone } = safeguardCell(row, risk, nowMs);
    return tone === null ? plain(text) : toned(tone, plain(text));
  };
  const rows = clusters.map((row) => [
    row.id,
    toned(HEALTH_STYLES[row.health].tone, clusterHealthLabel(row)),
    `${row.nodes - row.nodesSilent}/${row.nodes}`,
    `${row.modules.Protected ?? 0}/${row.moduleNames.length}`,
    cell(row, "doctor"),
    plain(versionsText(row)),
    ...SAFEGUARD_RISKS.map((risk) => cell(row, risk)),
    plain(reasonText(row)),
  ]);
  const totals = [...HEALTHS, NO_MODULES].flatMap((health) => {
    const count = clusters.filter((row) => clusterHealthLabel(row) === health).length;
    return count === 0 ? [] : [`${count} ${health}`];
  });
  const risks = RISKS.flatMap((risk) => {
    const count = clusters.filter((row) => hasRisk(row, risk)).length;
    return count === 0 ? [] : [toned("warning", `${count} ${RISK_LABELS[risk]} (--risk ${risk})`)];
  });
  const safeguards = ["DOCTOR", "VERSION", ...SAFEGUARD_RISKS.map((risk) => risk.toUpperCase())];
  const header = ["CLUSTER", "HEALTH", "ONLINE", "PROTECTED", ...safeguards, "REASON"];
  const noun = clusters.length === 1 ? "cluster" : "clusters";
  const summary = `${clusters.length} ${noun}: ${totals.join(", ")}`;
  return [table(header, rows), "", summary, ...risks].join("\n");
}
