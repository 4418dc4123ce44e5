import type { ModuleConfig } from "../../module/config.ts";
import { settingOf } from "../../module/variables.ts";

export const IGNORE_VARIABLE = "IGNORED_PATHS";

const CRONTABS = "/var/spool/cron/crontabs";
const ACCOUNT_FILES = ["/etc/passwd", "/etc/group", "/etc/shadow"];

export type WatchSettings = {
  readonly mode: "alert" | "warn" | "off";
  readonly ignored: readonly string[];
  /** The standby follows changes to these by itself, and reports those that it cannot. */
  readonly followed: readonly string[];
};

export const watchSettingsOf = (config: Pick<ModuleConfig, "user">): WatchSettings => ({
  mode: settingOf(config, "PATH_WATCH"),
  ignored: settingOf(config, IGNORE_VARIABLE).map((path) => path.replace(/\/+/gu, "/")),
  followed: settingOf(config, "STANDBY_SYNC")
    ? [CRONTABS, ...(settingOf(config, "LOGIN_USERS") ? ACCOUNT_FILES : [])]
    : [],
});
