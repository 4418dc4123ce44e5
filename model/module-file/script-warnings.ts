/** Finds scripts that will not run although the module is valid. */
import { hasMachineRuntime, MACHINE_CHECKER } from "../machine/machine-status.ts";
import type { ModuleConfig } from "../module/config.ts";
import { type Problem, ProblemCollector, quote } from "../module/problem.ts";
import { isWindowsPath, windowsScriptName } from "../module/systems.ts";
import { CONFIGURATION_PATH, type ModuleFiles } from "./module-files.ts";

const KNOWN =
  /^((start|stop)_(prim|second|sec|both)|prestart|poststop|transition|(post|de)config)$/u;

export function scriptWarnings(
  files: ModuleFiles,
  config: ModuleConfig,
  xml: string,
): readonly Problem[] {
  const problems = new ProblemCollector(CONFIGURATION_PATH, xml);
  const warn = (at: string, message: string): void =>
    problems.warn(Math.max(0, xml.indexOf(at)), message);
  const names = files.flatMap(({ path }) => (path.startsWith("bin/") ? [path.slice(4)] : []));
  for (const name of names) {
    const intended = name
      .toLowerCase()
      .replace(/\.[a-z0-9]+$/u, "")
      .replace("-", "_");
    if (!KNOWN.test(intended)) continue;
    if (!names.includes(intended) && windowsScriptName(name) !== intended) {
      warn("<user", `bin/${name} will not run: rename it to bin/${intended}`);
    } else if (config.user === null) {
      warn("<service", `bin/${name} will not run: add <user/> to <service>`);
    }
  }
  for (const check of config.checks) {
    if (check.kind !== "custom" && check.kind !== "command") continue;
    if (check.exec === MACHINE_CHECKER && hasMachineRuntime(config)) continue;
    if (check.exec.startsWith("/") || isWindowsPath(check.exec)) continue;
    if (names.some((name) => [name, windowsScriptName(name)].includes(check.exec))) continue;
    const script = quote(`bin/${check.exec}`);
    warn(`"${check.exec}"`, `a checker will not run: add ${script} to the module or correct exec`);
  }
  return problems.warnings;
}
