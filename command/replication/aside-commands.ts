/** `replication aside`. A *set* holds the files that one resync saved before replacing them. */
import type { Command } from "commander";
import type { CommandRequest } from "#model/contract/agent/commands.ts";
import type { AsideFacts, AsideRequest } from "#model/contract/status/aside.ts";
import { localAsideSets } from "../local/local-aside-sets.ts";
import { type ActionOptions, actLocally, confirmationOf } from "../module/action-commands.ts";
import { confirmDanger } from "../shared/confirm.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { followOperation } from "../shared/follow-operation.ts";
import { durationOption } from "../shared/options.ts";
import type { Session } from "../shared/session.ts";
import { plain, timeText } from "../shared/terminal.ts";

type AsideOptions = ActionOptions & AsideRequest;
/** `aside` is null for a node that has not reported its sets. */
type NodeSets = { readonly nodeId: string; readonly aside: AsideFacts | null };

export function addAsideCommands(replication: Command, session: Session): void {
  const aside = replication
    .command("aside")
    .description("manage files that a resync set aside instead of deleting or overwriting");
  aside
    .command("ls <module>")
    .description("list the newest sets of each node; with --local, every entry on this node")
    .option("--node <name>", "only this node")
    .action((moduleId: string, { node }: AsideOptions) => list(session, moduleId, node));
  const change = (name: string, description: string): Command =>
    aside
      .command(`${name} <module>`)
      .description(description)
      .option("--node <name>", "the node that holds the files (default: the only one that has any)")
      .option("--set <id>", "ID or ID prefix of the set")
      .option("--timeout <time>", "maximum time to wait", durationOption, 600_000);
  change("restore", "copy a set back; existing files are never overwritten")
    .option("--to <directory>", "a directory on that node (default: the original paths)")
    .action((moduleId: string, options: AsideOptions) =>
      send(session, "aside-restore", moduleId, options),
    );
  change("purge", "permanently delete one set, or all sets of a node")
    .option("-y, --yes", "skip the confirmation prompt (requires --confirm)")
    .option("--confirm <name>", "module name, to confirm without a prompt")
    .action((moduleId: string, options: AsideOptions) =>
      send(session, "aside-purge", moduleId, options),
    );
}

async function reportedSets(session: Session, moduleId: string): Promise<NodeSets[]> {
  const { nodes } = await session.api().module(moduleId);
  return nodes.map(({ nodeId, silent, report }) => ({
    nodeId,
    aside: silent ? null : (report?.aside ?? null),
  }));
}

async function list(session: Session, moduleId: string, node: string | undefined): Promise<void> {
  const all = await (session.local ? localAsideSets : reportedSets)(session, moduleId);
  const nodes = all.filter(({ nodeId }) => node === undefined || nodeId === node);
  if (nodes.length === 0) {
    const names = all.map(({ nodeId }) => nodeId).join(", ");
    throw new CliError(EXIT.notFound, `unknown node "${node}"`, `use ${names}`);
  }
  const lines = nodes.flatMap((nodeSets) => linesOf(nodeSets, session.isUtc)).map(plain);
  session.terminal.out(session.json ? JSON.stringify(nodes) : lines.join("\n"));
}

function linesOf({ nodeId, aside }: NodeSets, isUtc: boolean): string[] {
  if (aside === null) return [`${nodeId}: unknown (not reported)`];
  if (aside.count === 0) return [`${nodeId}: no files are set aside`];
  const more = (count: number, subject: string): string[] =>
    count > 0 ? [`  and ${count} more ${subject}: run this command with --local on ${nodeId}`] : [];
  const sets = aside.newest.flatMap(({ id, atMs, folder, entries, paths }) => [
    `${nodeId}: set ${id.slice(0, 8)} of ${timeText(atMs, isUtc)}, in ${folder}`,
    ...paths.map((path) => `  ${path}`),
    ...more(entries - paths.length, "entries"),
  ]);
  return [...sets, ...more(aside.count - aside.newest.length, "sets")];
}

async function onlyNodeWithSets(
  session: Session,
  moduleId: string,
  set: string | undefined,
): Promise<string> {
  const all = (await reportedSets(session, moduleId)).filter(({ aside }) => aside?.count !== 0);
  const withRequestedSet = all.filter(
    ({ aside }) => set && aside?.newest.some(({ id }) => id.startsWith(set)),
  );
  const candidates = withRequestedSet.length > 0 ? withRequestedSet : all;
  const [first] = candidates;
  if (first === undefined) throw new CliError(EXIT.notFound, "no files are set aside");
  if (candidates.length === 1) return first.nodeId;
  throw new CliError(
    EXIT.usage,
    "several nodes may hold set-aside files",
    "select one with --node",
  );
}

async function send(
  session: Session,
  kind: "aside-restore" | "aside-purge",
  moduleId: string,
  options: AsideOptions,
): Promise<void> {
  const { terminal } = session;
  const { set, to } = options;
  if (session.local && options.node !== undefined) {
    throw new CliError(EXIT.usage, "--local acts on this node", "omit --node");
  }
  const node = session.local
    ? undefined
    : (options.node ?? (await onlyNodeWithSets(session, moduleId, set)));
  const isPurge = kind === "aside-purge";
  if (isPurge) {
    const subject = set === undefined ? "all set-aside files" : `set ${set}`;
    const consequence = `This deletes ${subject} of ${moduleId} on ${node ?? "this node"}, possibly the only copy.`;
    await confirmDanger(terminal, moduleId, [consequence], confirmationOf(options));
  }
  const request: CommandRequest = {
    kind,
    node,
    aside: { set, to },
    confirm: isPurge ? moduleId : undefined,
  };
  if (session.local) return actLocally(session, moduleId, request, options);
  const api = session.api();
  const ended = await followOperation(
    api,
    await api.command(moduleId, request),
    terminal,
    options.timeout,
  );
  terminal.out(session.json ? JSON.stringify(ended) : plain(ended.steps[0]?.text ?? ended.text));
}
