import * as z from "zod/mini";
import { Address, Epoch, NodeName, Sentence, UnixMs, Word } from "../common.ts";

/** One of the cloud resources that route an address, such as a route table or target group. */
export const MovedObject = z.object({
  id: z.string().check(z.maxLength(500)),
  state: z.enum(["agrees", "differs", "unknown"]),
  text: Sentence,
});

/** Where the address is, as the reconciler knows it. */
export const AddressView = z.object({
  driver: Word,
  address: z.nullable(Address),
  wantedNode: z.nullable(NodeName),
  epoch: Epoch,
  state: z.enum(["none", "requested", "confirmed", "failed", "unknown"]),
  text: Sentence,
  /** Set if several resources route the address. Each is updated independently. */
  objects: z.optional(z.array(MovedObject).check(z.maxLength(100))),
  /** The address could not follow a failover; `text` says why. */
  wouldFailoverFail: z.optional(z.boolean()),
  /** The cloud has asked for no further call within this time after `sinceMs`. */
  retryAfterMs: z.optional(z.number()),
  sinceMs: UnixMs,
});
export type AddressView = z.infer<typeof AddressView>;
