/** For the commands that run a program beside the application, on the node that serves it. */
import { isServing } from "#model/states/lifecycle.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { localAgent } from "./local-agent.ts";

export async function requireServing(
  session: Session,
  commandName: string,
  moduleId: string,
): Promise<void> {
  if (process.geteuid?.() !== 0 || process.execve === undefined) {
    const remedy = `run it with sudo on the node that serves ${moduleId}`;
    throw new CliError(EXIT.notAllowed, `${commandName} needs root on a Linux node`, remedy);
  }
  const { nodeId, report } = await localAgent(session).status();
  const module = report.modules.find((candidate) => candidate.moduleId === moduleId);
  if (module === undefined)
    throw new CliError(EXIT.notFound, `module ${moduleId} is not installed on ${nodeId}`);
  // A machine that does not finish its boot can be repaired from inside.
  if (isServing(module.state) || module.machine?.isRunning === true) return;
  const text = `${nodeId} does not serve ${moduleId}: its state is ${module.state}`;
  const isStandby = module.state === "SECOND" && module.peer !== undefined;
  const remedy = `run the command on ${isStandby ? module.peer : "the node that serves"}`;
  throw new CliError(EXIT.conflict, text, remedy);
}
