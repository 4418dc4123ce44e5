import type { ModuleDraft } from "#model/contract/cluster/drafts.ts";
import { DiscoverableTemplate, GENERIC_MIRROR } from "#model/contract/protect/installations.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import type { Values } from "#model/module/parameters/values.ts";
import { hasCode } from "#model/problems/problem.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";
import type { InstallOptions } from "./file-commands.ts";

const FIRST_REPORT_MS_MAX = 15_000;
const POLL_MS = 300;

/** A node that has just joined accepts queries only after its first report. */
async function awaitFirstReports(session: Session, timeoutMs: number): Promise<void> {
  const { terminal } = session;
  const deadlineMs = terminal.nowMs() + Math.min(timeoutMs, FIRST_REPORT_MS_MAX);
  while (terminal.nowMs() < deadlineMs) {
    const { nodes } = await session.api().snapshot();
    if (nodes.every((node) => !node.enrolled || node.lastReportAtMs !== null)) return;
    await pause(POLL_MS, terminal.signal);
  }
}

/** Whether every node rejected the module. It has then never run, so its values may change. */
export async function isRejectedEverywhere(session: Session, moduleId: string): Promise<boolean> {
  const { nodes } = await session.api().module(moduleId);
  return nodes.every(
    ({ report, problems = [] }) => report === null && problems.some(hasCode("installFailed")),
  );
}

/** Without its search of the nodes, a template would get the defaults of another installation. */
export const needsDiscovery = (template: string, userValues: Values): boolean =>
  template === GENERIC_MIRROR
    ? !userValues.has("hostname")
    : DiscoverableTemplate.safeParse(template).success;

/** Searches the nodes for the application's settings, and prints the notes of that search. */
export async function discoveredValues(
  session: Session,
  moduleId: string,
  userValues: Values,
  { template, nodes, dataFrom, timeout }: InstallOptions & { readonly template: string },
): Promise<Values> {
  if (!needsDiscovery(template, userValues)) return new Map();
  await awaitFirstReports(session, timeout);
  const api = session.api();
  const draft: ModuleDraft = {
    base: { template },
    values: Object.fromEntries(userValues),
    nodes: nodes?.split(",").map((node) => node.trim()),
    discover: true,
    dataFrom,
  };
  const validation = await api
    .call(moduleApi.validateDraft, { m: moduleId, body: draft })
    .catch((error) => {
      // Bad input is reported later, by the install.
      if (error instanceof CliError && error.status === EXIT.usage) return error;
      throw error;
    });
  if (validation instanceof CliError) {
    const { message } = validation;
    session.terminal.err(`cannot search the nodes, so the template's defaults apply: ${message}`);
    return new Map();
  }
  if (validation.discovery === undefined) return new Map();
  const { values, notes, conflict } = validation.discovery;
  for (const note of notes) session.terminal.err(note);
  if (conflict !== null) throw new CliError(EXIT.conflict, conflict, "add --set NAME=VALUE");
  return new Map(Object.entries(values));
}
