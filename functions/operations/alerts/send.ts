/** One delivery attempt on any channel. The mail and SNS libraries load when a channel needs them. */

import type { Attempt } from "#model/alerts/delivery.ts";
import { slackPayload } from "#model/alerts/message-text.ts";
import type { AlertMessage, ChannelSettings } from "#model/contract/status/alerts.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { escapeControls } from "#model/shared/escape-controls.ts";
import { openCall } from "../../addresses/reconciler/call.ts";
import type { Clock, Timers } from "../../state/ports.ts";
import { postJson, RefusedPost, signatureHeaders } from "./send-webhook.ts";

/** A serverless receiver may need a cold start. `channel test` waits longer than any of these. */
const TIMEOUTS_MS = { webhook: 15_000, slack: 15_000, heartbeat: 15_000, smtp: 8_000, sns: 8_000 };
const ERROR_LENGTH_MAX = 400;

export interface SendDeps {
  readonly cp: { readonly clock: Clock; readonly timers: Timers };
  /** Address ranges that are reachable although they are not public. */
  readonly alertAllow?: readonly string[] | undefined;
}

/** Never throws. */
export async function send(
  deps: SendDeps,
  channel: ChannelSettings,
  message: AlertMessage,
): Promise<Attempt> {
  const { clock, timers } = deps.cp;
  const timeoutMs = TIMEOUTS_MS[channel.kind];
  const abort = new AbortController();
  // Name resolution cannot be aborted.
  const timeout = Promise.withResolvers<never>();
  const timer = timers.after(timeoutMs, () => {
    timeout.reject(new Error(`no response within ${timeoutMs / 1000} s`));
    abort.abort();
  });
  try {
    await Promise.race([transmit(deps, channel, message, abort.signal), timeout.promise]);
    return { atMs: clock.nowMs(), error: null };
  } catch (thrown) {
    const attempt = { atMs: clock.nowMs(), error: errorText(thrown, channel) };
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
): Promise<void> {
  if (channel.kind === "smtp") {
    const { sendMail } = await import("./send-mail.ts");
    return sendMail(channel, message, alertAllow, signal);
  }
  if (channel.kind === "sns") {
    const { publishToSns } = await import("./send-sns.ts");
    return publishToSns(channel, message, openCall(cp.timers, signal));
  }
  const isSigned = channel.kind === "webhook";
  const body = JSON.stringify(channel.kind === "slack" ? slackPayload(message) : message);
  const headers = isSigned
    ? signatureHeaders(channel.secret, message.id, body, cp.clock.nowMs())
    : {};
  return postJson({ url: new URL(channel.url), body, headers }, alertAllow, signal);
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
