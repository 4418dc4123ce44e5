import { join } from "node:path";
import { hasMachineRuntime, isMachine } from "#model/machine/machine-status.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import type { PortScope } from "#model/module/port-scope.ts";
import { settingOf } from "#model/module/variables.ts";
import type { ModuleId, NodeId, UnixMs } from "#model/shared/ids.ts";
import { openSystemd } from "../../platform/systemd/unit-control.ts";
import { systemTimers } from "../../platform/timers.ts";
import { CheckerSet } from "../checkers/checker-set.ts";
import { snapshotProcesses } from "../checkers/process-watch.ts";
import { openIdentity } from "../identity/open-identity.ts";
import { MachineRuntime, removeLeftNetwork } from "../machine/runtime/machine-runtime.ts";
import type { Containment } from "../processes/containment.ts";
import { ModuleFence, unitsOf } from "../processes/fence.ts";
import { ModuleUnits } from "../processes/module-units.ts";
import { scanMountUsers } from "../processes/scan-mount-users.ts";
import { serviceProcessIds, unitProcessIds } from "../processes/unit-processes.ts";
import { type Runtime, unitsRuntime } from "../runtime/runtime.ts";
import { type ModuleDirectories, scriptEnvironment } from "../scripts/script-environment.ts";
import { ModuleScripts } from "../scripts/script-runner.ts";
import { AddressKeeper } from "../vip/address-keeper.ts";
import { ServiceGate } from "../vip/service-gate.ts";
import { virtualAddressPlans } from "../vip/virtual-address.ts";
import { ApplicationFile } from "./application-file.ts";
import { LinuxApplicationProcesses } from "./application-processes.ts";
import { Checks } from "./checks.ts";
import { systemOutageProbe } from "./outage-probe.ts";
import type { ServiceParts } from "./service-ports.ts";
import { waitParts } from "./wait-parts.ts";

export type HostParts = {
  readonly moduleId: ModuleId;
  readonly nodeId: NodeId;
  readonly config: ModuleConfig;
  readonly directories: ModuleDirectories;
  readonly containment: Containment;
  /** Mount points of the replicated directories. A process that uses one belongs to the module. */
  readonly mountPoints: readonly string[];
  /** See `ServiceParts`. */
  readonly areAddressesMovedByArp: boolean;
  /** Present for a mirror. */
  readonly hasLease?: (() => boolean) | undefined;
  readonly isAddressRouted?: (() => boolean) | undefined;
  readonly isAddressUsableAsSource?: (() => boolean) | undefined;
  readonly portScope?: (() => PortScope) | undefined;
  /** The addresses of the cluster's nodes. */
  readonly nodeAddresses?: (() => readonly string[]) | undefined;
  /** The addresses of a mirror's other node. */
  readonly peerAddresses?: (() => readonly string[]) | undefined;
  /** The agent's own processes, which the fence never stops. */
  sparedProcessIds(): readonly number[];
  nowUnixMs(): UnixMs;
};

function runtimeOf(options: HostParts, variables: Readonly<Record<string, string>>): Runtime {
  const { moduleId, config, directories, isAddressRouted = () => false } = options;
  if (!isMachine(config)) return unitsRuntime(options);
  const remove = (): Promise<void> => removeLeftNetwork(moduleId);
  if (!hasMachineRuntime(config)) return { ...unitsRuntime(options), prepare: remove, remove };
  return new MachineRuntime(moduleId, variables, {
    folder: join(directories.userVar, ".."),
    isOnNetwork: options.nodeAddresses !== undefined,
    hasLease: options.hasLease ?? (() => true),
    isAddressRouted,
    isAddressUsableAsSource: options.isAddressUsableAsSource ?? (() => false),
    nodeAddresses: options.nodeAddresses ?? (() => []),
    peerAddresses: options.peerAddresses ?? (() => []),
  });
}

/** Builds a module's script runner, fence, virtual IPs and checkers on Linux. See `HostPorts` for `sharesMachine`. */
export function hostParts(options: HostParts, sharesMachine = false): ServiceParts {
  const { moduleId, config, containment, directories, mountPoints, nowUnixMs } = options;
  const vars = config.user?.vars ?? [];
  const systemd = sharesMachine ? null : openSystemd();
  const variables = scriptEnvironment(moduleId, options.nodeId, directories, vars);
  const runtime = runtimeOf(options, variables);
  const environment = { ...variables, ...runtime.environment };
  const store = new ApplicationFile(join(directories.userVar, "..", "application.json"));
  const scripts = new ModuleScripts({
    user: config.user,
    vhost: config.vhost,
    binDirectory: directories.bin,
    logDirectory: directories.userVar,
    environment,
    containment,
  });
  const declared = unitsOf(config);
  const related = new ModuleUnits(moduleId);
  const units = (): string[] => [
    ...new Set([
      ...declared,
      ...store.record.units,
      ...related.claimed(declared).map(({ unit }) => unit),
      ...related.knownContainers(declared),
    ]),
  ];
  const daemons = (): string[] => {
    const claimed = related.claimed(declared);
    const parts = claimed.filter(({ role, relation }) => role === "start" && relation === "part");
    return [...declared, ...store.record.units, ...parts.map(({ unit }) => unit)].filter(
      (name) => !claimed.some(({ unit, isAuxiliary }) => unit === name && isAuxiliary),
    );
  };
  const { ports } = config.service;
  return {
    newGate: (onProblem) =>
      sharesMachine ? null : new ServiceGate(moduleId, ports, onProblem, options.portScope),
    // A farm's other nodes serve meanwhile, and its balancer must see a refusal at once.
    newWaitParts:
      sharesMachine || config.mode === "farm" || options.nodeAddresses === undefined
        ? undefined
        : (onProblem) => waitParts(options, runtime, onProblem),
    newKeeper: (isMissing, restore) => new AddressKeeper(systemTimers, isMissing, restore),
    ...openIdentity({
      moduleId,
      config,
      scripts,
      units,
      hasSystemd: systemd !== null,
      cgroupPath: containment.cgroupPath,
      allowsOutgoing: () => options.isAddressUsableAsSource?.() ?? false,
    }),
    config,
    runtime,
    store,
    units,
    timers: systemTimers,
    processes: new LinuxApplicationProcesses({
      moduleId,
      config,
      containment,
      store,
      related,
      systemd,
      environment,
      mountPoints,
      binDirectory: directories.bin,
      sparedProcessIds: options.sparedProcessIds,
    }),
    fence: new ModuleFence({
      containment,
      mountPoints: () => mountPoints,
      findMountUsers: (paths, waitMsMax) => scanMountUsers(paths, waitMsMax, "own"),
      get units() {
        return units();
      },
      systemd,
      sparedProcessIds: options.sparedProcessIds,
    }),
    areAddressesMovedByArp: options.areAddressesMovedByArp,
    addresses: virtualAddressPlans(config).map((plan) => runtime.newAddress(plan)),
    newChecks: (reactions) =>
      new Checks({
        config,
        nowUnixMs,
        timers: systemTimers,
        ...reactions,
        outageProbe:
          systemd === null
            ? undefined
            : systemOutageProbe(config, {
                units: daemons,
                isStarting: () => reactions.isStarting?.() === true,
                onCrash: reactions.onUnitCrashed,
              }),
        uncheckable: (config.errd?.procs ?? [])
          .filter(({ isService }) => isService && systemd === null)
          .map(({ name }) => `proc.${name}`),
        newSet: (onResult) =>
          new CheckerSet({
            isStarting: reactions.isStarting,
            isAddressRouted: options.isAddressRouted,
            ownChecker: (check) => runtime.checker?.(check),
            isProbeArmed: () =>
              settingOf(config, "PROBE_SWITCHOVER") && store.record.probeAnswered !== undefined,
            config,
            moduleId,
            scripts,
            systemd,
            related,
            onResult,
            // Only this module's processes count, because two agents may share a machine.
            processes: () =>
              snapshotProcesses([...containment.processIds(), ...unitProcessIds(units())]),
            serviceProcesses: () => snapshotProcesses(systemd === null ? [] : serviceProcessIds()),
            commands: { cwd: directories.bin, env: environment },
          }),
      }),
  };
}
