/** Builds the Linux side of connection-wait.ts. */
import { isIP } from "node:net";
import { servicePortsOf } from "#model/health/probe-plan.ts";
import { isMachine } from "#model/machine/machine-status.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { ALL_ADDRESSES, type PortScope } from "#model/module/port-scope.ts";
import { virtualAddressesOf } from "#model/module/vips.ts";
import { MachineListeners } from "../machine/machine-listeners.ts";
import type { Runtime } from "../runtime/runtime.ts";
import { announceGap } from "../vip/announce-gap.ts";
import { WaitTable } from "../vip/wait-table.ts";
import type { WaitParts } from "./connection-wait.ts";

const SSH = 22;

const memories = new Map<string, WaitParts["memory"]>();

type WaitOptions = {
  readonly moduleId: string;
  readonly config: ModuleConfig;
  readonly isAddressRouted?: (() => boolean) | undefined;
  readonly portScope?: (() => PortScope) | undefined;
  readonly nodeAddresses?: (() => readonly string[]) | undefined;
};

/** The node's table, and that of the application's router if it has one. */
function waitTables(
  moduleId: string,
  runtime: Runtime,
  nowMs: () => number,
  onProblem: (text: string) => void,
): WaitParts["table"] {
  const onNode = new WaitTable(moduleId, nowMs, onProblem);
  if (runtime.router === undefined) return onNode;
  const inRouter = new WaitTable(moduleId, nowMs, onProblem, runtime.router);
  return {
    async set(rules) {
      const own = runtime.inRouter?.(rules);
      await Promise.all([onNode.set(rules), own && inRouter.set(own)]);
    },
    end() {
      for (const table of [onNode, inRouter]) table.end();
    },
    async remove() {
      await Promise.all([onNode.remove(), inRouter.remove()]);
    },
    get exists() {
      return onNode.exists;
    },
  };
}

export function waitParts(
  options: WaitOptions,
  runtime: Runtime,
  onProblem: (text: string) => void,
): WaitParts {
  const { moduleId, config } = options;
  const nowMs = (): number => performance.now();
  const variable = (name: string): string =>
    (isMachine(config) && config.user?.vars.find((one) => one.name === name)?.value) || "";
  const virtualAddresses = virtualAddressesOf(config)
    .map(({ addr }) => addr)
    .filter((address) => isIP(address) !== 0);
  // The node keeps its port 22. Without a virtual IP, another port leads to the machine's.
  const sshPorts = virtualAddresses.length > 0 ? [] : [Number(variable("SSH_PORT"))].filter(isPort);
  const probed = servicePortsOf(config);
  const declared = [...config.service.ports, ...(probed.ok ? probed.value : []), ...sshPorts];
  const ports = [...new Set(declared)].filter((port) => port !== SSH || !isMachine(config));
  // The clients of an adopted machine may still use the node's address.
  const ownAddresses = variable("ADDRESS").split("/", 1).filter(isIP);
  const memory = memories.get(moduleId) ?? { ports: [] };
  memories.set(moduleId, memory);
  return {
    table: waitTables(moduleId, runtime, nowMs, onProblem),
    machine: isMachine(config) ? new MachineListeners(moduleId, nowMs) : null,
    memory,
    scope() {
      const nodeAddresses = options.nodeAddresses?.() ?? [];
      // Nodes on the loopback share their machine's tables, and have only local clients.
      if (nodeAddresses.every((address) => address.startsWith("127."))) return null;
      if (virtualAddresses.length + ports.length === 0) return null;
      const { kind, addresses } = options.portScope?.() ?? ALL_ADDRESSES;
      const portScope = {
        kind,
        addresses: [...addresses, ...(kind === "only" ? ownAddresses : [])],
      };
      return { virtualAddresses, ports, portScope, nodeAddresses };
    },
    withNodePorts: (inside) =>
      inside.includes(SSH) ? [...new Set([...inside, ...sshPorts])] : inside,
    isAddressRouted: () => options.isAddressRouted?.() ?? false,
    announceGap: (address, isWanted) => void announceGap(address, isWanted).catch(() => undefined),
    nowMs,
  };
}

const isPort = (port: number): boolean => Number.isInteger(port) && port > 0 && port < 65_536;
