import Checkbox from "@cloudscape-design/components/checkbox";
import Input from "@cloudscape-design/components/input";
import Textarea from "@cloudscape-design/components/textarea";
import { useState } from "react";
import { parseCredentials } from "#model/backup/credentials.ts";
import {
  BACKUP_EVERY_MS,
  BACKUP_KEEP,
  BASE_EVERY_MS,
  type EnableRequest,
} from "#model/contract/jobs/backups.ts";
import { backupApi } from "#model/contract/routes/backup.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { Dialog } from "../../shell/dialog.tsx";
import { Field } from "../../shell/form.tsx";
import { SecretDialog } from "../../shell/secret-dialog.tsx";
import { useSession } from "../../shell/session.tsx";
import { useRequest } from "../../shell/use-request.ts";

const MINUTE_MS = 60_000;
const FIELDS = [
  [
    "url",
    "text",
    "Repository",
    "A directory, or an sftp:, s3:, azure:, gs: or rest: URL. Empty for the cluster's default.",
  ],
  ["minutes", "number", "Interval in minutes", ""],
  ["keep", "text", "Retention", "For example 10, 30d or daily=7,monthly=12."],
  ["key", "password", "Recovery key (optional)", "Only for a repository that already exists."],
] as const;
const KEY_TEXT =
  "Store this key outside the cluster. If the cluster is lost, nothing else can open the backups.";
const CREDENTIALS_TEXT =
  "NAME=value lines. Empty keeps this repository's credentials, or uses each VM's own identity.";

const formOf = ({ backup }: ModuleView) => ({
  url: backup?.url ?? "",
  minutes: String((backup?.everyMs ?? BACKUP_EVERY_MS) / MINUTE_MS),
  keep: backup?.keep ?? BACKUP_KEEP,
  key: "",
  credentials: "",
  isAppendOnly: backup?.isAppendOnly,
  isContinuous: backup?.archiveEveryMs !== undefined,
});

interface ScheduleDialogProps {
  readonly module: ModuleView;
  readonly onStarted: () => void;
  readonly onClose: () => void;
}

export function ScheduleDialog({ module, onStarted, onClose }: ScheduleDialogProps) {
  const { clusterId } = useCluster();
  const request = useRequest(useSession().api);
  const [form, setForm] = useState(formOf(module));
  const [secret, setSecret] = useState<string | null>(null);
  const credentials = parseCredentials(form.credentials);
  const send = async () => {
    const body: EnableRequest = {
      url: form.url || undefined,
      everyMs: Math.round(Number(form.minutes) * MINUTE_MS),
      keep: form.isAppendOnly || form.keep === formOf(module).keep ? undefined : form.keep,
      key: form.key.trim() || undefined,
      credentials: credentials.ok && form.credentials.trim() ? credentials.value : undefined,
      isAppendOnly: form.isAppendOnly,
      isContinuous: form.isContinuous,
    };
    const response = await request.send(backupApi.enable, { c: clusterId, m: module.id, body });
    if (response === null) return;
    onStarted();
    if (response.recoveryKey === null) onClose();
    else setSecret(response.recoveryKey);
  };
  if (secret !== null)
    return (
      <SecretDialog shown={{ title: "Recovery key", text: KEY_TEXT, secret }} onClose={onClose} />
    );
  return (
    <Dialog
      title={`Backups of ${module.id}`}
      button="Save"
      request={request}
      isIncomplete={!credentials.ok}
      onSend={() => void send()}
      onClose={onClose}
    >
      {FIELDS.map(([name, type, label, description]) => (
        <Field
          name={name === "minutes" ? "everyMs" : name}
          key={name}
          label={label}
          description={description}
        >
          <Input
            type={type}
            value={form[name]}
            disabled={name === "keep" && form.isAppendOnly === true}
            autoComplete={type === "password" && "new-password"}
            onChange={({ detail }) => setForm({ ...form, [name]: detail.value })}
          />
        </Field>
      ))}
      <Field
        name="credentials"
        label="Credentials (optional)"
        description={CREDENTIALS_TEXT}
        error={credentials.ok ? "" : credentials.error}
      >
        <Textarea
          value={form.credentials}
          spellcheck={false}
          onChange={({ detail }) => setForm({ ...form, credentials: detail.value })}
        />
      </Field>
      <Checkbox
        checked={form.isContinuous}
        description="Archives every change. The interval is then the longest time between two base backups."
        onChange={({ detail: { checked } }) => {
          const minutes = String((checked ? BASE_EVERY_MS : BACKUP_EVERY_MS) / MINUTE_MS);
          setForm({ ...form, isContinuous: checked, minutes });
        }}
      >
        Restore to any second
      </Checkbox>
      <Checkbox
        checked={form.isAppendOnly === true}
        onChange={({ detail }) => setForm({ ...form, isAppendOnly: detail.checked })}
      >
        The repository is append-only
      </Checkbox>
    </Dialog>
  );
}
