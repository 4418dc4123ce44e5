/** Shown instead of any page until the user has signed in and replaced a temporary password. */
import Box from "@cloudscape-design/components/box";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { Me } from "#model/contract/access/users.ts";
import type { ApiClient } from "../../api/client.ts";
import { PasswordForm } from "../account/password-form.tsx";
import { NarrowPage, SignInPage } from "./sign-in-page.tsx";

export function AuthScreen({
  api,
  me,
  refresh,
}: {
  readonly api: ApiClient;
  /** Null if not signed in. */
  readonly me: Me | null;
  readonly refresh: () => void;
}) {
  if (me === null) return <SignInPage api={api} onSignedIn={refresh} />;
  return (
    <NarrowPage title="Choose a password">
      <SpaceBetween size="m">
        <Box>You signed in with a temporary password, {me.name}. Set a new one to continue.</Box>
        <PasswordForm api={api} onChanged={refresh} />
      </SpaceBetween>
    </NarrowPage>
  );
}
