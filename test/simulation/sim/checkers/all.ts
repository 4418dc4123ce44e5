import type { Checker } from "./checker.ts";
import { ServiceReturns } from "./l1-service.ts";
import { SyncReturns } from "./l2-in-sync.ts";
import { BoundedMessageRate } from "./l3-messages.ts";
import { AlwaysRecovers } from "./l4-exits.ts";
import { OnePrimary } from "./s1-one-primary.ts";
import { EpochsRise } from "./s2-epochs.ts";
import { OnlyInSyncPromoted } from "./s3-membership.ts";
import { NothingLost } from "./s4-nothing-lost.ts";
import { AcknowledgedEverywhere } from "./s5-acknowledged.ts";
import { AddressFollows } from "./s6-address.ts";
import { AppliedInOrder } from "./s7-applied.ts";
import { NoHalfWrittenPrimary } from "./s8-half-written.ts";
import { CopiesAreEqual } from "./s9-equal.ts";
import { VotesAreDurable } from "./s10-votes.ts";
import { AccurateOutcomes } from "./s11-outcomes.ts";
import { NoSecrets } from "./s12-secrets.ts";
import { RestoresDetectable } from "./s13-watermarks.ts";
import { OperatorChoosesHistory } from "./s14-histories.ts";

export const allCheckers = (): readonly Checker[] => [
  new OnePrimary(),
  new EpochsRise(),
  new OnlyInSyncPromoted(),
  new NothingLost(),
  new AcknowledgedEverywhere(),
  new AddressFollows(),
  new AppliedInOrder(),
  new NoHalfWrittenPrimary(),
  new CopiesAreEqual(),
  new VotesAreDurable(),
  new AccurateOutcomes(),
  new NoSecrets(),
  new RestoresDetectable(),
  new OperatorChoosesHistory(),
  new ServiceReturns(),
  new SyncReturns(),
  new BoundedMessageRate(),
  new AlwaysRecovers(),
];
