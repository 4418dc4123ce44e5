import * as z from "zod/mini";
import {
  LoneWritesSchema,
  PairDecisionSchema,
  PairVoteSchema,
  ReleaseSchema,
  WatermarkSchema,
} from "#model/contract/agent/votes.ts";
import { Count, Epoch, Id, InSync, ModuleName, NodeName, UnixMs } from "#model/contract/common.ts";
import { BY_CHARS_MAX } from "#model/quorum/maintenance.ts";
import {
  APPLICATION_ERROR_CHARS_MAX,
  APPLICATION_PORTS_MAX,
  type PeerState,
  PROBE_TEXT_CHARS_MAX,
} from "#model/quorum/peer-state.ts";
import { areEqual } from "#model/shared/equal.ts";
import type { ModuleId } from "#model/shared/ids.ts";

const ProbeText = z.optional(z.string().check(z.maxLength(PROBE_TEXT_CHARS_MAX)));
const StandingVote = z.nullable(z.object({ id: Id, epoch: Epoch }));

/** The wire format of `PeerState`. model/quorum/peer-state.ts explains the fields. */
const PeerStateSchema: z.ZodMiniType<PeerState> = z.object({
  protocol: z.literal(1),
  moduleId: ModuleName,
  nodeId: NodeName,
  role: z.enum(["leading", "fenced", "following", "waiting", "steppingDown", "stopped"]),
  epoch: Epoch,
  historyId: z.nullable(Id),
  copyHistoryId: z.nullable(Id),
  primary: z.nullable(NodeName),
  inSync: InSync,
  outdated: z.boolean(),
  isCopyInvalid: z.optional(z.literal(true)),
  isUnclean: z.boolean(),
  joining: z.nullable(NodeName),
  asked: Epoch,
  pairVote: z.nullable(PairVoteSchema),
  pairDecision: z.nullable(PairDecisionSchema),
  release: z.nullable(ReleaseSchema),
  data: z.enum(["empty", "hasData", "unknown"]),
  addedData: z.optional(z.enum(["empty", "hasData"])),
  isStartWanted: z.boolean(),
  isLeaving: z.boolean(),
  stopsWithPeer: z.optional(z.literal(true)),
  hearsPeer: z.boolean(),
  witnessIsAway: z.boolean(),
  standingVoteAsk: StandingVote,
  standingVoteGiven: StandingVote,
  isStandingVoteHeld: z.boolean(),
  isAttached: z.boolean(),
  isReady: z.boolean(),
  fault: z.nullable(z.string().check(z.maxLength(1024))),
  maintenance: z.optional(
    z.object({
      id: Id,
      serial: Count,
      by: z.string().check(z.maxLength(BY_CHARS_MAX)),
      forMs: Count,
      untilUnixMs: UnixMs,
      isOver: z.boolean(),
    }),
  ),
  marks: z.optional(z.tuple([WatermarkSchema, WatermarkSchema])),
  isForcedUnheard: z.optional(z.literal(true)),
  hasFailedStart: z.optional(z.literal(true)),
  ownersDiffer: z.optional(z.literal(true)),
  application: z.optional(
    z.object({
      isUp: z.boolean(),
      isBlocked: z.optional(z.boolean()),
      error: z.optional(z.string().check(z.maxLength(APPLICATION_ERROR_CHARS_MAX))),
      ports: z.optional(
        z.array(z.int().check(z.gte(1), z.lte(65_535))).check(z.maxLength(APPLICATION_PORTS_MAX)),
      ),
    }),
  ),
  probe: z.optional(
    z.object({
      isAnswered: z.optional(z.literal(true)),
      failure: ProbeText,
      unfit: ProbeText,
      firewall: ProbeText,
      hasSwitched: z.optional(z.literal(true)),
    }),
  ),
  loan: z.optional(z.object({ step: z.enum(["requested", "lent", "returned"]), id: Id })),
  replaces: z.optional(z.nullable(Id)),
  isDiverged: z.optional(z.literal(true)),
  lone: z.optional(LoneWritesSchema),
  notice: z.optional(z.object({ isGoing: z.boolean(), patienceMs: Count })),
});

/** Validates the peer's state of each module. It rarely changes, so the last result is cached. */
export class PeerStateReader {
  readonly #cache = new Map<
    ModuleId,
    { readonly raw: unknown; readonly state: PeerState | null }
  >();

  /** Null if malformed or of an unknown protocol. An unchanged state yields the same object. */
  read(moduleId: ModuleId, raw: unknown): PeerState | null {
    const cached = this.#cache.get(moduleId);
    if (cached !== undefined && areEqual(raw, cached.raw)) return cached.state;
    const parsed = PeerStateSchema.safeParse(raw);
    const state = parsed.success ? parsed.data : null;
    this.#cache.set(moduleId, { raw, state });
    return state;
  }
}
