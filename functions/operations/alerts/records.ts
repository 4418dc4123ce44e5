/**
 * A cluster has these two records only once a channel serves it or it has timings of its own. The
 * channels of all clusters have the same records under the name `FLEET`.
 */

import * as z from "zod/mini";
import { Condition } from "#model/alerts/decide-alerts.ts";
import { Delivery } from "#model/alerts/delivery.ts";
import { Alert, AlertTimings, ChannelSettings, FLEET } from "#model/contract/status/alerts.ts";
import { Collection } from "../../state/collection.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import type { RecordStore } from "../../state/ports.ts";
import { EVERYWHERE } from "../../state/records.ts";

const Channel = z.object({
  id: z.string(),
  /** Regenerated whenever the channel is changed, which resets its delivery state. */
  key: z.string(),
  settings: ChannelSettings,
  /** Set in `retired` only. */
  retiredAtMs: z.optional(z.number()),
});
export type Channel = z.infer<typeof Channel>;

const AlertSettings = z.object({
  /** A later cluster of the same name must not inherit the channels. */
  clusterCreatedAtMs: z.number(),
  /** When the first channel was added: its random id, and the cluster's newest event. */
  enabled: z.object({ id: z.string(), eventSeq: z.number(), atMs: z.optional(z.number()) }),
  /** The fleet's `enabled.id`, once the cluster's alerts are evaluated for the fleet's channels. */
  fleetId: z.optional(z.string()),
  /** Saved because the function that sends alerts has no other way to know it. */
  consoleUrl: z.string(),
  channels: z.array(Channel),
  /** See retired-channels.ts. Since 0.7.0. */
  retired: z.optional(z.array(Channel)),
  timings: AlertTimings,
});
export type AlertSettings = z.infer<typeof AlertSettings>;

const AlertState = z.object({
  enabledId: z.string(),
  /** The last event that was searched for failovers. */
  eventSeq: z.number(),
  conditions: z.array(Condition),
  history: z.array(Alert),
  lastSeq: z.number(),
  /** By channel key. */
  deliveries: z.record(z.string(), Delivery),
  /** Alerts that are not yet in the fleet's log. */
  outbox: z.optional(z.object({ fleetId: z.string(), alerts: z.array(Alert) })),
});
export type AlertState = z.infer<typeof AlertState>;

/** One partition for all clusters, so that one query finds those that have channels. */
export const alertSettings = (records: RecordStore): Collection<AlertSettings> =>
  new Collection(records, "alert-settings", AlertSettings);

export const STATE = "state";
export const alertStates = (records: RecordStore): Collection<AlertState> =>
  new Collection(records, "alerts", AlertState);

/** The stored state, unless it dates from before alerts were last enabled. */
export const stateOf = (stored: AlertState | null, { enabled }: AlertSettings): AlertState =>
  stored?.enabledId === enabled.id
    ? stored
    : {
        enabledId: enabled.id,
        eventSeq: enabled.eventSeq,
        conditions: [],
        history: [],
        lastSeq: 0,
        deliveries: {},
      };

/** Signalled when any cluster's settings change. */
export const SETTINGS_TOPIC = "alert-settings";

/** A heartbeat carries no alerts. */
export const receivesAlerts = ({ settings }: Channel): boolean => settings.kind !== "heartbeat";

/** Null unless a channel receives the alerts of all clusters. */
export async function readFleetAlerts(
  records: RecordStore,
): Promise<AlertSettings["enabled"] | null> {
  const fleet = (await alertSettings(records).read(EVERYWHERE, FLEET))?.value;
  return fleet?.channels.some(receivesAlerts) ? fleet.enabled : null;
}

/** The clusters that need alert passes, and `FLEET`. Each value changes with the settings. */
export async function alertScopes(cp: ControlPlane): Promise<ReadonlyMap<string, string>> {
  const saved = await alertSettings(cp.records).list(EVERYWHERE);
  const fleet = saved.find(({ id, value }) => id === FLEET && value.channels.some(receivesAlerts));
  const all = fleet === undefined ? [] : await cp.clusters.ids(EVERYWHERE);
  const served = saved.filter(({ value }) => fleet !== undefined || value.channels.length > 0);
  const versions = [...all.map((id) => ({ id, version: 0 })), ...served];
  return new Map(versions.map(({ id, version }) => [id, `${version}/${fleet?.version}`]));
}
