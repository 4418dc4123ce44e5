/** Farm and light modules on Windows. The counterpart of lifecycle/service-parts.ts. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { ModuleConfig } from "#model/module/config.ts";
import { systemTimers } from "../../platform/timers.ts";
import { queryService } from "../../platform/windows/services.ts";
import { type CheckResult, down, unknown, up } from "../checkers/checker.ts";
import { CheckerSet } from "../checkers/checker-set.ts";
import type { ServiceProbe } from "../checkers/proc-checker.ts";
import { snapshotProcesses } from "../checkers/process-watch.ts";
import { ApplicationFile } from "../lifecycle/application-file.ts";
import { Checks } from "../lifecycle/checks.ts";
import type { HostPorts } from "../lifecycle/module-ports.ts";
import type { HostParts } from "../lifecycle/service-parts.ts";
import type { ServiceParts } from "../lifecycle/service-ports.ts";
import { scriptEnvironment } from "../scripts/script-environment.ts";
import { ModuleScripts } from "../scripts/script-runner.ts";
import { JobContainment } from "./job-containment.ts";
import { orElse, WindowsApplication } from "./windows-application.ts";
import { diskChecker, pingChecker } from "./windows-checkers.ts";

function checkService(name: string): CheckResult {
  const state = queryService(name)?.state ?? "not installed";
  return state === "running" ? up(state) : down(state);
}

const services: ServiceProbe = {
  check: (name) =>
    orElse(unknown("the service control manager did not respond"), () => checkService(name)),
  processIds: (name) => [orElse(null, () => queryService(name))?.processId ?? 0].filter(Boolean),
};

const declaredServices = ({ errd }: ModuleConfig): string[] =>
  (errd?.procs ?? []).filter(({ isService }) => isService).map(({ name }) => name);

function serviceParts(options: HostParts): ServiceParts {
  const { moduleId, nodeId, config, directories, nowUnixMs } = options;
  const application = new WindowsApplication({
    moduleId,
    config,
    moduleJob: options.containment,
    roleJob: new JobContainment(nodeId, moduleId, "role"),
  });
  const environment = scriptEnvironment(moduleId, nodeId, directories, config.user?.vars ?? []);
  const scripts = new ModuleScripts({
    user: config.user,
    binDirectory: directories.bin,
    logDirectory: directories.userVar,
    environment,
    containment: application,
  });
  const ownProcessIds = (): number[] => [
    ...application.processIds(),
    ...declaredServices(config).flatMap(services.processIds),
  ];
  return {
    config,
    scripts,
    timers: systemTimers,
    store: new ApplicationFile(join(directories.userVar, "..", "application.json")),
    processes: application,
    fence: {
      warnings: () => [],
      // Only a mirror freezes, and killing is the safe substitute.
      freeze: (waitMsMax) => application.kill(waitMsMax),
      thaw: async () => undefined,
      kill: (waitMsMax) => application.kill(waitMsMax),
    },
    addresses: [],
    areAddressesMovedByArp: false,
    newGate: () => null,
    newChecks: (reactions) =>
      new Checks({
        ...reactions,
        config,
        nowUnixMs,
        timers: systemTimers,
        newSet: (onResult) =>
          new CheckerSet({
            isStarting: reactions.isStarting,
            config,
            moduleId,
            scripts,
            onResult,
            services,
            pingChecker,
            diskChecker,
            systemd: null,
            processes: () => snapshotProcesses(ownProcessIds()),
            // A service that a script starts is outside the jobs.
            serviceProcesses: () => snapshotProcesses(null),
            commands: { cwd: directories.bin, env: environment },
          }),
      }),
  };
}

export const windowsHostPorts: HostPorts = {
  openContainment: (nodeId, moduleId) => new JobContainment(nodeId, moduleId),
  makeFolder: (path) => void mkdirSync(path, { recursive: true }),
  serviceParts,
};
