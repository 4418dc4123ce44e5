import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import type { ModuleId, NodeId } from "#model/shared/ids.ts";
import { peersOf } from "../cluster/peer/endpoints.ts";
import type { Peering } from "../cluster/peer/peering.ts";
import type { HostedModule } from "../modules/lifecycle/hosted-module.ts";
import { HostedMirror } from "../modules/mirror/hosted-mirror.ts";
import { isPeerChangeDue } from "../modules/move/choose-peer.ts";
import type { AgentContext } from "./agent-parts.ts";

export class Peerings {
  readonly #context: AgentContext;
  readonly #byPeer = new Map<NodeId, Peering>();
  /** Nodes that may share no mirror with this one, each with the timer that ends its link. */
  readonly #borrowed = new Map<NodeId, NodeJS.Timeout>();
  #isChangingPeer = false;

  constructor(context: AgentContext) {
    this.#context = context;
  }

  get all(): readonly Peering[] {
    return [...this.#byPeer.values()];
  }

  /** `reapply` must call `open` and `closeUnused`. */
  borrow(peerId: NodeId, forMs: number, reapply: () => void): void {
    clearTimeout(this.#borrowed.get(peerId));
    const end = (): void => {
      this.#borrowed.delete(peerId);
      reapply();
    };
    this.#borrowed.set(peerId, setTimeout(end, forMs).unref());
    if (!this.#byPeer.has(peerId)) reapply();
  }

  async open(configuration: NodeConfiguration): Promise<void> {
    const { parts, reportSoon } = this.#context;
    const peerIds = peersOf(configuration, parts.nodeId).map(({ id }) => id);
    for (const id of [...peerIds, ...this.#borrowed.keys()]) {
      if (this.#byPeer.has(id)) continue;
      // In a cluster of two, each node is the other's peer.
      const nodes = configuration.cluster.nodes.filter((node) =>
        [id, parts.nodeId].includes(node.id),
      );
      const pair = { ...configuration, cluster: { ...configuration.cluster, nodes } };
      const peering = await parts.openPeering(peerIds.includes(id) ? configuration : pair, id);
      if (peering === null) continue;
      peering.onLinksChanged(reportSoon);
      this.#byPeer.set(id, peering);
    }
    for (const peering of this.all) peering.follow(configuration);
  }

  async closeUnused(configuration: NodeConfiguration): Promise<void> {
    const peerIds = peersOf(configuration, this.#context.parts.nodeId).map(({ id }) => id);
    for (const [id, peering] of this.#byPeer) {
      if (peerIds.includes(id) || peering.isInUse || this.#borrowed.has(id)) continue;
      this.#byPeer.delete(id);
      await peering.close();
    }
  }

  /** A new peer needs a reload: the next agent reads it from the stored configuration. */
  reloadIfPeerChanged(
    modules: ReadonlyMap<ModuleId, HostedModule>,
    applied: NodeConfiguration | null,
  ): void {
    const { parts, signal, emit } = this.#context;
    const { configurations, reload } = parts;
    for (const [id, hosted] of modules) {
      if (this.#isChangingPeer || signal.aborted) return;
      const peering = this.all.find((one) => one.carries(id));
      if (!(hosted instanceof HostedMirror) || peering === undefined) continue;
      const { peerId, heartbeats } = peering;
      const isDue = (configuration: NodeConfiguration | null): boolean =>
        isPeerChangeDue(configuration, hosted.module.durable, peerId);
      if (reload === undefined || !isDue(applied) || !isDue(configurations.read())) continue;
      this.#isChangingPeer = true;
      // The next agent must not inherit a long lease or a session and take it for the new peer's.
      heartbeats.requestLease(id, null);
      hosted.module.data.dropSessions();
      hosted.module.data.setPeer([]);
      const text = `${peerId} is no longer the peer: reloading the agent`;
      emit(id, { kind: "configurationChanged", severity: "S", text });
      reload();
    }
  }
}
