/**
 * Alerts for the channels of all clusters. Each cluster's pass stores its new alerts in its outbox,
 * and then appends them to one log. The fleet's pass delivers that log.
 */

import { FLEET_PENDING_MAX } from "#model/alerts/delivery.ts";
import { type Alert, FLEET, SentAlert } from "#model/contract/status/alerts.ts";
import { ok } from "#model/shared/result.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { type ClusterRecord, EVERYWHERE } from "../../state/records.ts";
import { clusterTopic } from "../../state/signals.ts";
import { settingsOf } from "./channels.ts";
import { type DeliveryDeps, NEVER, type Pass, storeAndDeliver } from "./deliver-alerts.ts";
import {
  type AlertSettings,
  type AlertState,
  alertSettings,
  alertStates,
  receivesAlerts,
  STATE,
  stateOf,
} from "./records.ts";
import { destinationsOf } from "./retired-channels.ts";

/** Reached only while the fleet's log rejects writes. */
const OUTBOX_MAX = 300;
const RETRY_MS = 5_000;
/** Events that are searched for failovers between the channel's creation and the first pass. */
const RECENT_EVENTS = 100;

type Outbox = NonNullable<AlertState["outbox"]>;

/** Starts evaluating a cluster's alerts, unless it has channels of its own. Null after conflicts. */
export async function followFleet(
  cp: ControlPlane,
  { settings: { id }, createdAtMs }: ClusterRecord,
  { id: fleetId, atMs = 0 }: AlertSettings["enabled"],
): Promise<AlertSettings | null> {
  const recent = await cp.events.newest(id, RECENT_EVENTS);
  const first = recent.find((event) => event.atMs >= Math.max(atMs, createdAtMs));
  const eventSeq = first === undefined ? (recent.at(-1)?.seq ?? 0) : first.seq - 1;
  const enabled = { id: cp.random.id("alerts"), eventSeq };
  const changed = await alertSettings(cp.records).change(EVERYWHERE, id, (saved) => {
    const current = settingsOf(saved, createdAtMs);
    if (current.fleetId === fleetId) return ok(current);
    return ok({ ...current, fleetId, ...(current.channels.length === 0 && { enabled }) });
  });
  return changed.ok ? changed.value : null;
}

/** The fleet's first channel also gets the alerts that are already open. Pure. */
export function nextOutbox(
  { outbox, conditions }: AlertState,
  fleetId: string,
  alerts: readonly Alert[],
): Outbox {
  const earlier =
    outbox?.fleetId === fleetId ? outbox.alerts : conditions.flatMap(({ alert }) => alert ?? []);
  return { fleetId, alerts: [...earlier, ...alerts].slice(-OUTBOX_MAX) };
}

/** Safe to repeat. Returns when to try again. */
export async function flushOutbox(
  cp: ControlPlane,
  clusterId: string,
  { settings, outbox }: { readonly settings: AlertSettings; readonly outbox: Outbox | null },
): Promise<number> {
  if (outbox === null || outbox.alerts.length === 0) return NEVER;
  const keyOf = ({ id, status }: Alert): string => `${outbox.fleetId}/${id}/${status}`;
  const drafts = outbox.alerts.map((alert) => ({
    text: JSON.stringify({ ...alert, clusterId }),
    dedupeKey: keyOf(alert),
  }));
  try {
    await cp.log.append(FLEET, drafts);
  } catch (thrown) {
    cp.logger.log("E", `cannot pass on the alerts of ${clusterId}, retrying: ${String(thrown)}`);
    return cp.clock.nowMs() + RETRY_MS;
  }
  cp.signals.notify(clusterTopic(FLEET));
  const appended = new Set(outbox.alerts.map(keyOf));
  await alertStates(cp.records).change(clusterId, STATE, (stored) => {
    const state = stored ?? stateOf(null, settings);
    if (state.outbox?.fleetId !== outbox.fleetId) return ok(state);
    const alerts = state.outbox.alerts.filter((alert) => !appended.has(keyOf(alert)));
    return ok({ ...state, outbox: { ...state.outbox, alerts } });
  });
  return NEVER;
}

/** Returns when the next pass is due. Positions count from the creation of the first channel. */
export async function runFleetPass(deps: DeliveryDeps, pass: Pass): Promise<number> {
  const { cp } = deps;
  const { enabled } = pass.settings;
  const previous = stateOf(pass.stored?.value ?? null, pass.settings);
  const range = await cp.log.range(FLEET);
  const positions = destinationsOf(pass.settings, cp.clock.nowMs())
    .filter(receivesAlerts)
    .map(({ key }) => enabled.eventSeq + (previous.deliveries[key]?.doneSeq ?? previous.lastSeq));
  const pending = Math.min(FLEET_PENDING_MAX, range.lastSeq - Math.min(...positions));
  const entries = pending > 0 ? await cp.log.after(FLEET, range.lastSeq - pending, pending) : [];
  const lastSeq = (entries.at(-1)?.seq ?? range.lastSeq) - enabled.eventSeq;
  const log = { lastSeq, history: entries.map(({ text }) => SentAlert.parse(JSON.parse(text))) };
  const dueAtMs = await storeAndDeliver(deps, { ...pass, log }, { ...previous, lastSeq });
  return dueAtMs ?? cp.clock.nowMs();
}
