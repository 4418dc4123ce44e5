/** The one file of a module that holds the values of secret parameters. Only nodes may download it. */
import { Buffer } from "node:buffer";
import * as z from "zod/mini";
import type { Values } from "../module/parameters/values.ts";
import type { ModuleFiles } from "./module-files.ts";

export const SECRETS_PATH = "conf/parameter-secrets.json";

const SecretsFile = z.object({ values: z.array(z.tuple([z.string(), z.string()])) });

/** An unreadable file yields no secrets rather than a parser error, which would quote them. */
export function secretsOf(files: ModuleFiles): Values {
  const bytes = files.find(({ path }) => path === SECRETS_PATH)?.bytes ?? [];
  try {
    return new Map(SecretsFile.parse(JSON.parse(Buffer.from(bytes).toString())).values);
  } catch {
    return new Map();
  }
}

export const withoutSecrets = (files: ModuleFiles): ModuleFiles =>
  files.filter(({ path }) => path !== SECRETS_PATH);

/** Viewers see the archive's hash and all its other files: the salt keeps them from testing guesses. */
export function withSecrets(files: ModuleFiles, secrets: Values, salt = ""): ModuleFiles {
  if (secrets.size === 0) return withoutSecrets(files);
  const bytes = Buffer.from(JSON.stringify({ salt, values: [...secrets].sort() }));
  return [...withoutSecrets(files), { path: SECRETS_PATH, mode: 0o644, bytes }];
}
