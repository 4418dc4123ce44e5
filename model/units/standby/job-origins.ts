/**
 * Tells a standby's own cron jobs from the application's. A job is the application's only if it was
 * written on the primary. Every job is recorded, because an added path can make any of them relevant.
 */
import * as z from "zod/mini";

/** The jobs of this node at the last check, by their digests, and its role since then. */
export const JobOrigins = z.object({
  isPrimary: z.boolean(),
  ofPrimary: z.array(z.string()),
  ofStandby: z.array(z.string()),
});
export type JobOrigins = z.infer<typeof JobOrigins>;

/** `isShared`: the job has the condition, or runs at boot on the primary too. */
export type SeenJob = { readonly digest: string; readonly isShared: boolean };

/** A new job was written in the role of the previous check, so check at each change of the role. */
export function nextOrigins(
  before: JobOrigins,
  jobs: readonly SeenJob[],
  isPrimary: boolean,
): JobOrigins {
  const [ofPrimary, ofStandby] = [new Set(before.ofPrimary), new Set(before.ofStandby)];
  const isOfPrimary = ({ digest, isShared }: SeenJob): boolean =>
    isShared || (!ofStandby.has(digest) && (ofPrimary.has(digest) || before.isPrimary));
  return {
    isPrimary,
    ofPrimary: jobs.filter(isOfPrimary).map(({ digest }) => digest),
    ofStandby: jobs.filter((job) => !isOfPrimary(job)).map(({ digest }) => digest),
  };
}

/**
 * Whether the standby's own jobs pause; null for no change. A former primary's copy is writable until
 * it is mounted again, and may hold the only copy of some writes.
 */
export function pausesOwnJobs(isOrBecomesPrimary: boolean, isInSync: boolean): boolean | null {
  if (isOrBecomesPrimary) return true;
  return isInSync ? false : null;
}
