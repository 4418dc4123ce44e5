import type { Command } from "commander";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { nextOpening, parseWindow } from "#model/jobs/maintenance-window.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain, timeText } from "../shared/terminal.ts";

export function addWindowCommand(cluster: Command, session: Session): void {
  cluster
    .command("window")
    .description("show or set when upgrades, patches and rollouts may change the cluster")
    .argument("[window...]", "DAYS FROM-TO ZONE, or none")
    .action((words: string[]) => run(session, words.join(" ")));
}

function parse(text: string): string | null {
  if (text.trim().toLowerCase() === "none") return null;
  const window = parseWindow(text);
  if (window.ok) return window.value.text;
  throw new CliError(EXIT.usage, plain(`invalid maintenance window: ${window.error}`));
}

async function run(session: Session, given: string): Promise<void> {
  const wanted = given === "" ? undefined : parse(given);
  const api = session.api();
  const { cluster, serverTimeMs } = await api.snapshot();
  const isChanged = wanted !== undefined && wanted !== (cluster.settings.maintenanceWindow ?? null);
  const body = { maintenanceWindow: wanted, seenVersion: cluster.version };
  const { settings } = isChanged ? await api.call(clusterApi.configure, { body }) : cluster;
  const { maintenanceWindow = null } = settings;
  const window = parseWindow(maintenanceWindow ?? "");
  const next = window.ok ? nextOpening(window.value, serverTimeMs) : null;
  if (session.json) return session.terminal.out(JSON.stringify({ maintenanceWindow, next }));
  const time = (atMs: number): string => timeText(atMs, session.isUtc);
  const lines = [`Maintenance window: ${plain(maintenanceWindow ?? "none")}`];
  if (next === null) lines.push("Upgrades, patches and rollouts begin at any time.");
  else if (next.fromMs <= serverTimeMs) lines.push(`It is open until ${time(next.toMs)}.`);
  else lines.push(`It next opens at ${time(next.fromMs)}.`);
  session.terminal.out(lines.join("\n"));
}
