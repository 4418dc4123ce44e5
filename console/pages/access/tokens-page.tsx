import Box from "@cloudscape-design/components/box";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { TableProps } from "@cloudscape-design/components/table";
import { useState } from "react";
import type { JoinTokenView } from "#model/contract/access/credentials.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { Dialog } from "../../shell/dialog.tsx";
import { EmptyTable } from "../../shell/empty-table.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { SecretDialog, type ShownSecret } from "../../shell/secret-dialog.tsx";
import { useSession } from "../../shell/session.tsx";
import { Table } from "../../shell/table.tsx";
import { usePage } from "../../shell/use-page.ts";
import { usePolled } from "../../shell/use-polled.ts";
import { useRequest } from "../../shell/use-request.ts";
import { momentText } from "../../view/format.ts";
import { userText } from "../../view/user-text.ts";
import { NewTokenDialog } from "./new-token-dialog.tsx";

const columnsOf = (
  onRevoke: (token: JoinTokenView) => void,
): readonly TableProps.ColumnDefinition<JoinTokenView>[] => [
  { id: "node", header: "Node", isRowHeader: true, cell: ({ node }) => node },
  { id: "id", header: "ID", cell: ({ id }) => <Box variant="code">{id}</Box> },
  {
    id: "createdBy",
    header: "Created by",
    cell: ({ createdBy, isActorRemoved }) => userText(createdBy, isActorRemoved),
  },
  { id: "expires", header: "Expires", cell: ({ expiresAtMs }) => momentText(expiresAtMs) },
  {
    id: "actions",
    header: "Actions",
    cell: (token) => (
      <GatedButton
        requires={nodeApi.revokeToken}
        variant="inline-link"
        ariaLabel={`Revoke the token for ${token.node}`}
        onClick={() => onRevoke(token)}
      >
        Revoke
      </GatedButton>
    ),
  },
];

export function TokensPage() {
  const { clusterId } = useCluster();
  usePage(`Join tokens · ${clusterId}`);
  const { value, problem, reload } = usePolled(nodeApi.listTokens, { c: clusterId });
  const [isCreating, setIsCreating] = useState(false);
  const [revoked, setRevoked] = useState<JoinTokenView | null>(null);
  const [shown, setShown] = useState<ShownSecret | null>(null);
  const tokens = value?.tokens ?? [];
  return (
    <ContentLayout header={<Header variant="h1">Join tokens</Header>}>
      <Table
        items={tokens}
        trackBy="id"
        source={{ value, problem }}
        loadingText="Loading"
        columnDefinitions={columnsOf(setRevoked)}
        enableKeyboardNavigation
        ariaLabels={{ tableLabel: "Unused tokens" }}
        header={
          <Header
            variant="h2"
            counter={`(${tokens.length})`}
            description="A token lets one machine join, once, as the named node."
            actions={
              <GatedButton
                requires={nodeApi.createToken}
                variant="primary"
                onClick={() => setIsCreating(true)}
              >
                Create token
              </GatedButton>
            }
          >
            Unused tokens
          </Header>
        }
        empty={
          <EmptyTable title="No unused tokens">Create one to join or rejoin a node.</EmptyTable>
        }
      />
      {isCreating && (
        <NewTokenDialog
          onClose={() => setIsCreating(false)}
          onCreated={(secret) => {
            setIsCreating(false);
            setShown(secret);
            void reload();
          }}
        />
      )}
      {shown !== null && <SecretDialog shown={shown} onClose={() => setShown(null)} />}
      {revoked !== null && (
        <RevokeDialog token={revoked} onClose={() => void reload().then(() => setRevoked(null))} />
      )}
    </ContentLayout>
  );
}

function RevokeDialog({
  token,
  onClose,
}: {
  readonly token: JoinTokenView;
  readonly onClose: () => void;
}) {
  const { clusterId } = useCluster();
  const request = useRequest(useSession().api);
  const send = async () => {
    const input = { c: clusterId, id: token.id };
    if ((await request.send(nodeApi.revokeToken, input)) !== null) onClose();
  };
  return (
    <Dialog
      title={`Revoke the token for ${token.node}?`}
      button="Revoke"
      request={request}
      onSend={() => void send()}
      onClose={onClose}
    >
      <SpaceBetween size="s">
        <Box>No machine can join with this token afterwards.</Box>
        <Box variant="code">{`mirrorfarm --cluster ${clusterId} token revoke ${token.id}`}</Box>
      </SpaceBetween>
    </Dialog>
  );
}
