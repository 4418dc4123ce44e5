/** For the commands that run a program beside the application, on the node that serves it. */
import { shellWord } from "#model/shared/shell-word.ts";
import { isServing } from "#model/states/lifecycle.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { isNode, localAgent } from "./local-agent.ts";

/** Names the serving node, from the control plane. */
async function redirection(session: Session, moduleId: string, line: string): Promise<CliError> {
  const api = session.api();
  const [view, { nodes }] = await Promise.all([api.module(moduleId), api.snapshot()]);
  const serving = view.nodes.find(
    ({ report, silent }) =>
      !silent && report && (isServing(report.state) || report.machine?.isRunning),
  );
  if (serving === undefined)
    return new CliError(EXIT.conflict, plain(`no node serves ${moduleId}: ${view.why}`));
  const [address] = Object.values(nodes.find(({ id }) => id === serving.nodeId)?.addresses ?? {});
  return new CliError(
    EXIT.conflict,
    `this command runs on the node that serves ${moduleId}`,
    `log in to ${serving.nodeId}${address === undefined ? "" : ` (${address})`}, and run: ${line}`,
  );
}

/** `words` are the command line after `mirrorfarm`. */
export async function requireServing(
  session: Session,
  moduleId: string,
  words: readonly string[],
): Promise<void> {
  const line = plain(["sudo", "mirrorfarm", ...words.map(shellWord)].join(" "));
  if (!isNode(session) && session.hasLogin) throw await redirection(session, moduleId, line);
  const elsewhere = `on the node that serves ${moduleId}, run: ${line}`;
  if (process.geteuid?.() !== 0 || process.execve === undefined || !isNode(session))
    throw new CliError(EXIT.notAllowed, "this command needs root on a Linux node", elsewhere);
  const { nodeId, report } = await localAgent(session).status();
  const module = report.modules.find((candidate) => candidate.moduleId === moduleId);
  if (module === undefined && session.hasLogin) throw await redirection(session, moduleId, line);
  if (module === undefined)
    throw new CliError(EXIT.notFound, `module ${moduleId} is not installed on ${nodeId}`);
  // A machine that does not finish its boot can be repaired from inside.
  if (isServing(module.state) || module.machine?.isRunning === true) return;
  const text = `${nodeId} does not serve ${moduleId}: its state is ${module.state}`;
  const isStandby = module.state === "SECOND" && module.peer !== undefined;
  throw new CliError(
    EXIT.conflict,
    text,
    isStandby ? `run the command on ${module.peer}` : elsewhere,
  );
}
