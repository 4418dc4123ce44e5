import type { ModuleConfig } from "./config.ts";
import { settingOf } from "./variables.ts";

export const replicatedPathsOf = (config: ModuleConfig): string[] =>
  config.mode === "mirror" ? (config.rfs?.replicated ?? []).map(({ dir }) => dir) : [];

/** With their suffixes. */
export function unitsOf({ user, errd }: ModuleConfig): string[] {
  const listed = settingOf({ user }, "SERVICES");
  const watched = (errd?.procs ?? []).filter(({ isService }) => isService).map(({ name }) => name);
  return [...listed, ...watched].map((name) =>
    /\.(?:service|socket|timer|path|target)$/u.test(name) ? name : `${name}.service`,
  );
}
