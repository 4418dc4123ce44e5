import * as z from "zod/mini";
import { Id, Word } from "../common.ts";

/** Accepts any event that a rule forwards. Unknown types are ignored. */
export const EventBridgeEvent = z.object({
  id: Id,
  source: Word,
  "detail-type": Word,
  detail: z.record(z.string(), z.unknown()),
});
export type EventBridgeEvent = z.infer<typeof EventBridgeEvent>;
