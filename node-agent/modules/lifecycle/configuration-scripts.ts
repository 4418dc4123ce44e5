import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { windowsScriptName } from "#model/module/systems.ts";
import { writeUserConfig } from "#model/module/write/write-user-config.ts";
import type { LoadedModule } from "#model/module-file/load-module.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { ModuleId } from "#model/shared/ids.ts";
import { PROGRAM_MS_MAX } from "#model/shared/time-limits.ts";
import {
  type InstalledModule,
  removeUnpacked,
  unpack,
} from "../../cluster/configuration/module-store.ts";
import { versionSecrets } from "../../cluster/configuration/version-secrets.ts";
import { writeFileDurably } from "../../platform/atomic-file.ts";
import { host } from "../../platform/host.ts";
import { checkSingleFiles } from "../../storage/files/suitability.ts";
import { NodeSecrets } from "../installed/node-secrets.ts";
import { applicationUserIds } from "../scripts/application-user-ids.ts";
import { scriptEnvironment } from "../scripts/script-environment.ts";
import { describeFailure } from "../scripts/script-failure.ts";
import { ModuleScripts } from "../scripts/script-runner.ts";
import { writeVirtualHostFiles } from "../scripts/virtual-host.ts";
import { directoriesOf, type ModulePorts } from "./module-ports.ts";

type Unpacked = Pick<InstalledModule, "moduleId" | "config" | "folder">;

/** These scripts are not part of the application, so a stop or a fence must not kill them. */
const UNCONTAINED = { wrap: (command: readonly string[]) => command, environment: {} };

/** Runs the scripts that belong to no role. Methods resolve with the error, or null on success. */
export class ConfigurationScripts {
  readonly #ports: ModulePorts;
  readonly #signal: AbortSignal;

  constructor(ports: ModulePorts, signal: AbortSignal) {
    this.#ports = ports;
    this.#signal = signal;
  }

  /** Checks the single files and runs the `confcheck` of a version that is not installed yet. */
  async check(moduleId: ModuleId, loaded: LoadedModule): Promise<string | null> {
    const secrets = versionSecrets(loaded);
    if (secrets.length > 0) {
      // Even a rejected version leaves logs to redact. A full disk is reported by the next step.
      await new NodeSecrets(this.#ports.stateDirectory)
        .remember(moduleId, secrets)
        .catch(() => undefined);
    }
    const refusal = await checkSingleFiles(loaded.config);
    if (refusal !== null) return refusal;
    const isCheck = (path: string) => (windowsScriptName(path) ?? path) === "bin/confcheck";
    if (!loaded.files.some(({ path }) => isCheck(path))) return null;
    const folder = join(this.#ports.stateDirectory, "modules", moduleId, "staged");
    const staged = { moduleId, config: loaded.config, folder };
    try {
      unpack(loaded, folder, this.#ports.publicFiles);
      writeGeneratedFiles(staged);
      await this.admitUsers(staged);
      return await this.run(staged, "confcheck");
    } finally {
      removeUnpacked(folder, this.#ports.publicFiles);
    }
  }

  /** Runs `config` and `postconfig`, unless they have already succeeded for this version. */
  async configure(installed: InstalledModule): Promise<string | null> {
    const { recordConfigured } = installed;
    try {
      this.#ports.publicFiles?.setInstalled(installed.moduleId, installed.folder);
      writeGeneratedFiles(installed);
    } catch (error) {
      // A full state disk must not keep a running application from being adopted.
      if (recordConfigured !== undefined) return describeError(error);
    }
    const admitted = this.admitUsers(installed);
    // The adoption of a running application must not wait for a directory service.
    if (recordConfigured === undefined) return null;
    await admitted;
    const error = await this.reconfigure(installed);
    if (error === null) recordConfigured();
    return error;
  }

  async reconfigure(module: Unpacked): Promise<string | null> {
    for (const script of ["config", "postconfig"]) {
      const error = await this.run(module, script);
      if (error !== null) return error;
      // The script may have created an account or a unit.
      await this.admitUsers(module);
    }
    return null;
  }

  /** Lets the application's users read and run the module's files. Never rejects. */
  async admitUsers({ folder, config }: Unpacked): Promise<void> {
    await this.#ports.publicFiles?.admit(folder, () => applicationUserIds(folder, config));
  }

  async run(module: Unpacked, script: string, args: string[] = []): Promise<string | null> {
    const { bin, userVar } = this.#directories(module);
    // A module may keep a settings file or a folder under a name such as `config`.
    if (host.findScript(join(bin, script)).kind !== "found") return null;
    mkdirSync(userVar, { recursive: true });
    const scripts = new ModuleScripts({
      user: module.config.user,
      binDirectory: bin,
      logDirectory: userVar,
      environment: this.environment(module),
      containment: UNCONTAINED,
    });
    const running = scripts.run({ script, arguments: args, kind: "other" });
    const abort = (): void => running.cut(0);
    running.cut(this.#signal.aborted ? 0 : timeoutOf(script, module));
    this.#signal.addEventListener("abort", abort);
    const failure = describeFailure(script, await running.done);
    this.#signal.removeEventListener("abort", abort);
    scripts.close();
    return failure && [failure, running.output?.()].filter(Boolean).join(": ");
  }

  environment(module: Unpacked): Readonly<Record<string, string>> {
    const vars = module.config.user?.vars ?? [];
    return scriptEnvironment(module.moduleId, this.#ports.nodeId, this.#directories(module), vars);
  }

  #directories({ folder }: Unpacked): ReturnType<typeof directoriesOf> {
    return directoriesOf(this.#ports, folder, join(folder, "..", "log"));
  }
}

/** `confcheck` changes nothing. The other scripts may, so the module's timeouts extend their time. */
function timeoutOf(script: string, { config: { user } }: Unpacked): number {
  if (script === "confcheck" || user === null) return PROGRAM_MS_MAX;
  return Math.max(PROGRAM_MS_MAX, user.startTimeoutMs ?? 0, user.niceStopTimeoutMs);
}

function writeGeneratedFiles({ config, folder }: Unpacked): void {
  writeFileDurably(join(folder, "conf", "safeconf.xml"), writeUserConfig(config));
  writeVirtualHostFiles(config.vhost, join(folder, "bin"));
}
