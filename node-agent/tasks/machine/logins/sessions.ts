/** Ends sessions on the node that a later change of its logins would not reach. */
import { uptimeTicks } from "../../../platform/proc/host-state.ts";
import {
  commandLineOf,
  killTree,
  readProcess,
  signal,
} from "../../../platform/proc/process-table.ts";
import { listNodeProcesses, type NodeProcess } from "../../system/process-list.ts";

/** The title of the sshd process that serves an authenticated connection. */
const CONNECTION = /^sshd(?:-session)?: ([^\s@]+)(?:@(?:notty|pts\S+))?$/u;
const TRANSFER =
  /^sshd\S* \S+@internal-sftp|^(?:\S*\/)?(?:sftp-server\b|rsync --server|scp .*-t )/u;
const LOGIN_UNIT = /^session-.*\.scope$|^user@|^(?:sshd?|dropbear)(?:@.*)?\.service$/u;
const TICK_MS = 10;

const ownProcesses = async (): Promise<NodeProcess[]> =>
  (await listNodeProcesses()).filter(({ isContained }) => !isContained);

const connectedUser = ({ id, name }: NodeProcess): string | undefined =>
  name.startsWith("sshd") ? CONNECTION.exec(commandLineOf(id))?.[1] : undefined;

/** Root's other processes are the node's own. */
export async function endSessions(user: string, userId: number): Promise<void> {
  const all = await ownProcesses();
  const own = all.filter(
    (one) =>
      connectedUser(one) === user ||
      (userId !== 0 && one.uid === userId && LOGIN_UNIT.test(one.unit)),
  );
  const scopes = own.map(({ unit }) => unit).filter((unit) => unit.startsWith("session-"));
  if (userId === 0) for (const { id } of own) signal(id, "SIGTERM");
  else for (const one of all) if (own.includes(one) || scopes.includes(one.unit)) killTree(one.id);
}

/**
 * A connection from before the gate bypasses it. Its transfers are ended, and so is the connection
 * once it is idle. A shell or another command may be the operator's, in the middle of an upgrade.
 * Returns false if no such connection remains.
 */
export async function endUngatedTransfers(gatedAtMs: number): Promise<boolean> {
  const all = await ownProcesses();
  const gatedAtTicks = uptimeTicks() - (Date.now() - gatedAtMs) / TICK_MS;
  const children = Map.groupBy(all, ({ parentId }) => parentId);
  const descendants = (id: number): NodeProcess[] =>
    (children.get(id) ?? []).flatMap((child) => [child, ...descendants(child.id)]);
  const ungated = all.filter(
    (one) =>
      connectedUser(one) !== undefined && (readProcess(one.id)?.startTicks ?? 0) <= gatedAtTicks,
  );
  for (const { id } of ungated) {
    const below = descendants(id);
    if (below.length === 0) signal(id, "SIGTERM");
    for (const one of below) if (TRANSFER.test(commandLineOf(one.id))) signal(one.id, "SIGKILL");
  }
  return ungated.length > 0;
}
