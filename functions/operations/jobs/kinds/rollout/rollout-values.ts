/** The values of `rollout --set`, or the script of a patch. They may be secrets, and every viewer can read a job. */
import * as z from "zod/mini";
import type { Values } from "#model/module/parameters/values.ts";
import type { ControlPlane } from "../../../../state/control-plane.ts";

const ValuesBlob = z.object({ values: z.array(z.tuple([z.string(), z.string()])) });

/** The job shows the blob's hash, so a salt keeps a viewer from testing guesses. */
export function encodeValues(cp: ControlPlane, values: Values): Uint8Array {
  const salt = Buffer.from(cp.random.bytes(32)).toString("hex");
  return Buffer.from(JSON.stringify({ salt, values: [...values] }));
}

export const decodeValues = (blob: Uint8Array): Values =>
  new Map(ValuesBlob.parse(JSON.parse(Buffer.from(blob).toString())).values);
