import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Checkbox from "@cloudscape-design/components/checkbox";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { TableProps } from "@cloudscape-design/components/table";
import { useState } from "react";
import { grantsText } from "#model/contract/access/grants.ts";
import type { KeyView } from "#model/contract/access/users.ts";
import { accessApi } from "#model/contract/routes/access.ts";
import { Dialog } from "../../shell/dialog.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { SecretDialog, type ShownSecret } from "../../shell/secret-dialog.tsx";
import { useSession } from "../../shell/session.tsx";
import { Table } from "../../shell/table.tsx";
import { useLoaded } from "../../shell/use-loaded.ts";
import { useLongList } from "../../shell/use-long-list.tsx";
import { useRequest } from "../../shell/use-request.ts";
import { momentText } from "../../view/format.ts";
import { DescendantLists } from "./descendant-lists.tsx";
import { NewKeyDialog } from "./new-key-dialog.tsx";

const COLUMNS: readonly TableProps.ColumnDefinition<KeyView>[] = [
  { id: "name", header: "Key", isRowHeader: true, cell: ({ name }) => name },
  { id: "role", header: "Role", cell: ({ grants }) => grantsText(grants) },
  { id: "madeBy", header: "Created by", cell: ({ madeBy }) => madeBy },
  {
    id: "used",
    header: "Last used",
    cell: ({ lastUsedAtMs }) => (lastUsedAtMs === null ? "never" : momentText(lastUsedAtMs)),
  },
  {
    id: "ends",
    header: "Expires",
    cell: ({ expiresAtMs }) =>
      expiresAtMs > Date.now() ? (
        momentText(expiresAtMs)
      ) : (
        <StatusIndicator type="stopped">Expired {momentText(expiresAtMs)}</StatusIndicator>
      ),
  },
];

/** Shows one user's keys, or if null all keys that the user may see. */
export function KeysSection({ ownerId }: { readonly ownerId: string | null }) {
  const { value, problem, reload } = useLoaded(accessApi.listKeys);
  const [isCreating, setIsCreating] = useState(false);
  const [revoked, setRevoked] = useState<KeyView | null>(null);
  const [shown, setShown] = useState<ShownSecret | null>(null);
  const keys = (value?.keys ?? []).filter((key) => ownerId === null || key.ownerId === ownerId);
  const list = useLongList(
    keys,
    "API keys",
    ({ name, madeBy, grants }) => `${name} ${madeBy} ${grantsText(grants)}`,
  );
  return (
    <>
      <Table
        trackBy="id"
        source={{ value, problem }}
        loadingText="Loading"
        columnDefinitions={[...COLUMNS, revokeColumn(setRevoked)]}
        wrapLines
        enableKeyboardNavigation
        ariaLabels={{ tableLabel: "API keys" }}
        header={
          <Header
            variant="h2"
            counter={`(${keys.length})`}
            description="For the CLI and automation. A key never exceeds its owner's current permissions."
            actions={
              <GatedButton requires={accessApi.createKey} onClick={() => setIsCreating(true)}>
                Create API key
              </GatedButton>
            }
          >
            API keys
          </Header>
        }
        empty={
          <Box textAlign="center" padding="m" color="text-body-secondary">
            No API keys. Create one to use the CLI.
          </Box>
        }
        {...list}
      />
      {isCreating && (
        <NewKeyDialog
          onClose={() => setIsCreating(false)}
          onCreated={(created) => {
            setIsCreating(false);
            setShown(created);
            void reload();
          }}
        />
      )}
      {shown !== null && <SecretDialog shown={shown} onClose={() => setShown(null)} />}
      {revoked !== null && (
        <RevokeDialog
          revoked={revoked}
          onClose={() => {
            setRevoked(null);
            void reload();
          }}
        />
      )}
    </>
  );
}

const revokeColumn = (onRevoke: (key: KeyView) => void): TableProps.ColumnDefinition<KeyView> => ({
  id: "revoke",
  header: "Actions",
  cell: (key) => (
    <Button variant="inline-link" ariaLabel={`Revoke ${key.name}`} onClick={() => onRevoke(key)}>
      Revoke
    </Button>
  ),
});

function RevokeDialog({
  revoked,
  onClose,
}: {
  readonly revoked: KeyView;
  readonly onClose: () => void;
}) {
  const { api } = useSession();
  const request = useRequest(api);
  const descendants = useLoaded(accessApi.keyDescendants, { id: revoked.id });
  const [isCascade, setIsCascade] = useState(false);
  const send = async () => {
    const query = { cascade: isCascade ? "true" : undefined } as const;
    if ((await request.send(accessApi.revokeKey, { id: revoked.id, query })) !== null) {
      onClose();
    }
  };
  return (
    <Dialog
      title={`Revoke ${revoked.name}?`}
      button="Revoke"
      request={request}
      onSend={() => void send()}
      onClose={onClose}
    >
      <SpaceBetween size="s">
        <Box>Clients that use this key lose access immediately.</Box>
        <DescendantLists origin={revoked.name} loaded={descendants} />
        {(descendants.value?.keys.length ?? 0) > 0 && (
          <Checkbox checked={isCascade} onChange={({ detail }) => setIsCascade(detail.checked)}>
            Also revoke the keys that it created
          </Checkbox>
        )}
        <Box variant="code">{`mirrorfarm key revoke ${revoked.id}${isCascade ? " --cascade" : ""}`}</Box>
      </SpaceBetween>
    </Dialog>
  );
}
