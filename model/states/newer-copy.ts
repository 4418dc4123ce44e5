/** Advises the operator of a mirror in which no node may serve until a copy is chosen. */
import type { ModuleOnNode } from "../contract/status/snapshot.ts";
import { hasCode } from "../problems/problem.ts";
import { utcText } from "../shared/utc-text.ts";

type Copy = Pick<ModuleOnNode, "nodeId" | "report" | "silent" | "receivedAtMs">;

/** Each node dates its copy every 5 s, by its own clock. */
const DATE_ERROR_MS = 10_000;

/** Which copy is newer, and why; null unless an operator must choose. */
export function newerCopyText(
  moduleId: string,
  primaryId: string | null,
  nodes: readonly Copy[],
): string | null {
  const lastPrimary = nodes.find(({ nodeId }) => nodeId === primaryId);
  const other = nodes.find(({ nodeId }) => nodeId !== primaryId);
  const reporting = nodes.filter(({ silent }) => !silent);
  if (!lastPrimary || !other || reporting.length === 0 || !reporting.every(needsForce)) return null;
  if (lastPrimary.silent) {
    return (
      `${lastPrimary.nodeId} has the newer copy, because it was the last primary: ` +
      "reconnect or start it, or attach its data disk to a replacement."
    );
  }
  const force = ({ nodeId }: Copy): string =>
    `\`mirrorfarm module force-primary ${moduleId} --to ${nodeId}\``;
  if (isDiskMissing(lastPrimary) && !isUnknownDisk(other) && !isInconsistent(other)) {
    return (
      `The newer copy is on the original disk of ${lastPrimary.nodeId}, the last primary, whose directory check fails. ` +
      `Only if those files are lost, run ${force(other)}.`
    );
  }
  const [newer, reason] = compareCopies(lastPrimary, other);
  if (newer === null) return `The newer copy is unknown: ${reason}.`;
  // Dates cannot prove a snapshot: clocks differ, and a resync updates only the target's date.
  if (newer === other && lastPrimary.report?.replication?.copy !== "replaced") {
    return (
      `${lastPrimary.nodeId} has the newer copy if its disk is the original, because it was the last primary. ` +
      `However, ${reason}: if that disk is a snapshot, choose ${other.nodeId}.`
    );
  }
  const isReplaced = lastPrimary.report?.replication?.copy === "replaced";
  const when = isReplaced
    ? `Only if the original files of ${lastPrimary.nodeId} are lost`
    : "To serve it";
  const advice = newer.silent ? "Start that node." : `${when}, run ${force(newer)}.`;
  return `${newer.nodeId} has the newer copy: ${reason}. ${advice}`;
}

/** A primary with a standing vote needs no lease, so it may serve while it is unreachable. */
export function stillServingText(forcedId: string, nodes: readonly Copy[]): string | null {
  const other = nodes.find(({ nodeId }) => nodeId !== forcedId);
  const state = other?.report?.state;
  if (other === undefined || !(other.silent || state === "ALONE" || state === "PRIM")) return null;
  return `${other.nodeId} may still be serving and must be powered off: it stops only when it reaches ${forcedId} or the control plane.`;
}

function needsForce({ report }: Copy): boolean {
  if (report?.state !== "WAIT" && report?.state !== "STOP") return false;
  const { copy, identities } = report.replication ?? {};
  // A replacement that has recognized its data disk is about to serve.
  return copy === "replaced" || (report.quorum?.outdated === true && identities === undefined);
}

function compareCopies(lastPrimary: Copy, other: Copy): readonly [Copy | null, string] {
  const [lastAtMs, otherAtMs] = [dateOf(lastPrimary), dateOf(other)];
  if (isInconsistent(other)) {
    const reason = `the resync of ${other.nodeId} did not finish, so its files are inconsistent`;
    return [isUnknownDisk(lastPrimary) ? null : lastPrimary, reason];
  }
  if (isUnknownDisk(lastPrimary)) {
    return [
      null,
      `${lastPrimary.nodeId} was the last primary, so choose it if it has its data disk`,
    ];
  }
  if (lastAtMs === undefined || otherAtMs === undefined) {
    return [
      lastPrimary,
      "it was the last primary. Check that its disk is the original and not an older snapshot",
    ];
  }
  const dates = `the files on ${lastPrimary.nodeId} date from ${utcText(lastAtMs)}, those on ${other.nodeId} from ${utcText(otherAtMs)}`;
  if ([lastPrimary, other].some(hasFutureDate)) return [null, `a clock was wrong, as ${dates}`];
  if (Math.abs(lastAtMs - otherAtMs) < DATE_ERROR_MS) return [null, dates];
  return [lastAtMs > otherAtMs ? lastPrimary : other, dates];
}

const dateOf = ({ report }: Copy): number | undefined => report?.replication?.currentAtMs;

/** A copy's date never decreases, so it stays in the future if the clock was once ahead. */
const hasFutureDate = (node: Copy): boolean =>
  node.receivedAtMs !== null && (dateOf(node) ?? 0) > node.receivedAtMs + DATE_ERROR_MS;

const isInconsistent = ({ report }: Copy): boolean =>
  report?.replication?.halfWritten === true && report.replication.fallbackAtMs === undefined;

/** Only a node with directory records can detect that it lacks the disk that it served from. */
function isDiskMissing(node: Copy): boolean {
  const { problems = [], replication } = node.report ?? {};
  const isUnmounted = problems.some(hasCode("directoryMissing"));
  return isUnmounted || (replication?.copy === "replaced" && dateOf(node) === undefined);
}

/** Nothing shows that the directories have ever held this module's files. */
function isUnknownDisk(node: Copy): boolean {
  const { quorum, replication } = node.report ?? {};
  const isUnrecorded = replication?.copy === "replaced" || quorum?.copyHistoryId === null;
  return isUnrecorded && dateOf(node) === undefined;
}
