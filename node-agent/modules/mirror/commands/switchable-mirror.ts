import { isServing } from "#model/states/lifecycle.ts";
import type { Peering } from "../../../cluster/peer/peering.ts";
import type { SwitchableMirror } from "../../lifecycle/switchable-mirror.ts";
import type { MirrorModule } from "../quorum/mirror-module.ts";

export function switchable(module: MirrorModule, peering: Peering): SwitchableMirror {
  const { service, peerApplication } = module;
  return {
    peer: peering.peerId,
    store: service.store,
    state: () => ({
      epoch: module.durable.epoch,
      isHealthy:
        isServing(service.view.target) &&
        service.application.isServing &&
        !service.isOutagePlanned &&
        !module.isFenced,
      isChangingRole: module.transition !== null || module.here.isHandingOver,
      isInMaintenance: module.isInMaintenance,
      hasSuccessor: module.here.successor !== null,
      switchoverError: module.control.switchoverError?.text ?? null,
      probe: module.hearsPeer ? peerApplication.probeIn(module.durable.epoch) : null,
    }),
    links: () => peering.links(),
    publish: (probe) => peerApplication.publishProbe(probe),
    switchOver: () => module.control.command({ kind: "switchover" }),
  };
}
