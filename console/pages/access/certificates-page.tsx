import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Container from "@cloudscape-design/components/container";
import ContentLayout from "@cloudscape-design/components/content-layout";
import CopyToClipboard from "@cloudscape-design/components/copy-to-clipboard";
import FormField from "@cloudscape-design/components/form-field";
import Header from "@cloudscape-design/components/header";
import Input from "@cloudscape-design/components/input";
import KeyValuePairs from "@cloudscape-design/components/key-value-pairs";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { TableProps } from "@cloudscape-design/components/table";
import { useState } from "react";
import {
  type CertificateList,
  certificateStatus,
  type NodeCertificate,
} from "#model/contract/access/credentials.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { Dialog } from "../../shell/dialog.tsx";
import { EmptyTable } from "../../shell/empty-table.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { useSession } from "../../shell/session.tsx";
import { Table } from "../../shell/table.tsx";
import { usePage } from "../../shell/use-page.ts";
import { usePolled } from "../../shell/use-polled.ts";
import { useRequest } from "../../shell/use-request.ts";
import { listText, momentText } from "../../view/format.ts";

const INDICATORS = {
  valid: { type: "success", text: "Valid" },
  "renewal overdue": { type: "warning", text: "Renewal overdue" },
  expired: { type: "error", text: "Expired" },
} as const;

const columnsOf = (
  nowMs: number,
  onRevoke: (node: string) => void,
): readonly TableProps.ColumnDefinition<NodeCertificate>[] => [
  { id: "node", header: "Node", isRowHeader: true, cell: ({ node }) => node },
  {
    id: "status",
    header: "Status",
    cell({ expiresAtMs }) {
      const { type, text } = INDICATORS[certificateStatus(expiresAtMs, nowMs)];
      return <StatusIndicator type={type}>{text}</StatusIndicator>;
    },
  },
  { id: "expires", header: "Expires", cell: ({ expiresAtMs }) => momentText(expiresAtMs) },
  { id: "joined", header: "Joined", cell: ({ joinedAtMs }) => momentText(joinedAtMs) },
  {
    id: "key",
    header: "Key SHA-256",
    cell: ({ keySha256 }) => (
      <Box variant="code">
        <span title={keySha256}>{keySha256.slice(0, 16)}…</span>
      </Box>
    ),
  },
  {
    id: "actions",
    header: "Actions",
    cell: ({ node }) => (
      <GatedButton
        requires={nodeApi.revoke}
        variant="inline-link"
        ariaLabel={`Revoke ${node}`}
        onClick={() => onRevoke(node)}
      >
        Revoke
      </GatedButton>
    ),
  },
];

export function CertificatesPage() {
  const { clusterId, nowMs } = useCluster();
  usePage(`Certificates · ${clusterId}`);
  const { value, problem, reload } = usePolled(nodeApi.listCertificates, { c: clusterId });
  const [revoked, setRevoked] = useState<string | null>(null);
  const certificates = value?.certificates ?? [];
  return (
    <ContentLayout header={<Header variant="h1">Certificates</Header>}>
      <SpaceBetween size="l">
        <Table
          items={certificates}
          trackBy="node"
          source={{ value, problem }}
          loadingText="Loading"
          columnDefinitions={columnsOf(nowMs, setRevoked)}
          enableKeyboardNavigation
          ariaLabels={{ tableLabel: "Node certificates" }}
          header={
            <Header
              variant="h2"
              counter={`(${certificates.length})`}
              description="Valid for seven days. Agents renew them automatically."
            >
              Node certificates
            </Header>
          }
          empty={
            <EmptyTable title="No certificates">
              A node gets its certificate when it joins.
            </EmptyTable>
          }
        />
        {value !== null && <Authority {...value.authority} />}
      </SpaceBetween>
      {revoked !== null && (
        <RevokeDialog node={revoked} onClose={() => void reload().then(() => setRevoked(null))} />
      )}
    </ContentLayout>
  );
}

function Authority({ fingerprint, expiresAtMs, certificate }: CertificateList["authority"]) {
  const copy = (
    <CopyToClipboard
      textToCopy={certificate}
      copyButtonText="Copy PEM"
      copySuccessText="Copied"
      copyErrorText="Copy failed"
    />
  );
  return (
    <Container
      header={
        <Header
          variant="h2"
          description="Shared by all clusters of this control plane."
          actions={copy}
        >
          Certificate authority
        </Header>
      }
    >
      <KeyValuePairs
        items={[
          {
            label: "SHA-256 fingerprint",
            value: (
              <Box variant="code">
                <span className="any-text">{fingerprint}</span>
              </Box>
            ),
          },
          { label: "Expires", value: momentText(expiresAtMs) },
        ]}
      />
    </Container>
  );
}

function RevokeDialog({ node, onClose }: { readonly node: string; readonly onClose: () => void }) {
  const { clusterId, state } = useCluster();
  const request = useRequest(useSession().api);
  const [confirm, setConfirm] = useState("");
  const primaryOf = (state?.modules ?? [])
    .filter(({ witness }) => witness?.primary === node)
    .map(({ id }) => id);
  const send = async () => {
    const input = { c: clusterId, n: node, body: { confirm } };
    if ((await request.send(nodeApi.revoke, input)) !== null) onClose();
  };
  return (
    <Dialog
      title={`Revoke ${node}?`}
      button="Revoke"
      request={request}
      isIncomplete={confirm !== node}
      onSend={() => void send()}
      onClose={onClose}
    >
      <SpaceBetween size="m">
        <Alert type="error">
          The control plane and the other nodes reject {node} immediately. Data that exists only
          there is lost to the cluster, and the node needs a new token to join again.
          {primaryOf.length > 0 && <b>{` It is the primary of ${listText(primaryOf)}.`}</b>}
        </Alert>
        <FormField label={`Type ${node} to confirm`}>
          <Input
            value={confirm}
            autoComplete={false}
            onChange={({ detail }) => setConfirm(detail.value)}
          />
        </FormField>
        <Box variant="code">{`mirrorfarm --cluster ${clusterId} node revoke ${node}`}</Box>
      </SpaceBetween>
    </Dialog>
  );
}
