import * as z from "zod/mini";
import { Word } from "../common.ts";

const LOCATION_CHARACTERS_MAX = 400;

export const CloudVm = z.object({
  cloud: Word,
  id: Word,
  /** Since 0.5.0. AWS: the Region. Azure: the VM's resource ID. Google Cloud: `projects/NUMBER/zones/ZONE`. */
  location: z.optional(z.string().check(z.maxLength(LOCATION_CHARACTERS_MAX))),
});
export type CloudVm = z.infer<typeof CloudVm>;

/** Omits a location that would make the whole report invalid. */
export const cloudVmOf = (cloud: string, id: string, location?: string | null): CloudVm =>
  location && location.length <= LOCATION_CHARACTERS_MAX ? { cloud, id, location } : { cloud, id };
