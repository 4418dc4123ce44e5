import ColumnLayout from "@cloudscape-design/components/column-layout";
import Input from "@cloudscape-design/components/input";
import RadioGroup from "@cloudscape-design/components/radio-group";
import Select from "@cloudscape-design/components/select";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState } from "react";
import { ADMIN_OF_ALL_CLUSTERS } from "#model/contract/access/permissions.ts";
import { alertApi, fleetChannelApi } from "#model/contract/routes/alert.ts";
import { unchecked } from "#model/contract/routes/request.ts";
import {
  type ChannelKind,
  ChannelName,
  SMTP_PORTS,
  SMTP_SECURITIES,
} from "#model/contract/status/alerts.ts";
import { Dialog } from "../../shell/dialog.tsx";
import { Field } from "../../shell/form.tsx";
import { useDenial } from "../../shell/permissions.tsx";
import type { ShownSecret } from "../../shell/secret-dialog.tsx";
import { useSession } from "../../shell/session.tsx";
import { useRequest } from "../../shell/use-request.ts";
import { fieldError } from "../../view/form-text.ts";

const KINDS = ["webhook", "slack", "teams", "pagerduty", "smtp", "sns", "heartbeat"] as const;
export const KIND_LABELS = {
  webhook: "Webhook",
  slack: "Slack",
  teams: "Teams",
  pagerduty: "PagerDuty",
  smtp: "Email",
  sns: "Amazon SNS",
  heartbeat: "Heartbeat",
} as const;
const SECURITY_LABELS = { starttls: "STARTTLS", tls: "TLS", none: "None" } as const;

/** `name` is the field's name in the API. */
interface Setting {
  readonly name: string;
  readonly label: string;
  readonly hint?: string;
  readonly example?: string;
  readonly isOptional?: boolean;
}
const FIELDS: Readonly<Record<ChannelKind, readonly Setting[]>> = {
  webhook: [
    {
      name: "url",
      label: "URL",
      hint: "Receives JSON, signed with a secret that is shown after you save.",
      example: "https://hooks.example.com/mirrorfarm",
    },
  ],
  slack: [
    {
      name: "url",
      label: "URL",
      hint: "An incoming webhook of Slack, or of a service that accepts its format.",
      example: "https://hooks.slack.com/services/…",
    },
  ],
  teams: [
    {
      name: "url",
      label: "URL",
      hint: "Of a Teams workflow that posts to a channel when it receives a webhook request.",
    },
  ],
  pagerduty: [
    {
      name: "routingKey",
      label: "Integration key",
      hint: "Of a service's Events API v2 integration. A recovery resolves the incident.",
    },
    {
      name: "eventsUrl",
      label: "Events URL",
      hint: "Needed only for an account outside the US region.",
      example: "https://events.eu.pagerduty.com/v2/enqueue",
      isOptional: true,
    },
  ],
  heartbeat: [
    {
      name: "url",
      label: "URL",
      hint: "Called every minute. Use a monitor that raises an alarm when the calls stop.",
      example: "https://monitor.example.com/ping/…",
    },
  ],
  smtp: [
    { name: "to", label: "Recipients", example: "ops@example.com, dba@example.com" },
    { name: "from", label: "Sender", example: "mirrorfarm@example.com" },
    { name: "host", label: "SMTP server", example: "smtp.example.com" },
    { name: "port", label: "Port", isOptional: true },
    { name: "username", label: "Username", isOptional: true },
    { name: "password", label: "Password", isOptional: true },
  ],
  sns: [
    {
      name: "topicArn",
      label: "Topic ARN",
      hint: "The control plane publishes with its own identity.",
      example: "arn:aws:sns:eu-west-1:123456789012:ops",
    },
    {
      name: "roleArn",
      label: "Role ARN",
      hint: "A role to assume for publishing.",
      isOptional: true,
    },
  ],
};

function parsed(name: string, text: string): unknown {
  if (name === "to") return text.split(/[\s,;]+/).filter(Boolean);
  if (name === "port" && /^\s*\d+\s*$/.test(text)) return Number(text);
  return name === "password" ? text : text.trim();
}

/** Generated here, because the control plane never returns a channel's secret. */
const newSecret = (): string =>
  `whsec_${btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(32))))}`;

/** The routes for all clusters ignore the input `c`. */
export const channelApiOf = (clusterId: string | null): typeof alertApi | typeof fleetChannelApi =>
  clusterId === null ? fleetChannelApi : alertApi;

export function ChannelDialog({
  clusterId,
  existing,
  onClose,
  onSaved,
}: {
  readonly clusterId: string | null;
  readonly existing: readonly string[];
  readonly onClose: () => void;
  readonly onSaved: (secret: ShownSecret | null) => void;
}) {
  const request = useRequest(useSession().api);
  const [name, setName] = useState("");
  const [kind, setKind] = useState<ChannelKind>("webhook");
  const [security, setSecurity] = useState<keyof typeof SMTP_PORTS>("starttls");
  const [values, setValues] = useState<Readonly<Record<string, string>>>({});
  const nameError = fieldError(ChannelName, name);
  const fields = FIELDS[kind];
  const snsDenial = useDenial()(ADMIN_OF_ALL_CLUSTERS);
  const send = async () => {
    const entries = fields.flatMap(({ name }) =>
      values[name] ? [[name, parsed(name, values[name])]] : [],
    );
    const secret = kind === "webhook" ? newSecret() : undefined;
    const body = {
      ...Object.fromEntries(entries),
      kind,
      secret,
      security: kind === "smtp" ? security : undefined,
    };
    const input = { c: clusterId ?? "", id: name, body: unchecked(body) };
    if ((await request.send(channelApiOf(clusterId).saveChannel, input)) === null) return;
    const text =
      "The receiver can verify each request with this secret and a Standard Webhooks library.";
    onSaved(secret === undefined ? null : { title: `Signing secret of ${name}`, text, secret });
  };
  return (
    <Dialog
      title="Add channel"
      button="Save channel"
      request={request}
      isIncomplete={
        nameError !== null || fields.some((field) => !field.isOptional && !values[field.name])
      }
      onSend={() => void send()}
      onClose={onClose}
    >
      <SpaceBetween size="m">
        <Field name="kind" label="Type">
          <RadioGroup
            direction="horizontal"
            value={kind}
            items={KINDS.map((value) => ({
              value,
              label: KIND_LABELS[value],
              ...(value === "sns" &&
                snsDenial !== null && { disabled: true, description: snsDenial }),
            }))}
            onChange={({ detail }) => setKind(KINDS.find((id) => id === detail.value) ?? kind)}
          />
        </Field>
        <Field
          name="id"
          label="Name"
          error={name !== "" && nameError}
          warningText={existing.includes(name) ? `Saving replaces the channel ${name}.` : undefined}
        >
          <Input
            value={name}
            placeholder="on-call"
            onChange={({ detail }) => setName(detail.value)}
          />
        </Field>
        <ColumnLayout columns={kind === "smtp" ? 2 : 1} minColumnWidth={200}>
          {fields.map(({ name, label, hint, example = "", isOptional }) => (
            <Field
              name={name}
              key={name}
              label={isOptional ? `${label} (optional)` : label}
              description={hint}
            >
              <Input
                type={name === "password" ? "password" : "text"}
                autoComplete={name === "password" ? "new-password" : false}
                value={values[name] ?? ""}
                placeholder={name === "port" ? `${SMTP_PORTS[security]}` : example}
                onChange={({ detail }) => setValues({ ...values, [name]: detail.value })}
              />
            </Field>
          ))}
          {kind === "smtp" && (
            <Field name="security" label="Encryption">
              <Select
                options={SMTP_SECURITIES.map((value) => ({ value, label: SECURITY_LABELS[value] }))}
                selectedOption={{ value: security, label: SECURITY_LABELS[security] }}
                onChange={({ detail }) =>
                  setSecurity(
                    SMTP_SECURITIES.find((option) => option === detail.selectedOption.value) ??
                      security,
                  )
                }
              />
            </Field>
          )}
        </ColumnLayout>
      </SpaceBetween>
    </Dialog>
  );
}
