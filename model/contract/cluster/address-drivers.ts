/** The address drivers' settings, and a check of settings before they are stored. */
import * as z from "zod/mini";
import { Sentence } from "../common.ts";
import { PreflightFinding } from "../diagnostics/preflight.ts";
import { AddressDriverKind, AddressSettings } from "./configuration.ts";

export const AddressDrivers = z.object({
  drivers: z.array(
    z.object({
      name: AddressDriverKind,
      /** JSON Schema of `addressSettings`; null if the driver has none. */
      schema: z.nullable(z.record(z.string(), z.unknown())),
    }),
  ),
});
export type AddressDrivers = z.infer<typeof AddressDrivers>;

export const AddressProposal = z.object({
  addressDriver: AddressDriverKind,
  addressSettings: z.optional(AddressSettings),
});
export type AddressProposal = z.infer<typeof AddressProposal>;

export const AddressPreflight = z.object({
  /** Invalid settings. If there are any, the cloud was not contacted. */
  problems: z.array(
    z.object({
      text: z.string(),
      remedy: Sentence,
      /** The parts of `text`, if the problem concerns one setting. */
      setting: z.optional(z.object({ path: z.array(z.string()), message: z.string() })),
    }),
  ),
  findings: z.array(PreflightFinding),
  /** The policy or role that these settings need. */
  permissions: z.nullable(z.record(z.string(), z.unknown())),
});
export type AddressPreflight = z.infer<typeof AddressPreflight>;
