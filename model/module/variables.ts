/** Reads the settings of elements/settings.ts from a module's variables. */
import { ok, type Result } from "../shared/result.ts";
import type { UserConfig } from "./config.ts";
import { SETTINGS, type Setting, type SettingName } from "./elements/settings.ts";

type Module = { readonly user: Pick<UserConfig, "vars"> | null };
type Values = { [N in SettingName]: ReturnType<(typeof SETTINGS)[N]["absent"]> };
const TABLE: { [N in SettingName]: Setting<Values[N]> } = SETTINGS;

/** The value as written; undefined if the module does not set it. */
export const settingText = ({ user }: Module, name: SettingName): string | undefined =>
  user?.vars.find((variable) => variable.name === name)?.value;

export function parseSetting<N extends SettingName>(
  module: Module,
  name: N,
): Result<Values[N], string> {
  const text = settingText(module, name);
  return text === undefined ? ok(TABLE[name].absent()) : TABLE[name].type.parse(text);
}

/** An invalid value, which validation warns of, counts as absent. */
export function settingOf<N extends SettingName>(module: Module, name: N): Values[N] {
  const parsed = parseSetting(module, name);
  return parsed.ok ? parsed.value : TABLE[name].absent();
}
