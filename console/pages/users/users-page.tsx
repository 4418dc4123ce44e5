import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import ButtonDropdown from "@cloudscape-design/components/button-dropdown";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { TableProps } from "@cloudscape-design/components/table";
import { useState } from "react";
import { grantsText } from "#model/contract/access/grants.ts";
import type { PersonView } from "#model/contract/access/users.ts";
import { accessApi } from "#model/contract/routes/access.ts";
import { gatedPage } from "../../shell/permissions.tsx";
import { SecretDialog, type ShownSecret } from "../../shell/secret-dialog.tsx";
import { useSession } from "../../shell/session.tsx";
import { Table } from "../../shell/table.tsx";
import { useLoaded } from "../../shell/use-loaded.ts";
import { useLongList } from "../../shell/use-long-list.tsx";
import { usePage } from "../../shell/use-page.ts";
import { momentText } from "../../view/format.ts";
import { KeysSection } from "../account/keys-section.tsx";
import { GrantsDialog, InviteDialog, RemoveDialog, ResetDialog } from "./user-dialogs.tsx";

type DialogKind = "invite" | "grants" | "reset" | "remove";
interface OpenDialog {
  readonly kind: DialogKind;
  readonly user: PersonView | null;
}

export const UsersPage = gatedPage("Users and API keys", accessApi.listUsers, Users);

function Users() {
  usePage("Users");
  const { value, problem, reload } = useLoaded(accessApi.listUsers);
  const [dialog, setDialog] = useState<OpenDialog | null>(null);
  const [shown, setShown] = useState<ShownSecret | null>(null);
  const [changes, setChanges] = useState(0);
  const users = value?.people ?? [];
  const list = useLongList(users, "users", ({ name, grants }) => `${name} ${grantsText(grants)}`);
  const finish = (secret: ShownSecret | null) => {
    setDialog(null);
    setShown(secret);
    setChanges(changes + 1);
    void reload();
  };
  return (
    <ContentLayout header={<Header variant="h1">Users and API keys</Header>}>
      <SpaceBetween size="l">
        <Table
          trackBy="id"
          source={{ value, problem }}
          loadingText="Loading"
          columnDefinitions={[...COLUMNS, actionsColumn(setDialog)]}
          wrapLines
          enableKeyboardNavigation
          ariaLabels={{ tableLabel: "Users" }}
          header={
            <Header
              variant="h2"
              counter={`(${users.length})`}
              actions={
                <Button variant="primary" onClick={() => setDialog({ kind: "invite", user: null })}>
                  Add user
                </Button>
              }
            >
              Users
            </Header>
          }
          empty={
            <Box textAlign="center" padding="m" color="text-body-secondary">
              No users.
            </Box>
          }
          {...list}
        />
        {/* The removal of a user deletes keys, so they are loaded again. */}
        <KeysSection key={changes} ownerId={null} />
      </SpaceBetween>
      {dialog !== null && (
        <UserDialog dialog={dialog} onDone={finish} onClose={() => setDialog(null)} />
      )}
      {shown !== null && <SecretDialog shown={shown} onClose={() => setShown(null)} />}
    </ContentLayout>
  );
}

const COLUMNS: readonly TableProps.ColumnDefinition<PersonView>[] = [
  { id: "name", header: "Name", isRowHeader: true, cell: ({ name }) => name },
  { id: "role", header: "Role", cell: ({ grants }) => grantsText(grants) || "none" },
  {
    id: "kind",
    header: "Sign-in method",
    cell: ({ kind, mustChangePassword }) =>
      kind === "provider"
        ? "identity provider"
        : `password${mustChangePassword ? " (temporary)" : ""}`,
  },
  {
    id: "last",
    header: "Last sign-in",
    cell: ({ lastSignInAtMs }) => (lastSignInAtMs === null ? "never" : momentText(lastSignInAtMs)),
  },
];

const actionsColumn = (
  onOpen: (dialog: OpenDialog) => void,
): TableProps.ColumnDefinition<PersonView> => ({
  id: "actions",
  header: "Actions",
  cell: (user) => <UserActions user={user} onOpen={(kind) => onOpen({ kind, user })} />,
});

function UserActions({
  user,
  onOpen,
}: {
  readonly user: PersonView;
  readonly onOpen: (kind: DialogKind) => void;
}) {
  const { me } = useSession();
  const isOwn = me.id === user.id;
  const selfReason = isOwn ? "You cannot do this to your own account. Ask another admin." : null;
  const providerReason = user.kind === "provider" ? "Managed by the identity provider." : null;
  const item = (id: DialogKind, text: string, reason: string | null) => ({
    id,
    text,
    disabled: reason !== null,
    ...(reason === null ? {} : { disabledReason: reason }),
  });
  const items = [
    item("grants", "Change role…", selfReason ?? providerReason),
    item("reset", "Reset password…", providerReason),
    item("remove", "Remove user…", selfReason),
  ];
  return (
    <ButtonDropdown
      variant="inline-icon"
      ariaLabel={`Actions for ${user.name}`}
      items={items}
      expandToViewport
      onItemClick={({ detail }) => {
        const found = (["grants", "reset", "remove"] as const).find(
          (candidate) => candidate === detail.id,
        );
        if (found !== undefined) onOpen(found);
      }}
    />
  );
}

function UserDialog({
  dialog: { kind, user },
  onDone,
  onClose,
}: {
  readonly dialog: OpenDialog;
  readonly onDone: (secret: ShownSecret | null) => void;
  readonly onClose: () => void;
}) {
  if (user === null) return <InviteDialog onDone={onDone} onClose={onClose} />;
  const props = { user, onDone, onClose };
  if (kind === "grants") return <GrantsDialog {...props} />;
  return kind === "reset" ? <ResetDialog {...props} /> : <RemoveDialog {...props} />;
}
