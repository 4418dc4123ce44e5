/** Counts a machine's clients in its own network namespace, which they may reach without the node's. */
import { isMachine } from "#model/machine/machine-status.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { ALL_ADDRESSES } from "#model/module/port-scope.ts";
import { virtualAddressesOf } from "#model/module/vips.ts";
import { err, ok } from "#model/shared/result.ts";
import { processLink } from "../../platform/proc/links.ts";
import { findRunningMachine } from "../machine/running-machine.ts";
import { type ClientCounter, nftClientCounter } from "./client-counter.ts";
import { recentClientsIn } from "./service-sockets.ts";

const SSH = 22;
const NOT_RUNNING = "the machine is not running";

/** Undefined for any other module. */
export function machineClientCounter(
  moduleId: string,
  config: ModuleConfig,
  declared: readonly number[],
): ClientCounter | undefined {
  if (!isMachine(config)) return undefined;
  const sshPort = Number(config.user?.vars.find(({ name }) => name === "SSH_PORT")?.value);
  const ports = declared.map((port) =>
    port === sshPort && virtualAddressesOf(config).length === 0 ? SSH : port,
  );
  let probers: readonly string[] = [];
  const inside = (): { namespace: string; counter: ClientCounter } | null => {
    const machine = findRunningMachine(moduleId);
    const namespace = machine && processLink(machine.initId, "ns/net");
    return namespace === null
      ? null
      : { namespace, counter: nftClientCounter(moduleId, ports, false, namespace) };
  };
  return {
    async start(_scope, addresses = []) {
      probers = addresses;
      const counter = inside()?.counter;
      return counter === undefined ? NOT_RUNNING : await counter.start(ALL_ADDRESSES, addresses);
    },
    async read() {
      const { namespace, counter } = inside() ?? {};
      if (namespace === undefined || counter === undefined) return err(NOT_RUNNING);
      const [read, recentClients] = await Promise.all([
        counter.read(false),
        recentClientsIn(namespace, ports),
      ]);
      if (!read.ok) return read;
      // Inside, one address stands for both nodes.
      const inMachine = read.value.stopped?.atNode.length ? probers : [];
      return ok({ ...read.value, boundTo: [], recentClients, stopped: { atNode: [], inMachine } });
    },
    stop: async () => await inside()?.counter.stop(),
  };
}
