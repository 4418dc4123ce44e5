import * as z from "zod/mini";
import { Word } from "../common.ts";

const LOCATION_CHARACTERS_MAX = 400;

export const CloudMachine = z.object({
  cloud: Word,
  id: Word,
  /** Since 0.5.0. AWS: the Region. Azure: the VM's resource ID. Google Cloud: `projects/NUMBER/zones/ZONE`. */
  location: z.optional(z.string().check(z.maxLength(LOCATION_CHARACTERS_MAX))),
});
export type CloudMachine = z.infer<typeof CloudMachine>;

/** Omits a location that would make the whole report invalid. */
export const machineOf = (cloud: string, id: string, location?: string | null): CloudMachine =>
  location && location.length <= LOCATION_CHARACTERS_MAX ? { cloud, id, location } : { cloud, id };
