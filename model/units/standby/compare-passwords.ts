/** /etc/shadow belongs to each node, so a failover would undo a password that was changed on one. */
import type { NodeProblem } from "../../contract/status/problems.ts";
import { newProblem } from "../../problems/problem.ts";
import { listText } from "../../protect/findings.ts";
import { shellWord } from "../../shared/shell-word.ts";

export const SHADOW = "/etc/shadow";
/** So many fit into one frame of the link between the nodes. */
export const PASSWORDS_MAX = 1_000;
const NAMED_USERS_MAX = 10;

/** The login users that have a password, each with its digest, sorted by name. */
export type PasswordDigests = readonly (readonly [user: string, digest: string])[];

export function differingUsers(
  served: readonly string[],
  own: PasswordDigests,
  peer: PasswordDigests,
): string[] {
  const [ownDigests, peerDigests] = [new Map(own), new Map(peer)];
  // A full list may lack the names after its last.
  const last = peer[PASSWORDS_MAX - 1]?.[0];
  return served
    .filter((user) => last === undefined || user <= last)
    .filter((user) => ownDigests.get(user) !== peerDigests.get(user));
}

export function passwordProblem(
  users: readonly string[],
  { moduleId, peerId, isAlert }: { moduleId: string; peerId: string; isAlert: boolean },
): NodeProblem {
  const named = users.slice(0, NAMED_USERS_MAX).map(shellWord).join(" ");
  const text = `the password of ${listText(users)} in ${SHADOW} differs or is missing on ${peerId}, so a failover would change it`;
  const problem = newProblem("passwordDiffers", text, { moduleId, users: named });
  return isAlert ? { ...problem, failsDoctor: true } : problem;
}
