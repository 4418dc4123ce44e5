/** Manages the channels of a cluster, or those of all clusters if the cluster's name is `FLEET`. */

import { isIP } from "node:net";
import { newDelivery } from "#model/alerts/delivery.ts";
import { type ApiFailure, failure, inField, invalidField } from "#model/contract/errors.ts";
import {
  CHANNELS_MAX,
  type ChannelSettings,
  type ChannelView,
  channelOptionsOf,
  channelUrlOf,
  DEFAULT_TIMINGS,
  type DeliveryAttempt,
  FLEET,
} from "#model/contract/status/alerts.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { isSameRecord } from "../../state/collection.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { type ClusterRecord, EVERYWHERE } from "../../state/records.ts";
import { clusterTopic } from "../../state/signals.ts";
import { ALLOW_REMEDY, hostOf, refusedClass } from "./address-guard.ts";
import {
  type AlertSettings,
  type AlertState,
  alertSettings,
  alertStates,
  type Channel,
  readFleetAlerts,
  receivesAlerts,
  SETTINGS_TOPIC,
  STATE,
  stateOf,
} from "./records.ts";
import { withRetired } from "./retired-channels.ts";
import { type SendDeps, send } from "./send.ts";

type Outcome<T> = Promise<Result<T, ApiFailure>>;
export interface Alerting {
  readonly settings: AlertSettings;
  readonly state: AlertState;
}

async function createdAtMsOf(cp: ControlPlane, clusterId: string): Outcome<number> {
  if (clusterId === FLEET) return ok(0);
  const cluster = await cp.clusters.read(EVERYWHERE, clusterId);
  if (cluster !== null) return ok(cluster.value.createdAtMs);
  return err(failure("notFound", `cluster ${clusterId} not found`));
}

/** The defaults for a cluster that has no settings yet. */
export async function readAlerting(cp: ControlPlane, clusterId: string): Outcome<Alerting> {
  const [createdAtMs, saved, stored] = await Promise.all([
    createdAtMsOf(cp, clusterId),
    alertSettings(cp.records).read(EVERYWHERE, clusterId),
    alertStates(cp.records).read(clusterId, STATE),
  ]);
  if (!createdAtMs.ok) return createdAtMs;
  const settings = settingsOf(saved?.value ?? null, createdAtMs.value);
  return ok({ settings, state: stateOf(stored?.value ?? null, settings) });
}

/** A cluster's own channels, or the fleet's. Costs one read if there are none. */
export async function readChannelViews(
  cp: ControlPlane,
  owner: ClusterRecord | typeof FLEET,
): Promise<readonly ChannelView[]> {
  const id = owner === FLEET ? FLEET : owner.settings.id;
  const saved = await alertSettings(cp.records).read(EVERYWHERE, id);
  const settings = settingsOf(saved?.value ?? null, owner === FLEET ? 0 : owner.createdAtMs);
  if (settings.channels.length === 0) return [];
  const state = stateOf((await alertStates(cp.records).read(id, STATE))?.value ?? null, settings);
  return settings.channels.map((channel) => channelView(channel, state));
}

export const consoleLink = ({ consoleUrl }: AlertSettings, clusterId: string): string =>
  clusterId === FLEET ? `${consoleUrl}/` : `${consoleUrl}/c/${clusterId}`;

export const settingsOf = (
  saved: AlertSettings | null,
  clusterCreatedAtMs: number,
): AlertSettings =>
  saved?.clusterCreatedAtMs === clusterCreatedAtMs
    ? saved
    : {
        clusterCreatedAtMs,
        enabled: { id: "", eventSeq: 0 },
        consoleUrl: "",
        channels: [],
        timings: DEFAULT_TIMINGS,
      };

/** Adding the first channel starts a new history, so earlier events are not reported. */
export async function changeSettings(
  cp: ControlPlane,
  clusterId: string,
  change: (current: AlertSettings) => Result<AlertSettings, ApiFailure>,
): Outcome<AlertSettings> {
  const createdAtMs = await createdAtMsOf(cp, clusterId);
  if (!createdAtMs.ok) return createdAtMs;
  const stored = await alertSettings(cp.records).read(EVERYWHERE, clusterId);
  const known = settingsOf(stored?.value ?? null, createdAtMs.value);
  const planned = change(known);
  if (!planned.ok || isSameRecord(planned.value, known)) return planned;
  const { lastSeq } = await cp.events.range(clusterId);
  const fleet = await readFleetAlerts(cp.records);
  const enabled = { id: cp.random.id("alerts"), eventSeq: lastSeq, atMs: cp.clock.nowMs() };
  const isServed = ({ channels, fleetId }: AlertSettings): boolean =>
    clusterId === FLEET
      ? channels.some(receivesAlerts)
      : channels.length > 0 || (fleet !== null && fleetId === fleet.id);
  const changed = await alertSettings(cp.records).change(EVERYWHERE, clusterId, (saved) => {
    const current = settingsOf(saved, createdAtMs.value);
    const next = change(isServed(current) ? current : { ...current, enabled });
    return next.ok ? ok(withRetired(current, next.value, enabled.atMs)) : next;
  });
  cp.signals.notify(SETTINGS_TOPIC);
  cp.signals.notify(clusterTopic(clusterId));
  return changed;
}

export const hasChannel = (
  { channels }: AlertSettings,
  { id, settings }: Omit<Channel, "key">,
): boolean => channels.some((other) => other.id === id && isSameRecord(other.settings, settings));

/** A channel that is saved unchanged keeps its key, and with it its undelivered alerts. */
export function withChannel(
  current: AlertSettings,
  channel: Channel,
): Result<AlertSettings, ApiFailure> {
  if (hasChannel(current, channel)) return ok(current);
  const others = current.channels.filter(({ id }) => id !== channel.id);
  if (others.length >= CHANNELS_MAX) {
    return err(
      failure("conflict", `at most ${CHANNELS_MAX} channels are allowed`, "remove one first"),
    );
  }
  return ok({ ...current, channels: [...others, channel].sort((a, b) => (a.id < b.id ? -1 : 1)) });
}

export function findChannel({ channels }: AlertSettings, id: string): Result<Channel, ApiFailure> {
  const channel = channels.find((candidate) => candidate.id === id);
  if (channel !== undefined) return ok(channel);
  const names = channels.map((candidate) => candidate.id).join(", ") || "none";
  return err(failure("notFound", `channel ${id} not found (channels: ${names})`));
}

/** Static checks only. Host names are resolved and checked at each delivery. */
export function checkChannel(
  channel: ChannelSettings,
  allowed: readonly string[],
): ApiFailure | null {
  if (channel.kind === "sns") return null;
  if (channel.kind !== "smtp") {
    const url = URL.parse(channelUrlOf(channel));
    if (url !== null) return checkHost("url", hostOf(url), allowed);
    return invalidField("url", "invalid URL", "use https://HOST/PATH");
  }
  if ((channel.username === undefined) !== (channel.password === undefined)) {
    return invalidField("password", "SMTP authentication needs both a username and a password");
  }
  if (channel.password !== undefined && channel.security === "none") {
    return invalidField("security", "a password is never sent unencrypted", "use starttls or tls");
  }
  return checkHost("host", channel.host, allowed);
}

function checkHost(field: string, host: string, allowed: readonly string[]): ApiFailure | null {
  const refused = isIP(host) === 0 ? null : refusedClass(host, allowed);
  return refused === null
    ? null
    : inField(field, failure("refused", `${host} is a ${refused} address`, ALLOW_REMEDY));
}

/** Omits the path of a URL, which is often a secret token. */
export function destinationOf(channel: ChannelSettings): string {
  if (channel.kind === "sns") return channel.topicArn;
  if (channel.kind === "smtp") return `${channel.to.join(", ")} via ${channel.host}`.slice(0, 1000);
  return (URL.parse(channelUrlOf(channel))?.origin ?? "").slice(0, 1000);
}

function wireKindOf({
  kind,
}: ChannelSettings): Pick<ChannelView, "kind" | "isHeartbeat" | "format"> {
  if (kind === "pagerduty" || kind === "teams") return { kind: "webhook", format: kind };
  return kind === "heartbeat" ? { kind: "webhook", isHeartbeat: true } : { kind };
}

export function channelView({ id, key, settings }: Channel, state: AlertState | null): ChannelView {
  const delivery = state?.deliveries[key];
  return {
    id,
    ...wireKindOf(settings),
    destination: destinationOf(settings),
    lastAttempt: delivery?.lastAttempt ?? null,
    pending: state === null || delivery === undefined ? 0 : state.lastSeq - delivery.doneSeq,
  };
}

/** With the settings that are no secret. */
export const channelsForAdmin = ({ settings, state }: Alerting): ChannelView[] =>
  settings.channels.map((channel) => ({
    ...channelView(channel, state),
    options: channelOptionsOf(channel.settings),
  }));

/** Sends a test alert at once, without retries. */
export async function testChannel(
  deps: SendDeps & { readonly cp: ControlPlane },
  clusterId: string,
  channelId: string,
  by: string,
): Outcome<DeliveryAttempt> {
  const { cp } = deps;
  const alerting = await readAlerting(cp, clusterId);
  if (!alerting.ok) return alerting;
  const { settings } = alerting.value;
  const channel = findChannel(settings, channelId);
  if (!channel.ok) return channel;
  const nowMs = cp.clock.nowMs();
  const id = cp.random.id("alert");
  const { retryAfterMs, accepted, ...lastAttempt } = await send(deps, channel.value.settings, {
    id,
    clusterId,
    consoleUrl: consoleLink(settings, clusterId),
    dropped: 0,
    alerts: [
      {
        id,
        kind: "test",
        status: "firing",
        severity: "info",
        moduleId: null,
        summary: "test alert",
        detail: `${by} tested the channel ${channelId}. No action is needed.`,
        startedAtMs: nowMs,
        atMs: nowMs,
      },
    ],
  });
  await alertStates(cp.records).change(clusterId, STATE, (stored) => {
    const state = stateOf(stored, settings);
    const { key } = channel.value;
    const delivery = { ...(state.deliveries[key] ?? newDelivery(state.lastSeq)), lastAttempt };
    return ok({ ...state, deliveries: { ...state.deliveries, [key]: delivery } });
  });
  cp.signals.notify(clusterTopic(clusterId));
  return ok(lastAttempt);
}
