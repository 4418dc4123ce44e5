/** Opens the sockets to other nodes, and moves them when this node's addresses change. */

import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { newProblem } from "#model/problems/problem.ts";
import { areEqual } from "#model/shared/equal.ts";
import { ConfigurationStore } from "../../cluster/configuration/configuration-store.ts";
import { AddressWatch, isLocalAddress } from "../../cluster/peer/address-watch.ts";
import { endpointsOf, replicationHost } from "../../cluster/peer/endpoints.ts";
import { lookUpNodes, withNodeAddresses } from "../../cluster/peer/node-names.ts";
import { PeerTransport } from "../../cluster/peer/peer-transport.ts";
import { requestReload } from "../../guard/preload.ts";
import { FarmHeartbeats } from "../../modules/farm/farm-heartbeats.ts";
import { bootMs } from "../../platform/agent-host.ts";
import { every } from "../../platform/timers.ts";
import type { Agent } from "../agent.ts";
import type { AgentParts } from "../agent-parts.ts";
import { BOOT_ID, dataProcesses, die, log, type Runtime, VERSION } from "./runtime.ts";

const ADDRESS_CHECK_MS = 2_000;
const NAME_CHECK_MS = 10_000;

export function peerTransport(runtime: Runtime): PeerTransport {
  const { identity, settings, instanceId } = runtime;
  const transport = new PeerTransport({
    self: { nodeId: identity.nodeId, instanceId, bootId: BOOT_ID, agentVersion: VERSION },
    settings,
    guardDescriptor: runtime.guard,
    knownKeys: runtime.knownKeys,
    identity: () => runtime.identity,
    log,
    onFatal: die,
  });
  runtime.onRenewed.add((renewed) => transport.replaceIdentity(renewed));
  runtime.onAddressChanged.add((moved) => transport.rebind(moved));
  return transport;
}

export function farmHeartbeats(runtime: Runtime): FarmHeartbeats {
  const { settings, instanceId } = runtime;
  const heartbeats = new FarmHeartbeats({
    identity: () => runtime.identity,
    instanceId,
    log,
    port: settings.farmPort,
    bindAddresses: settings.bindAddresses,
    nowBootMs: bootMs,
    knownKeys: runtime.knownKeys,
  });
  runtime.onAddressChanged.add(() => heartbeats.rebind());
  return heartbeats;
}

/** The configuration store, observed for changes of this node's addresses. */
export function watchedConfigurations(
  runtime: Runtime,
  agent: () => Agent,
): AgentParts["configurations"] {
  const { stateDirectory, bindAddresses } = runtime.settings;
  const { nodeId } = runtime.identity;
  const store = new ConfigurationStore(stateDirectory);
  const watch = new AddressWatch({
    nodeId,
    log,
    isLocal: isLocalAddress,
    get problems() {
      return agent().problems;
    },
    rebind(endpoints) {
      const addresses = endpoints.local.map(({ localAddress }) => localAddress);
      log(`S agent now listening on ${addresses.join(", ")}`);
      for (const move of runtime.onAddressChanged) move(endpoints);
      dataProcesses.moveListeners(replicationHost(endpoints));
    },
    reload() {
      const problem = newProblem("nodeNetworksChanged", "this node's networks have changed");
      log(`S agent ${problem.text}: ${runtime.guard === null ? problem.remedy : "reloading"}`);
      if (runtime.guard === null) agent().problems.set(problem);
      else if (!runtime.stopping.signal.aborted) requestReload();
    },
  });
  every(ADDRESS_CHECK_MS, () => void watch.check());
  let current: { stored: NodeConfiguration; resolved: NodeConfiguration } | null = null;
  const applyAddresses = (stored: NodeConfiguration | null): NodeConfiguration | null => {
    if (stored === null) return null;
    current = { stored, resolved: withNodeAddresses(stored) };
    runtime.knownKeys.follow(stored);
    void watch.follow(endpointsOf(current.resolved, nodeId, bindAddresses));
    return stored;
  };
  every(NAME_CHECK_MS, () => {
    if (current === null) return;
    void lookUpNodes(current.stored);
    if (areEqual(withNodeAddresses(current.stored), current.resolved)) return;
    applyAddresses(current.stored);
    agent().reapply();
  });
  return {
    read: () => applyAddresses(store.read()),
    write(configuration) {
      store.write(configuration);
      applyAddresses(configuration);
    },
  };
}
