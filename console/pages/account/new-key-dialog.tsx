import Input from "@cloudscape-design/components/input";
import Select from "@cloudscape-design/components/select";
import { useState } from "react";
import type { Grants } from "#model/contract/access/grants.ts";
import { accessApi } from "#model/contract/routes/access.ts";
import { Dialog } from "../../shell/dialog.tsx";
import { Field } from "../../shell/form.tsx";
import { GrantsField } from "../../shell/grants-field.tsx";
import type { ShownSecret } from "../../shell/secret-dialog.tsx";
import { useSession } from "../../shell/session.tsx";
import { useRequest } from "../../shell/use-request.ts";

const DAY_MS = 86_400_000;
const LIFETIMES = [
  { value: "1", label: "1 day" },
  { value: "30", label: "30 days" },
  { value: "90", label: "90 days" },
  { value: "365", label: "1 year" },
];

export function NewKeyDialog({
  onClose,
  onCreated,
}: {
  readonly onClose: () => void;
  readonly onCreated: (shown: ShownSecret) => void;
}) {
  const { api } = useSession();
  const request = useRequest(api);
  const [name, setName] = useState("");
  const [days, setDays] = useState("90");
  const [grants, setGrants] = useState<Grants>({});
  const send = async () => {
    const body = { name, grants, expiresInMs: Number(days) * DAY_MS };
    const created = await request.send(accessApi.createKey, { body });
    if (created === null) return;
    const text = "Use this key with mirrorfarm login, or set it as MIRRORFARM_SECRET.";
    onCreated({ title: `API key ${name}`, text, secret: created.secret });
  };
  return (
    <Dialog
      title="Create API key"
      button="Create key"
      request={request}
      isIncomplete={name === "" || Object.keys(grants).length === 0}
      onSend={() => void send()}
      onClose={onClose}
    >
      <Field
        name="name"
        label="Name"
        description="The key's purpose, such as ci, laptop or backup."
      >
        <Input value={name} onChange={({ detail }) => setName(detail.value)} />
      </Field>
      <GrantsField grants={grants} onChange={setGrants} />
      <Field name="expiresInMs" label="Expires after">
        <Select
          options={LIFETIMES}
          selectedOption={LIFETIMES.find((option) => option.value === days) ?? null}
          onChange={({ detail }) => setDays(detail.selectedOption.value ?? days)}
        />
      </Field>
    </Dialog>
  );
}
