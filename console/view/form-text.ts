import type * as z from "zod/mini";

/** Only for the console's own texts: those of the control plane and the nodes can begin with a name. */
export const capitalized = (text: string): string => text.slice(0, 1).toUpperCase() + text.slice(1);

/** Why a required field is invalid; null if it is valid. */
export function fieldError(schema: z.ZodMiniType, text: string): string | null {
  if (text === "") return "A value is required.";
  const [issue] = schema.safeParse(text).error?.issues ?? [];
  return issue === undefined ? null : `${capitalized(issue.message)}.`;
}
