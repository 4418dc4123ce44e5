import type { HeartbeatLink } from "#model/contract/agent/report.ts";
import { durationText } from "./format.ts";

/** `node2 on default: 0.4 ms, no loss`. */
export function linkText({
  peer,
  network,
  up,
  roundTripMs,
  lossRatio,
  lastHeardMs,
}: HeartbeatLink) {
  const where = `${peer} on ${network}`;
  if (!up) {
    return `${where}: no heartbeat${lastHeardMs === null ? "" : ` for ${durationText(lastHeardMs)}`}`;
  }
  const roundTrip = roundTripMs === null ? "" : `${roundTripMs.toFixed(1)} ms, `;
  const loss = lossRatio < 0.001 ? "no loss" : `${(100 * lossRatio).toFixed(1)} % loss`;
  return `${where}: ${roundTrip}${loss}`;
}

/** Certificates renew at half their lifetime, so the remaining time is the useful figure. */
export function certificateText(endsAtMs: number, nowMs: number): string {
  const leftMs = endsAtMs - nowMs;
  return leftMs <= 0 ? "expired" : `expires in ${durationText(leftMs)}`;
}
