import type { CommandResult } from "#model/contract/agent/commands.ts";

export type Outcome = Pick<CommandResult, "outcome" | "text">;

export const done = (text: string): Outcome => ({ outcome: "done", text });

export const failed = (text: string): Outcome => ({ outcome: "failed", text });

export const refused = (text: string): Outcome => ({ outcome: "refused", text });

/** The command started, but its result was not known before the timeout. */
export const unknown = (text: string): Outcome => ({ outcome: "unknown", text });
