import type { ManifestScope } from "../../contract/protect/standby.ts";
import type { ModuleConfig } from "../../module/config.ts";
import { replicatedPathsOf, unitsOf } from "../../module/contents.ts";
import { watchSettingsOf } from "../paths/watch-settings.ts";

export const scopeOf = (config: ModuleConfig): ManifestScope => ({
  units: [...new Set(unitsOf(config))],
  replicated: replicatedPathsOf(config),
  ignored: [...watchSettingsOf(config).ignored],
});
