import * as z from "zod/mini";

/** Part of a record that names its author. */
export const ACTOR_STATUS = {
  /** The author's account has been removed. A current user of that name is a different account. */
  isActorRemoved: z.optional(z.boolean()),
};

export const actorText = (actor: string, isRemoved: boolean | undefined): string =>
  isRemoved ? `${actor} (removed)` : actor;
