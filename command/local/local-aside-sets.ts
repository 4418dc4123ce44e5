import { join } from "node:path";
import type { AsideFacts, AsideSet } from "#model/contract/status/aside.ts";
import { describeSet, storedSets } from "../../node-agent/storage/aside/aside-sets.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { localAgent } from "./local-agent.ts";

/** Reads the sets from disk, because the node's report lists only the newest. */
export async function localAsideSets(
  session: Session,
  moduleId: string,
): Promise<{ nodeId: string; aside: AsideFacts }[]> {
  const { nodeId, report } = await localAgent(session).status();
  if (!report.modules.some((module) => module.moduleId === moduleId)) {
    throw new CliError(EXIT.notFound, `module ${moduleId} is not installed on ${nodeId}`);
  }
  const newest: AsideSet[] = [];
  for (const set of await storedSets(join(session.stateDirectory, "modules", moduleId))) {
    newest.push(await describeSet(set, Number.POSITIVE_INFINITY));
  }
  return [{ nodeId, aside: { count: newest.length, newest } }];
}
