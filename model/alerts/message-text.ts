import type { Alert, AlertMessage } from "../contract/status/alerts.ts";
import { escapeControls } from "../shared/escape-controls.ts";
import { utcText } from "../shared/utc-text.ts";

const labelOf = ({ status, severity }: Alert): string =>
  (status === "resolved" ? status : severity).toUpperCase();

/** Names the most severe alert that the message does not also resolve. One line of ASCII. */
export function subjectOf({ clusterId, alerts }: AlertMessage): string {
  const open = alerts.filter(
    (alert) => alerts.findLast(({ id }) => id === alert.id) === alert && alert.status === "firing",
  );
  const first = open.find(({ severity }) => severity === "critical") ?? open[0] ?? alerts.at(-1);
  if (first === undefined) return clusterId;
  const more = alerts.length > 1 ? ` (+${alerts.length - 1} more)` : "";
  return `[${labelOf(first)}] ${clusterId}: ${first.summary}${more}`.replace(/[^ -~]/g, "?");
}

export function bodyOf({ clusterId, alerts, dropped, consoleUrl }: AlertMessage): string {
  const paragraphs = alerts.map((alert) => {
    const atMs = alert.status === "firing" ? alert.startedAtMs : alert.atMs;
    const heading = `[${labelOf(alert)}] ${clusterId}: ${alert.summary} (${utcText(atMs)})`;
    return [heading, alert.detail].map(escapeControls).join("\n").trimEnd();
  });
  const loss = dropped === 0 ? [] : [`Earlier alerts that could not be delivered: ${dropped}.`];
  return [...paragraphs, ...loss, consoleUrl].join("\n\n");
}

/** The payload of a Slack incoming webhook. Escaping keeps a script's output from mentioning anyone. */
export const slackPayload = (message: AlertMessage): object => ({
  text: bodyOf(message).replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;"),
  mrkdwn: false,
  unfurl_links: false,
});
