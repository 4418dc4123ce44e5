import { Buffer } from "node:buffer";
import { PLACEHOLDER } from "../diagnostics/redact.ts";
import type { ModuleFiles } from "./module-files.ts";

/** The files that have a placeholder instead of a secret, also if they were copied from an export. */
export const redactedPaths = (files: ModuleFiles): string[] =>
  files
    .filter(({ bytes }) =>
      Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes(PLACEHOLDER),
    )
    .map(({ path }) => path);
