/**
 * node-main.ts OPTIONS STEP...: acts as the agent and the machine's unit on one node of two-nodes.ts.
 * The kernel keeps the result.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { NO_PORTS } from "#model/checking/expected-ports.ts";
import { specOf } from "#model/machine/machine-spec.ts";
import type { ModuleState } from "#model/states/lifecycle.ts";
import { renewKernelLease } from "../../../../cluster/peer/renew-kernel-lease.ts";
import { WaitTable } from "../../../vip/wait-table.ts";
import { pathsOf } from "../../machine-paths.ts";
import { MachineRuntime } from "../../runtime/machine-runtime.ts";
import { observeFiles } from "../../standalone/write-standalone.ts";
import { connectMachine, disconnectMachine } from "../connect-machine.ts";
import { MachineNetwork, type NetworkPorts } from "../machine-network.ts";
import type { NodeOptions } from "./two-nodes.ts";

const MODULE = "box";

const [argument = "", ...steps] = process.argv.slice(2);
const { variables, peer, driver = "arp" }: NodeOptions & { peer: string } = JSON.parse(argument);
const ports: NetworkPorts = {
  folder: "/run",
  isOnNetwork: true,
  hasLease: () => true,
  isAddressRouted: () => driver !== "arp",
  isAddressUsableAsSource: () => driver !== "balancer",
  nodeAddresses: () => [peer],
  peerAddresses: () => [peer],
};
const runtime = new MachineRuntime(MODULE, variables, ports);
const addresses = [variables["VIP"], variables["VIP6"]].flatMap((address) => {
  const prefixLength = address?.includes(":") ? 128 : 32;
  const plan = { prefixLength, interfaceName: null, tcpReset: false, reroute: null };
  return address ? runtime.newAddress({ ...plan, address }) : [];
});

function fail(text: string): never {
  throw new Error(text);
}

async function enter(from: ModuleState, to: ModuleState): Promise<void> {
  await runtime.follow(from, fail);
  await runtime.prepare(from, to);
  await runtime.follow(to, fail);
}

function hold(): void {
  for (const address of addresses) {
    const held = address.hold();
    if (!held.ok) fail(held.error);
  }
}

const STEPS: Record<string, () => unknown> = {
  start: () => enter("STOP", "WAIT"),
  async serve() {
    await enter("WAIT", "ALONE");
    hold();
    mkdirSync(pathsOf(MODULE).shared, { recursive: true });
    await connectMachine(MODULE);
  },
  poll: () => runtime.follow("ALONE", fail),
  fence: () => Promise.all(addresses.map((address) => address.release(true))),
  thaw: hold,
  hang: () => undefined,
  async leave() {
    await disconnectMachine(MODULE);
    await STEPS["fence"]?.();
    await enter("ALONE", "WAIT");
  },
  stop: () => enter("WAIT", "STOP"),
  async wait() {
    const scope = { virtualAddresses: [], ports: [], nodeAddresses: [peer] };
    const portScope = { kind: "only", addresses: [] } as const;
    const rules = runtime.inRouter({ ...scope, portScope, mode: "wait", expected: NO_PORTS });
    await new WaitTable(MODULE, () => 0, fail, runtime.router).set(rules ?? fail("no router"));
  },
  remove: () => runtime.remove(),
  /** Writes the files of the standalone unit below /run/root. */
  async standalone() {
    const spec = specOf(MODULE, variables);
    const files = await observeFiles(spec, await new MachineNetwork(spec, ports).describe());
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(`/run/root${path}`), { recursive: true });
      writeFileSync(`/run/root${path}`, text);
    }
  },
};

for (const step of steps) await (STEPS[step] ?? fail(`no step ${step}`))();
if (runtime.kernelLease !== undefined)
  renewKernelLease(runtime.kernelLease, steps.includes("hang") ? 0 : Number.POSITIVE_INFINITY);
process.exit(0);
