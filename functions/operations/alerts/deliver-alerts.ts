/**
 * Claims the messages that are due in one conditional write, and then sends them. Passes may run
 * concurrently, and a message arrives at least once.
 */

import {
  type AlertLog,
  ATTEMPTS_MAX,
  alertsPerMessage,
  type Batch,
  claim,
  type Delivery,
  deliveryDueAtMs,
  fleetDueAtMs,
  newDelivery,
  settle,
} from "#model/alerts/delivery.ts";
import { FLEET } from "#model/contract/status/alerts.ts";
import { areEqual } from "#model/shared/equal.ts";
import { ok } from "#model/shared/result.ts";
import type { Versioned } from "../../state/collection.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { clusterTopic } from "../../state/signals.ts";
import { consoleLink } from "./channels.ts";
import {
  type AlertSettings,
  type AlertState,
  alertStates,
  type Channel,
  receivesAlerts,
  STATE,
  stateOf,
} from "./records.ts";
import { destinationsOf, isFor } from "./retired-channels.ts";
import { type SendDeps, send } from "./send.ts";

export const NEVER = Number.POSITIVE_INFINITY;

export type DeliveryDeps = SendDeps & { readonly cp: ControlPlane };

export interface Pass {
  /** A cluster's name, or `FLEET`. */
  readonly clusterId: string;
  readonly settings: AlertSettings;
  readonly stored: Versioned<AlertState> | null;
  readonly isRoutine: boolean;
  /** The fleet's pending alerts. A cluster's are in its state. */
  readonly log?: AlertLog;
}

/** Stores `logged` and sends. Returns when a channel is due next, or null after a write conflict. */
export async function storeAndDeliver(
  deps: DeliveryDeps,
  pass: Pass,
  logged: AlertState,
  afterStore: () => Promise<number> = async () => NEVER,
): Promise<number | null> {
  const { clusterId, settings, stored } = pass;
  const { state, claims } = claimDue(pass, logged, deps.cp.clock.nowMs());
  if (!areEqual(state, stored?.value)) {
    const states = alertStates(deps.cp.records);
    if (!(await states.write(clusterId, STATE, stored?.version ?? 0, state))) return null;
  }
  const sending = claims.map(({ channel, batch }) => deliver(deps, pass, channel, batch));
  const waiting = destinationsOf(settings, deps.cp.clock.nowMs())
    .filter((channel) => !claims.some((claimed) => claimed.channel === channel))
    .map(({ key }) => dueAtMs(pass, state, state.deliveries[key]));
  return Math.min(...waiting, ...(await Promise.all([...sending, afterStore()])));
}

function dueAtMs({ settings, log }: Pass, state: AlertState, delivery?: Delivery): number {
  if (delivery === undefined) return NEVER;
  if (log !== undefined) return fleetDueAtMs(delivery, log);
  return deliveryDueAtMs(delivery, state, settings.timings.groupWindowMs);
}

/** Claims the due messages. A new channel gets only new alerts; a removed one is dropped. */
function claimDue(pass: Pass, state: AlertState, nowMs: number) {
  const { settings, log } = pass;
  const startSeq = stateOf(pass.stored?.value ?? null, settings).lastSeq;
  const deliveries: Record<string, Delivery> = {};
  const claims: { readonly channel: Channel; readonly batch: Batch }[] = [];
  for (const channel of destinationsOf(settings, nowMs)) {
    const stored = state.deliveries[channel.key] ?? newDelivery(startSeq);
    // A heartbeat shows that the once-a-minute pass has run.
    const isHeartbeat = !receivesAlerts(channel);
    const delivery = isHeartbeat ? { ...stored, doneSeq: state.lastSeq } : stored;
    const isDue = isHeartbeat
      ? pass.isRoutine && delivery.claimedUntilMs <= nowMs
      : dueAtMs(pass, state, delivery) <= nowMs;
    const alertsMax = alertsPerMessage(channel.settings.kind, log !== undefined);
    const claimed = isDue ? claim(delivery, log ?? state, nowMs, alertsMax) : null;
    deliveries[channel.key] = claimed?.delivery ?? delivery;
    if (claimed !== null) claims.push({ channel, batch: claimed.batch });
  }
  return { state: { ...state, deliveries }, claims };
}

/** Returns when the channel is due again. */
async function deliver(
  deps: DeliveryDeps,
  pass: Pass,
  channel: Channel,
  batch: Batch,
): Promise<number> {
  const { cp } = deps;
  const { clusterId, settings } = pass;
  const [only = clusterId, other] = new Set(batch.alerts.map((alert) => alert.clusterId));
  const message = {
    id: `${channel.key}_${batch.endSeq}`,
    clusterId,
    consoleUrl: consoleLink(settings, other === undefined ? only : clusterId),
    alerts: [...batch.alerts],
    dropped: batch.dropped,
  };
  const attempt = await send(deps, channel.settings, message, (alert) => isFor(channel, alert));
  let failures = 0;
  let wasFailing = false;
  const settled = await alertStates(cp.records).change(clusterId, STATE, (stored) => {
    const state = stored ?? stateOf(null, settings);
    const delivery = state.deliveries[channel.key];
    if (delivery === undefined) return ok(state);
    failures = delivery.failures + 1;
    wasFailing = delivery.lastAttempt?.error != null;
    const deliveries = { ...state.deliveries, [channel.key]: settle(delivery, batch, attempt) };
    return ok({ ...state, deliveries });
  });
  // The fleet index shows failing channels.
  if (wasFailing && attempt.error === null) cp.signals.notify(clusterTopic(clusterId));
  const isGivenUp =
    failures === ATTEMPTS_MAX && batch.alerts.length > 0 && attempt.accepted === undefined;
  // A key is often replaced because it has been revoked.
  if (
    channel.retiredAtMs === undefined &&
    attempt.error !== null &&
    (failures === 1 || isGivenUp)
  ) {
    const outcome = failures === 1 ? "retrying" : `giving up after ${ATTEMPTS_MAX} attempts`;
    const text = `alert delivery to ${channel.id} failed, ${outcome}: ${attempt.error}`;
    cp.logger.log("E", `${clusterId}: ${text}`);
    // The fleet's log holds only alerts.
    if (clusterId !== FLEET)
      await cp.events.emit(clusterId, { kind: "alertDeliveryFailed", severity: "E", text });
  }
  return settled.ok ? dueAtMs(pass, settled.value, settled.value.deliveries[channel.key]) : NEVER;
}
