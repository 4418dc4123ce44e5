import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Input from "@cloudscape-design/components/input";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState } from "react";
import { PASSWORD_LENGTH_MIN } from "#model/contract/access/users.ts";
import { sessionApi } from "#model/contract/routes/session.ts";
import type { ApiClient } from "../../api/client.ts";
import { Field, RequestForm } from "../../shell/form.tsx";
import { useRequest } from "../../shell/use-request.ts";
import { NewPasswordFields } from "./new-password-fields.tsx";

/** Creates the first admin. The token is in the URL fragment, which keeps it out of server logs. */
export function WelcomeForm({ api }: { readonly api: ApiClient }) {
  const request = useRequest(api);
  const [token] = useState(() => window.location.hash.slice(1));
  const [name, setName] = useState("");
  const [password, setPassword] = useState<string | null>(null);
  const send = async (chosen: string) => {
    const body = { token, name, password: chosen };
    const created = await request.send(sessionApi.createFirstAdmin, { body });
    // Removes the token from the URL and the history.
    if (created !== null) window.location.replace("/");
  };
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (password !== null && name !== "") void send(password);
      }}
    >
      <SpaceBetween size="m">
        <RequestForm problem={request.problem}>
          <Box>
            Choose a name and password for the first admin account. You can add other users
            afterwards.
          </Box>
          <Field
            name="name"
            label="Name"
            constraintText="Use lowercase letters, digits, dots and hyphens."
          >
            <Input
              value={name}
              autoFocus
              autoComplete="username"
              onChange={({ detail }) => setName(detail.value)}
            />
          </Field>
          <NewPasswordFields
            name="password"
            lengthMin={PASSWORD_LENGTH_MIN}
            onChange={setPassword}
          />
        </RequestForm>
        <Button
          variant="primary"
          formAction="submit"
          fullWidth
          disabled={password === null || name === ""}
          loading={request.isSending}
        >
          Create admin account
        </Button>
      </SpaceBetween>
    </form>
  );
}
