import { restoreOfReason } from "../backup/restore-reason.ts";

/** The event text of a forced promotion. */
export function forceText(
  { by, reason }: { readonly by: string; readonly reason: string },
  node: string,
): string {
  return restoreOfReason(reason) === null
    ? `${by} forced ${node} to be primary: ${reason}`
    : `${reason}: ${node} becomes primary`;
}
