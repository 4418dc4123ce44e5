import { actorText } from "#model/contract/access/actors.ts";

/** The author of a record, without the prefix of a user. */
export const userText = (actor: string, isRemoved?: boolean): string =>
  actorText(actor.replace(/^person:/, ""), isRemoved);
