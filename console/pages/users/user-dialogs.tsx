import Box from "@cloudscape-design/components/box";
import Input from "@cloudscape-design/components/input";
import { useState } from "react";
import type * as z from "zod/mini";
import type { Grants } from "#model/contract/access/grants.ts";
import type { PersonView, PersonWithPassword } from "#model/contract/access/users.ts";
import { accessApi } from "#model/contract/routes/access.ts";
import { Dialog } from "../../shell/dialog.tsx";
import { Field } from "../../shell/form.tsx";
import { GrantsField } from "../../shell/grants-field.tsx";
import type { ShownSecret } from "../../shell/secret-dialog.tsx";
import { useSession } from "../../shell/session.tsx";
import { useLoaded } from "../../shell/use-loaded.ts";
import { useRequest } from "../../shell/use-request.ts";
import { DescendantLists } from "../account/descendant-lists.tsx";

interface DialogCallbacks {
  /** `secret` is a temporary password to show once. */
  readonly onDone: (secret: ShownSecret | null) => void;
  readonly onClose: () => void;
}
interface UserDialogProps extends DialogCallbacks {
  readonly user: PersonView;
}

const passwordOf = ({
  person: owner,
  password,
}: z.infer<typeof PersonWithPassword>): ShownSecret => ({
  title: `Temporary password for ${owner.name}`,
  text: "The password expires in 7 days and must be changed at first sign-in.",
  secret: password,
});

export function InviteDialog({ onDone, onClose }: DialogCallbacks) {
  const request = useRequest(useSession().api);
  const [name, setName] = useState("");
  const [grants, setGrants] = useState<Grants>({});
  const send = async () => {
    const response = await request.send(accessApi.createUser, { body: { name, grants } });
    if (response !== null) onDone(passwordOf(response));
  };
  return (
    <Dialog
      title="Add user"
      button="Create user"
      request={request}
      isIncomplete={name === "" || Object.keys(grants).length === 0}
      onSend={() => void send()}
      onClose={onClose}
    >
      <Field
        name="name"
        label="Name"
        constraintText="Use lowercase letters, digits, dots and hyphens."
      >
        <Input value={name} onChange={({ detail }) => setName(detail.value)} />
      </Field>
      <GrantsField grants={grants} onChange={setGrants} />
    </Dialog>
  );
}

export function GrantsDialog({ user, onDone, onClose }: UserDialogProps) {
  const request = useRequest(useSession().api);
  const [grants, setGrants] = useState<Grants>(user.grants);
  const send = async () => {
    const done = await request.send(accessApi.setGrants, { id: user.id, body: { grants } });
    if (done !== null) onDone(null);
  };
  return (
    <Dialog
      title={`Change role of ${user.name}`}
      button="Save"
      request={request}
      onSend={() => void send()}
      onClose={onClose}
    >
      <GrantsField grants={grants} onChange={setGrants} />
      <Box color="text-body-secondary">
        Takes effect immediately, including for the user's API keys.
      </Box>
    </Dialog>
  );
}

export function ResetDialog({ user, onDone, onClose }: UserDialogProps) {
  const request = useRequest(useSession().api);
  const send = async () => {
    const response = await request.send(accessApi.resetPassword, { id: user.id });
    if (response !== null) onDone(passwordOf(response));
  };
  return (
    <Dialog
      title={`Reset the password of ${user.name}?`}
      button="Reset password"
      request={request}
      onSend={() => void send()}
      onClose={onClose}
    >
      <Box>The current password stops working, and {user.name} is signed out everywhere.</Box>
    </Dialog>
  );
}

export function RemoveDialog({ user, onDone, onClose }: UserDialogProps) {
  const descendants = useLoaded(accessApi.userDescendants, { id: user.id });
  const request = useRequest(useSession().api);
  const send = async () => {
    const done = await request.send(accessApi.removeUser, { id: user.id });
    if (done !== null) onDone(null);
  };
  return (
    <Dialog
      title={`Remove user ${user.name}?`}
      button="Remove user"
      request={request}
      onSend={() => void send()}
      onClose={onClose}
    >
      <Box>
        The user's sessions and API keys are revoked immediately. Clients that use those keys lose
        access.
      </Box>
      <DescendantLists origin={user.name} loaded={descendants} />
    </Dialog>
  );
}
