/** Patch jobs: requests to a node, and its progress reports. */
import * as z from "zod/mini";
import { allowing } from "../../shared/validation.ts";
import { Id, ModuleName, Sentence, Sha256Hex } from "../common.ts";

/** A package that nodes can download; `path` is relative to the agent URL. */
export const NodePackage = z.object({
  path: z.string().check(z.regex(/^[\w./+~-]+$/)),
  sha256: Sha256Hex,
});
export type NodePackage = z.infer<typeof NodePackage>;

export const RebootPolicy = z.enum(["auto", "always", "never"]);
export type RebootPolicy = z.infer<typeof RebootPolicy>;

export const PatchSettings = z.object({
  reboot: RebootPolicy,
  /** The control plane's release and its packages, to which older nodes upgrade. */
  version: z.string().check(z.regex(/^[\w.+-]+$/)),
  packages: z.array(z.extend(NodePackage, { kind: z.string() })),
});
export type PatchSettings = z.infer<typeof PatchSettings>;

/** One patch step. As a node query, older agents can decline it. A node runs each `runId` once. */
export const PatchOrder = z.extend(PatchSettings, {
  kind: z.literal("patch"),
  runId: Id,
  /** `package` downloads and installs only Mirrorfarm. */
  action: z.enum(["download", "upgrade", "reboot", "package"]),
});
export type PatchOrder = z.infer<typeof PatchOrder>;

/** `NAME` or `NAME=VERSION`. */
export const PackageSpec = z
  .string()
  .check(z.regex(/^[a-z0-9][\w.+:~^=-]{0,199}$/i, allowing("a package such as shop or shop=2.1")));
export const PackageSpecs = z.array(PackageSpec).check(z.maxLength(100));

export const SCRIPT_CHARS_MAX = 32_768;
export const Script = z.string().check(z.minLength(1), z.maxLength(SCRIPT_CHARS_MAX));

/** What a patch does in a machine. Without packages and a script, it upgrades all packages. */
export const MachineChange = z.object({ packages: PackageSpecs, script: z.optional(Script) });
export type MachineChange = z.infer<typeof MachineChange>;

/** A patch's work in machines. Since 0.7.0. */
export const MachinePatchSettings = z.object({
  /** Only this machine. */
  module: z.optional(ModuleName),
  packages: PackageSpecs,
  /** The blob with the script, which may hold secrets. */
  script: z.optional(Sha256Hex),
  rehearses: z.boolean(),
});
export type MachinePatchSettings = z.infer<typeof MachinePatchSettings>;

/** One patch step in a machine, for the node that serves it. */
export const MachinePatchOrder = z.object({
  kind: z.literal("patchMachine"),
  runId: Id,
  moduleId: ModuleName,
  action: z.enum(["download", "upgrade", "confirm", "reboot"]),
  reboot: RebootPolicy,
  change: MachineChange,
});
export type MachinePatchOrder = z.infer<typeof MachinePatchOrder>;

/** In the machine. Its program `undo` brings back the packages from before the last patch. */
export const MACHINE_PATCH_FOLDER = "/var/backups/mirrorfarm-patch";

export const PatchRun = z.object({
  runId: Id,
  /** `skipped`: there was nothing to do. */
  state: z.enum(["running", "done", "skipped", "failed"]),
  text: Sentence,
});
export type PatchRun = z.infer<typeof PatchRun>;
