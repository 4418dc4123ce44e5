import type { ModuleConfig } from "../module/config.ts";
import { settingOf } from "../module/variables.ts";

export const IGNORE_VARIABLE = "IGNORED_PATHS";

export type WatchSettings = {
  readonly mode: "alert" | "warn" | "off";
  readonly ignored: readonly string[];
};

export const watchSettingsOf = (config: Pick<ModuleConfig, "user">): WatchSettings => ({
  mode: settingOf(config, "PATH_WATCH"),
  ignored: settingOf(config, IGNORE_VARIABLE).map((path) => path.replace(/\/+/gu, "/")),
});
