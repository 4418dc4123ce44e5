/** One delivery attempt on any channel. The mail and SNS libraries load when a channel needs them. */

import type { Attempt } from "#model/alerts/delivery.ts";
import { slackPayload } from "#model/alerts/message-text.ts";
import { pagerDutyEvent } from "#model/alerts/pagerduty-event.ts";
import { teamsPayload } from "#model/alerts/teams-card.ts";
import {
  type AlertMessage,
  type ChannelSettings,
  channelUrlOf,
  type SentAlert,
} from "#model/contract/status/alerts.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { escapeControls } from "#model/shared/escape-controls.ts";
import { openCall } from "../../addresses/reconciler/call.ts";
import type { Clock, Timers } from "../../state/ports.ts";
import { postJson, RefusedPost, signatureHeaders } from "./send-webhook.ts";

/** A serverless receiver may need a cold start. `channel test` waits longer than any of these. */
const HTTP_TIMEOUT_MS = 15_000;
const OTHER_TIMEOUT_MS = 8_000;
const ERROR_LENGTH_MAX = 400;

const asJson = (message: AlertMessage): object => message;
const PAYLOADS = { webhook: asJson, heartbeat: asJson, slack: slackPayload, teams: teamsPayload };

export interface SendDeps {
  readonly cp: { readonly clock: Clock; readonly timers: Timers };
  /** Address ranges that are reachable although they are not public. */
  readonly alertAllow?: readonly string[] | undefined;
}

/** Never throws. PagerDuty gets only the alerts that are wanted. */
export async function send(
  deps: SendDeps,
  channel: ChannelSettings,
  message: AlertMessage,
  isWanted: (alert: SentAlert) => boolean = () => true,
): Promise<Attempt> {
  const { clock, timers } = deps.cp;
  const timeoutMs =
    channel.kind === "smtp" || channel.kind === "sns" ? OTHER_TIMEOUT_MS : HTTP_TIMEOUT_MS;
  const progress = { accepted: 0 };
  const abort = new AbortController();
  // Name resolution cannot be aborted.
  const timeout = Promise.withResolvers<never>();
  const timer = timers.after(timeoutMs, () => {
    timeout.reject(new Error(`no response within ${timeoutMs / 1000} s`));
    abort.abort();
  });
  try {
    const sent = transmit(deps, channel, message, abort.signal, progress, isWanted);
    await Promise.race([sent, timeout.promise]);
    return { atMs: clock.nowMs(), error: null };
  } catch (thrown) {
    const attempt = {
      atMs: clock.nowMs(),
      error: errorText(thrown, channel),
      ...(progress.accepted > 0 && progress),
    };
    const retryAfterMs = thrown instanceof RefusedPost ? thrown.retryAfterMs(attempt.atMs) : 0;
    return retryAfterMs > 0 ? { ...attempt, retryAfterMs } : attempt;
  } finally {
    timer.cancel();
  }
}

async function transmit(
  { cp, alertAllow = [] }: SendDeps,
  channel: ChannelSettings,
  message: AlertMessage,
  signal: AbortSignal,
  progress: { accepted: number },
  isWanted: (alert: SentAlert) => boolean,
): Promise<void> {
  if (channel.kind === "smtp") {
    const { sendMail } = await import("./send-mail.ts");
    return sendMail(channel, message, alertAllow, signal);
  }
  if (channel.kind === "sns") {
    const { publishToSns } = await import("./send-sns.ts");
    return publishToSns(channel, message, openCall(cp.timers, signal));
  }
  const url = new URL(channelUrlOf(channel));
  if (channel.kind === "pagerduty") {
    // One at a time, because PagerDuty drops a resolve that precedes its trigger.
    for (const alert of message.alerts) {
      const body = JSON.stringify(pagerDutyEvent(channel.routingKey, message, alert));
      if (isWanted(alert)) await postJson({ url, body, headers: {} }, alertAllow, signal);
      progress.accepted += 1;
    }
    return;
  }
  const isSigned = channel.kind === "webhook";
  const body = JSON.stringify(PAYLOADS[channel.kind](message));
  const headers = isSigned
    ? signatureHeaders(channel.secret, message.id, body, cp.clock.nowMs())
    : {};
  return postJson({ url, body, headers }, alertAllow, signal);
}

/** A mail server's reply can quote the credentials, in any encoding. */
function errorText(thrown: unknown, channel: ChannelSettings): string {
  const cause: unknown = thrown instanceof AggregateError ? thrown.errors[0] : thrown;
  if (channel.kind === "smtp" && Reflect.get(Object(cause), "code") === "EAUTH") {
    return `${channel.host} rejected the username or password`;
  }
  const password = channel.kind === "smtp" ? channel.password : undefined;
  const text = describeError(cause).trim();
  if (text.includes("wrong version number")) {
    return "the server does not start with TLS on this port: check the port and the encryption";
  }
  const hidden = password === undefined ? text : text.replaceAll(password, "(hidden)");
  return escapeControls(hidden).slice(0, ERROR_LENGTH_MAX);
}
