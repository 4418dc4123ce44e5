import { createHash } from "node:crypto";
import { PLACEHOLDER } from "../diagnostics/redact.ts";
import type { ModuleConfig } from "../module/config.ts";
import {
  bindSecrets,
  secretElement,
  secretNames,
  withSecretMacros,
} from "../module/parameters/secrets.ts";
import { type ParseOptions, parseUserConfig } from "../module/parse-user-config.ts";
import { formatProblem, type Problem, ProblemCollector } from "../module/problem.ts";
import { isWindowsModule, WINDOWS_MIRROR } from "../module/systems.ts";
import { err, ok, type Result } from "../shared/result.ts";
import { decodeModuleText } from "./decode-module-text.ts";
import { type ArchiveError, CONFIGURATION_PATH, type ModuleFiles } from "./module-files.ts";
import { readModuleArchive } from "./read-module-archive.ts";
import { redactedPaths } from "./redacted-paths.ts";
import { portabilityWarnings } from "./script-portability.ts";
import { scriptWarnings } from "./script-warnings.ts";
import { secretsOf } from "./secrets-file.ts";

/** A module that can be installed. */
export type LoadedModule = {
  readonly files: ModuleFiles;
  readonly config: ModuleConfig;
  readonly warnings: readonly Problem[];
  /** Hexadecimal hash of the archive: the version that nodes report. */
  readonly sha256: string;
};
export type ModuleError =
  | { readonly kind: "archive"; readonly error: ArchiveError }
  | { readonly kind: "configuration"; readonly problems: readonly Problem[] };

/**
 * Loads a `.safe` file for the CLI, the control plane and the agent. `options` go to the
 * configuration parser: a node passes its environment and `isOnNode`.
 */
export async function loadModule(
  archive: Uint8Array,
  options: Omit<ParseOptions, "file"> = {},
): Promise<Result<LoadedModule, ModuleError>> {
  const files = await readModuleArchive(archive);
  if (!files.ok) return err({ kind: "archive", error: files.error });
  const redacted = redactedPaths(files.value).slice(0, 5).join(", ");
  if (redacted !== "") {
    const message = `the module has ${PLACEHOLDER} instead of its secrets, in ${redacted}: export it again as an admin`;
    return err({ kind: "archive", error: { kind: "damaged", message } });
  }
  const parsed = parseConfiguration(files.value, options);
  if (!parsed.ok) return parsed;
  const sha256 = createHash("sha256").update(archive).digest("hex");
  return ok({ files: files.value, ...parsed.value, sha256 });
}

/** Lists every problem with its location, for a terminal or a log. */
export const formatModuleError = (error: ModuleError): string =>
  error.kind === "archive" ? error.error.message : error.problems.map(formatProblem).join("\n");

function parseConfiguration(
  files: ModuleFiles,
  options: Omit<ParseOptions, "file">,
): Result<{ config: ModuleConfig; warnings: readonly Problem[] }, ModuleError> {
  const bytes = files.find(({ path }) => path === CONFIGURATION_PATH)?.bytes;
  const text = bytes === undefined ? null : decodeModuleText(bytes);
  if (text === null) {
    const message = `${CONFIGURATION_PATH} is not UTF-8 text: save it as UTF-8, or name its encoding in the XML declaration`;
    return err({ kind: "archive", error: { kind: "damaged", message } });
  }
  const parsed = parseUserConfig(withSecretMacros(text), { ...options, file: CONFIGURATION_PATH });
  if (!parsed.ok) {
    // Linux paths would not make a Windows mirror run.
    const mirror = isWindowsModule(files) ? text.search(/mode\s*=\s*["']mirror/u) : -1;
    if (mirror < 0) return err({ kind: "configuration", problems: parsed.error });
    const problems = new ProblemCollector(CONFIGURATION_PATH, text);
    problems.error(mirror, `this is a Windows module, but ${WINDOWS_MIRROR}`);
    return err({ kind: "configuration", problems: problems.errors });
  }
  const { config, warnings } = parsed.value;
  const bound = withSecretValues(config, files, text, options.isOnNode === true);
  if (!bound.ok) return bound;
  // These are advice for the author; a node would log them at every start.
  const advice = options.isOnNode ? [] : portabilityWarnings(files, text);
  return ok({
    config: bound.value,
    warnings: [...warnings, ...scriptWarnings(files, config, text), ...advice],
  });
}

/** Only a node needs the values; elsewhere, a module is valid without them. */
function withSecretValues(
  config: ModuleConfig,
  files: ModuleFiles,
  text: string,
  isOnNode: boolean,
): Result<ModuleConfig, ModuleError> {
  const names = secretNames(text);
  if (names.length === 0) return ok(config);
  const refuse = (name: string, reason: string): Result<never, ModuleError> => {
    const problems = new ProblemCollector(CONFIGURATION_PATH, text);
    problems.error(text.indexOf(secretElement(name)), `the secret ${name} ${reason}`);
    return err({ kind: "configuration", problems: problems.errors });
  };
  const secrets = isOnNode ? secretsOf(files) : new Map(names.map((name) => [name, ""]));
  const missing = names.find((name) => !secrets.has(name));
  if (missing !== undefined) return refuse(missing, "has no value");
  const bound = bindSecrets(config, secrets);
  return bound.ok
    ? bound
    : refuse(bound.error.misplaced, "can be used only in the value of a <var>");
}
