import type { Command } from "commander";
import type { CommandRequest } from "#model/contract/agent/commands.ts";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import { localAgent } from "../local/local-agent.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { followOperation } from "../shared/follow-operation.ts";
import { durationOption } from "../shared/options.ts";
import type { Session } from "../shared/session.ts";
import { plain, table, timeText } from "../shared/terminal.ts";
import { type ActionOptions, actLocally } from "./action-commands.ts";

type CheckerOptions = ActionOptions & { readonly for?: number };
type NodeReport = { readonly nodeId: string; readonly report: ModuleReport | null };

export function addCheckerCommands(program: Command, session: Session): void {
  const group = program.command("checker").description("list, disable and enable health checkers");
  group
    .command("ls <module>")
    .description("list each node's checkers with their latest result")
    .action((moduleId: string) => list(session, moduleId));
  const change = (verb: "disable" | "enable", description: string): Command =>
    group
      .command(`${verb} <module>`)
      .argument(
        "<checker>",
        "a name from `checker ls`, errd (all processes) or checker (all others)",
      )
      .description(description)
      .option("--node <name>", "only this node")
      .option("--timeout <time>", "maximum time to wait", durationOption, 120_000)
      .action((moduleId: string, checker: string, options: CheckerOptions) =>
        send(
          session,
          moduleId,
          { kind: `checker-${verb}`, checker, node: options.node, forMs: options.for },
          options,
        ),
      );
  change("disable", "keep a checker running, but take no action on its result").option(
    "--for <time>",
    "enable it again after this time (default: never)",
    durationOption,
  );
  change("enable", "act on a checker's result again");
}

async function reports(session: Session, moduleId: string): Promise<readonly NodeReport[]> {
  if (!session.local) {
    const { nodes } = await session.api().module(moduleId);
    return nodes.map(({ nodeId, silent, report }) => ({ nodeId, report: silent ? null : report }));
  }
  const { nodeId, report: all } = await localAgent(session).status();
  const report = all.modules.find((module) => module.moduleId === moduleId);
  if (report !== undefined) return [{ nodeId, report }];
  throw new CliError(EXIT.notFound, `module ${moduleId} is not installed on ${nodeId}`);
}

async function list(session: Session, moduleId: string): Promise<void> {
  const { terminal } = session;
  const checkers = (await reports(session, moduleId)).flatMap(({ nodeId, report }) => {
    if (report?.checkers === undefined) terminal.err(`${nodeId} does not report its checkers`);
    return (report?.checkers ?? []).map((checker) => {
      const result = report?.resources.find(({ name }) => name === checker.name);
      return { nodeId, ...checker, value: result?.value ?? null, text: result?.text ?? null };
    });
  });
  if (session.json) return terminal.out(JSON.stringify(checkers));
  const rows = checkers.map(({ nodeId, name, value, text, isEnabled, disabledUntilMs }) => {
    const until =
      disabledUntilMs === null ? "" : `, until ${timeText(disabledUntilMs, session.isUtc)}`;
    return [nodeId, name, value ?? "-", isEnabled ? "yes" : `no${until}`, text ?? ""].map(plain);
  });
  terminal.out(table(["NODE", "CHECKER", "RESULT", "ENABLED", "DETAIL"], rows));
}

async function send(
  session: Session,
  moduleId: string,
  request: CommandRequest,
  options: CheckerOptions,
): Promise<void> {
  if (session.local) return actLocally(session, moduleId, request, options);
  const api = session.api();
  const started = await api.command(moduleId, request);
  const ended = await followOperation(api, started, session.terminal, options.timeout);
  const lines = ended.steps.map(({ nodeId, text }) => plain(`${nodeId}: ${text}`));
  session.terminal.out(session.json ? JSON.stringify(ended) : lines.join("\n"));
}
