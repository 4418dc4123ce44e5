import Button from "@cloudscape-design/components/button";
import Input from "@cloudscape-design/components/input";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState } from "react";
import { PASSWORD_LENGTH_MIN } from "#model/contract/access/users.ts";
import { sessionApi } from "#model/contract/routes/session.ts";
import type { ApiClient } from "../../api/client.ts";
import { Field, RequestForm } from "../../shell/form.tsx";
import { useRequest } from "../../shell/use-request.ts";
import { NewPasswordFields } from "../sign-in/new-password-fields.tsx";

/** Changes the signed-in user's password, which ends their other sessions. */
export function PasswordForm({
  api,
  onChanged,
}: {
  readonly api: ApiClient;
  readonly onChanged: () => void;
}) {
  const request = useRequest(api);
  const [current, setCurrent] = useState("");
  const [next, setNext] = useState<string | null>(null);
  const send = async (password: string) => {
    const body = { current, next: password };
    if ((await request.send(sessionApi.changePassword, { body })) !== null) onChanged();
  };
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (next !== null) void send(next);
      }}
    >
      <SpaceBetween size="m">
        <RequestForm problem={request.problem}>
          <Field name="current" label="Current password">
            <Input
              type="password"
              value={current}
              autoComplete="current-password"
              onChange={({ detail }) => setCurrent(detail.value)}
            />
          </Field>
          <NewPasswordFields name="next" lengthMin={PASSWORD_LENGTH_MIN} onChange={setNext} />
        </RequestForm>
        <Button
          variant="primary"
          formAction="submit"
          disabled={next === null || current === ""}
          loading={request.isSending}
        >
          Change password
        </Button>
      </SpaceBetween>
    </form>
  );
}
