import type { MirrorConfig, ModuleConfig, ProcConfig } from "#model/module/config.ts";
import { MIRROR, PROC } from "#model/testing/samples.ts";
import { USER } from "./test-module.ts";

export const moduleConfig = (parts: Partial<Omit<MirrorConfig, "mode">>): ModuleConfig => ({
  ...MIRROR,
  user: USER,
  ...parts,
});

export const procConfig = (name: string): ProcConfig => ({ ...PROC, name });
