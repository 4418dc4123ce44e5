/** Only the key that has opened a PagerDuty incident can resolve it, so that key outlives its channel. Pure. */
import { CHANNELS_MAX, type SentAlert } from "#model/contract/status/alerts.ts";
import type { AlertSettings, Channel } from "./records.ts";

const KEPT_MS = 30 * 86_400_000;

const retiredOf = ({ retired = [] }: AlertSettings, nowMs: number): Channel[] =>
  retired.filter(({ retiredAtMs = 0 }) => nowMs < retiredAtMs + KEPT_MS);

export const destinationsOf = (settings: AlertSettings, nowMs: number): Channel[] => [
  ...settings.channels,
  ...retiredOf(settings, nowMs),
];

/** Alerts are no longer evaluated once the last channel is removed, so no key is kept then. */
export function withRetired(
  before: AlertSettings,
  after: AlertSettings,
  nowMs: number,
): AlertSettings {
  const ended = before.channels
    .filter(({ settings }) => settings.kind === "pagerduty")
    .filter(({ key }) => !after.channels.some((kept) => kept.key === key))
    .map((channel) => ({ ...channel, retiredAtMs: nowMs }));
  const retired = [...retiredOf(before, nowMs), ...ended].slice(-CHANNELS_MAX);
  const isKept = retired.length > 0 && after.channels.length > 0;
  return { ...after, retired: isKept ? retired : undefined };
}

export const isFor = ({ retiredAtMs }: Channel, { status, startedAtMs }: SentAlert): boolean =>
  retiredAtMs === undefined || (status === "resolved" && startedAtMs <= retiredAtMs);
