import { MODULES_MAX } from "#model/contract/common.ts";
import { moduleSecrets } from "#model/diagnostics/module-secrets.ts";
import type { LoadedModule } from "#model/module-file/load-module.ts";

const bySha256 = new Map<string, readonly string[]>();

/** Cached, because the search occupies the main thread and a version is loaded several times. */
export function versionSecrets({ sha256, files }: LoadedModule): readonly string[] {
  const secrets = bySha256.get(sha256) ?? moduleSecrets(files);
  if (bySha256.size >= 2 * MODULES_MAX) bySha256.clear();
  bySha256.set(sha256, secrets);
  return secrets;
}
