import { once } from "node:events";
import { connect } from "node:net";
import { createTransport } from "nodemailer";
import { bodyOf, subjectOf } from "#model/alerts/message-text.ts";
import {
  type AlertMessage,
  type ChannelSettings,
  SMTP_PORTS,
} from "#model/contract/status/alerts.ts";
import { pinnedTo, resolveAllowed } from "./address-guard.ts";

/** nodemailer gets a connected socket, so it resolves no name itself. TLS is verified against `host`. */
export async function sendMail(
  channel: Extract<ChannelSettings, { kind: "smtp" }>,
  message: AlertMessage,
  allowed: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { host, security, port = SMTP_PORTS[security], username, password = "" } = channel;
  const addresses = await resolveAllowed(host, allowed);
  signal.throwIfAborted();
  const connection = connect({ ...pinnedTo(addresses), host, port, signal });
  // An abort can arrive while nodemailer has no listener on this socket.
  connection.on("error", () => {});
  try {
    await once(connection, "connect");
    const { rejected = [] } = await createTransport({
      connection,
      host,
      port,
      secure: security === "tls",
      requireTLS: security === "starttls",
      ignoreTLS: security === "none",
      ...(username !== undefined && { auth: { user: username, pass: password } }),
    }).sendMail({
      from: { name: "Mirrorfarm", address: channel.from },
      to: channel.to,
      subject: subjectOf(message),
      text: bodyOf(message),
      messageId: `<${message.id}@${channel.from.split("@")[1]}>`,
      headers: { "Auto-Submitted": "auto-generated" },
    });
    // Retrying would repeat the message for the other recipients, so only a test reports this.
    if (rejected.length > 0 && message.alerts[0]?.kind === "test") {
      throw new Error(`${host} rejected the recipients ${rejected.join(", ")}`);
    }
  } finally {
    connection.destroy();
  }
}
