import Box from "@cloudscape-design/components/box";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { TableProps } from "@cloudscape-design/components/table";
import { type ReactNode, useState } from "react";
import { type ChannelView, channelKindOf } from "#model/contract/status/alerts.ts";
import { Dialog } from "../../shell/dialog.tsx";
import { EmptyTable } from "../../shell/empty-table.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { SecretDialog, type ShownSecret } from "../../shell/secret-dialog.tsx";
import { useSession } from "../../shell/session.tsx";
import { Table } from "../../shell/table.tsx";
import type { Loaded } from "../../shell/use-loaded.ts";
import { useNow } from "../../shell/use-now.ts";
import { useRequest } from "../../shell/use-request.ts";
import { ageText } from "../../view/format.ts";
import { ChannelDialog, channelApiOf, KIND_LABELS } from "./channel-dialog.tsx";

const COLUMNS: readonly TableProps.ColumnDefinition<ChannelView>[] = [
  { id: "name", header: "Name", isRowHeader: true, cell: ({ id }) => id },
  { id: "kind", header: "Type", cell: (channel) => KIND_LABELS[channelKindOf(channel)] },
  {
    id: "destination",
    header: "Destination",
    minWidth: 200,
    cell: ({ destination }) => <span className="any-text">{destination}</span>,
  },
  {
    id: "delivery",
    header: "Last delivery",
    minWidth: 200,
    cell: (channel) => <LastDelivery channel={channel} />,
  },
];

function LastDelivery({ channel: { lastAttempt, pending } }: { readonly channel: ChannelView }) {
  const nowMs = useNow();
  if (lastAttempt === null) return <StatusIndicator type="pending">Not tested</StatusIndicator>;
  const { atMs, error } = lastAttempt;
  return (
    <div className="any-text">
      <StatusIndicator type={error === null ? "success" : "error"}>
        {error === null ? "Delivered" : "Failed"} {ageText(atMs, nowMs)}
        {pending > 0 && `, ${pending} pending`}
      </StatusIndicator>
      {error !== null && <Box color="text-body-secondary">{error}</Box>}
    </div>
  );
}

interface ChannelsContentProps {
  /** Null for the channels of all clusters. */
  readonly clusterId: string | null;
  readonly list: Loaded<{ readonly channels: readonly ChannelView[] }>;
  readonly description: string;
  readonly emptyText: string;
  readonly children?: ReactNode;
}

export function ChannelsContent({
  clusterId,
  list,
  description,
  emptyText,
  children,
}: ChannelsContentProps) {
  const { value, problem, reload } = list;
  const test = useRequest(useSession().api);
  const [tested, setTested] = useState("");
  const [announcement, setAnnouncement] = useState("");
  const [isAdding, setIsAdding] = useState(false);
  const [removed, setRemoved] = useState<string | null>(null);
  const [shown, setShown] = useState<ShownSecret | null>(null);
  const channels = value?.channels ?? [];
  const sendTest = async (id: string) => {
    setTested(id);
    const attempt = await test.send(channelApiOf(clusterId).testChannel, {
      c: clusterId ?? "",
      id,
    });
    setAnnouncement(attempt === null ? "" : (attempt.error ?? `Test alert delivered to ${id}`));
    await reload();
  };
  const actions: TableProps.ColumnDefinition<ChannelView> = {
    id: "actions",
    header: "Actions",
    minWidth: 190,
    cell: ({ id }) => (
      <SpaceBetween direction="horizontal" size="s">
        <GatedButton
          requires={channelApiOf(clusterId).testChannel}
          variant="inline-link"
          ariaLabel={`Send test to ${id}`}
          loading={test.isSending && tested === id}
          onClick={() => void sendTest(id)}
        >
          Send test
        </GatedButton>
        <GatedButton
          requires={channelApiOf(clusterId).removeChannel}
          variant="inline-link"
          ariaLabel={`Remove ${id}`}
          onClick={() => setRemoved(id)}
        >
          Remove
        </GatedButton>
      </SpaceBetween>
    ),
  };
  return (
    <ContentLayout header={<Header variant="h1">Notifications</Header>}>
      <SpaceBetween size="l">
        {test.problem !== null && <ProblemAlert problem={test.problem} />}
        <Table
          items={channels}
          trackBy="id"
          source={{ value, problem }}
          loadingText="Loading"
          columnDefinitions={[...COLUMNS, actions]}
          wrapLines
          enableKeyboardNavigation
          ariaLabels={{ tableLabel: "Channels" }}
          header={
            <Header
              variant="h2"
              counter={`(${channels.length})`}
              description={description}
              actions={
                <GatedButton
                  requires={channelApiOf(clusterId).saveChannel}
                  variant="primary"
                  onClick={() => setIsAdding(true)}
                >
                  Add channel
                </GatedButton>
              }
            >
              Channels
            </Header>
          }
          empty={<EmptyTable title="No channels">{emptyText}</EmptyTable>}
        />
        {children}
      </SpaceBetween>
      <div className="announcer" role="status">
        {announcement}
      </div>
      {isAdding && (
        <ChannelDialog
          clusterId={clusterId}
          existing={channels.map(({ id }) => id)}
          onClose={() => setIsAdding(false)}
          onSaved={(secret) => {
            setIsAdding(false);
            setShown(secret);
            void reload();
          }}
        />
      )}
      {shown !== null && <SecretDialog shown={shown} onClose={() => setShown(null)} />}
      {removed !== null && (
        <RemoveDialog
          clusterId={clusterId}
          id={removed}
          onClose={() => void reload().then(() => setRemoved(null))}
        />
      )}
    </ContentLayout>
  );
}

function RemoveDialog({
  clusterId,
  id,
  onClose,
}: {
  readonly clusterId: string | null;
  readonly id: string;
  readonly onClose: () => void;
}) {
  const command =
    clusterId === null
      ? `channel remove ${id} --all`
      : `--cluster ${clusterId} channel remove ${id}`;
  const request = useRequest(useSession().api);
  const send = async () => {
    if (
      (await request.send(channelApiOf(clusterId).removeChannel, { c: clusterId ?? "", id })) !==
      null
    )
      onClose();
  };
  return (
    <Dialog
      title={`Remove ${id}?`}
      button="Remove"
      request={request}
      onSend={() => void send()}
      onClose={onClose}
    >
      <SpaceBetween size="s">
        <Box>The channel receives no further alerts, including pending ones.</Box>
        <Box variant="code">{`mirrorfarm ${command}`}</Box>
      </SpaceBetween>
    </Dialog>
  );
}
