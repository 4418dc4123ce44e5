import type { NodeConfig, NodeEffect, NodeEvent } from "#model/quorum/types.ts";
import type { VoteRequest } from "#model/quorum/votes.ts";
import { assertNever } from "#model/shared/assert.ts";
import type { Epoch, ModuleId } from "#model/shared/ids.ts";
import type { Heartbeats, LeaseTerms } from "../../../cluster/peer/heartbeats.ts";
import type { LeaseCell } from "../../../platform/lease-cell.ts";
import type { EmitEvent } from "../../../platform/reports/module-event.ts";
import type { Witness } from "./witness.ts";

export type VoteEffect = Extract<
  NodeEffect,
  {
    kind:
      | "grantLeases"
      | "requestPeerLease"
      | "setWitnessLease"
      | "setStandingVote"
      | "sendVoteRequest"
      | "sign";
  }
>;

type VotesOptions = {
  readonly moduleId: ModuleId;
  readonly quorum: NodeConfig;
  readonly heartbeats: Heartbeats;
  readonly cell: LeaseCell;
  readonly witness: Witness;
  sign(text: string): string;
  /** This module's heartbeats have stopped, so that the other node takes over. */
  hasStoppedHeartbeats(): boolean;
  post(event: NodeEvent): void;
  readonly log: EmitEvent;
};

/** Carries out the protocol's voting effects: grants and requests leases, and asks the witness. */
export class Votes {
  readonly #options: VotesOptions;
  /** A refused request is repeated twice a second, so only a new reason is logged. */
  #lastRefusal: string | null = null;

  constructor(options: VotesOptions) {
    this.#options = options;
  }

  run(effect: VoteEffect, epoch: Epoch): void {
    const { heartbeats, moduleId, cell, sign, post } = this.#options;
    switch (effect.kind) {
      case "grantLeases":
        void heartbeats.setLeaseTerms(moduleId, leaseTerms(effect)).then((answer) => {
          if (effect.epoch !== null) return;
          const lastLeaseEndsMs = answer.lastPromiseEndsBootMs;
          post({ kind: "grantingStopped", lastLeaseEndsMs });
        });
        return;
      case "requestPeerLease":
        heartbeats.requestLease(moduleId, effect.epoch);
        return;
      case "setWitnessLease":
        cell.setWitnessLease(
          effect.untilMs === null ? null : { epoch, untilBootMs: effect.untilMs },
        );
        return;
      case "setStandingVote":
        cell.setStandingVote(effect.isHeld ? epoch : null);
        return;
      case "sign":
        post({ kind: "signed", text: effect.text, signature: sign(effect.text) });
        return;
      case "sendVoteRequest":
        void this.#requestVote(effect.request);
        return;
      default:
        assertNever(effect);
    }
  }

  async #requestVote(request: VoteRequest): Promise<void> {
    const { witness, quorum, hasStoppedHeartbeats, post, log } = this.#options;
    const requestId = request.id;
    // A lease from the witness would keep the role on a node that cannot serve clients.
    if (hasStoppedHeartbeats()) {
      const cause = "the data thread of this node is stalled";
      post({ kind: "voteFailed", requestId, cause });
      return;
    }
    if (request.kind === "promote") {
      log(
        "promotionAsked",
        "S",
        `requesting promotion to epoch ${request.toEpoch} from the witness`,
      );
    }
    const outcome = await witness.ask(request, quorum.timers.voteTimeoutMs);
    if (outcome.kind === "unknown") {
      post({ kind: "voteFailed", requestId, cause: outcome.cause, isRejected: outcome.isRejected });
      return;
    }
    const { answer } = outcome;
    if (answer.kind === "refused" && answer.reason !== this.#lastRefusal)
      log("voteRefused", "I", answer.reason);
    if (answer.kind !== "record")
      this.#lastRefusal = answer.kind === "refused" ? answer.reason : null;
    post({ kind: "voteAnswered", requestId, answer });
  }
}

const leaseTerms = (effect: Extract<NodeEffect, { kind: "grantLeases" }>): LeaseTerms | null =>
  effect.epoch === null ? null : { epoch: effect.epoch, peerLeaseMs: effect.peerLeaseMs };
