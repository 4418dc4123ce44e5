import Notice from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { TableProps } from "@cloudscape-design/components/table";
import { alertApi, type ReceivedAlert } from "#model/contract/routes/alert.ts";
import { Age } from "../../shell/badges.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { EmptyTable } from "../../shell/empty-table.tsx";
import { modulePage } from "../../shell/paths.ts";
import { RouteLink } from "../../shell/route-link.tsx";
import { Table } from "../../shell/table.tsx";
import { usePage } from "../../shell/use-page.ts";
import { usePolled } from "../../shell/use-polled.ts";

const INDICATORS = {
  critical: { type: "error", text: "Critical" },
  warning: { type: "warning", text: "Warning" },
  info: { type: "info", text: "Test" },
  resolved: { type: "success", text: "Resolved" },
} as const;

const columnsOf = (clusterId: string): readonly TableProps.ColumnDefinition<ReceivedAlert>[] => [
  {
    id: "status",
    header: "Status",
    width: 140,
    cell({ status, severity }) {
      const { type, text } = INDICATORS[status === "resolved" ? status : severity];
      return (
        <StatusIndicator type={type} wrapText={false}>
          {text}
        </StatusIndicator>
      );
    },
  },
  {
    id: "alert",
    header: "Alert",
    isRowHeader: true,
    cell: ({ summary, detail }) => (
      <div className="any-text">
        <b>{summary}</b>
        <Box color="text-body-secondary">{detail}</Box>
      </div>
    ),
  },
  {
    id: "module",
    header: "Module",
    width: 160,
    cell: ({ moduleId }) =>
      moduleId !== null && <RouteLink href={modulePage(clusterId, moduleId)}>{moduleId}</RouteLink>,
  },
  {
    id: "time",
    header: "Time",
    width: 140,
    cell: (alert) => <Age atMs={alert.status === "firing" ? alert.startedAtMs : alert.atMs} />,
  },
];

export function AlertsPage() {
  const { clusterId } = useCluster();
  usePage(`Alerts · ${clusterId}`);
  const { value, problem } = usePolled(alertApi.list, { c: clusterId });
  const table = (
    title: string,
    alerts: readonly ReceivedAlert[],
    emptyTitle: string,
    emptyText: string,
  ) => (
    <Table
      items={alerts}
      trackBy={({ id, status }) => `${id}/${status}`}
      source={{ value, problem }}
      loadingText="Loading"
      columnDefinitions={columnsOf(clusterId)}
      wrapLines
      enableKeyboardNavigation
      ariaLabels={{ tableLabel: title }}
      header={
        <Header variant="h2" counter={`(${alerts.length})`}>
          {title}
        </Header>
      }
      empty={<EmptyTable title={emptyTitle}>{emptyText}</EmptyTable>}
    />
  );
  return (
    <ContentLayout header={<Header variant="h1">Alerts</Header>}>
      <SpaceBetween size="l">
        {value?.isEnabled === false ? (
          <Notice type="warning" header="Alerts are off">
            This cluster has no channel, so a failover or an outage notifies no one.{" "}
            <RouteLink href={`/c/${clusterId}/notifications`}>Add a channel</RouteLink>
          </Notice>
        ) : (
          table(
            "Open alerts",
            value?.open ?? [],
            "No open alerts",
            "Modules in maintenance raise no alerts.",
          )
        )}
        {table(
          "History",
          value?.history ?? [],
          "No alerts yet",
          "The latest 100 alerts and recoveries appear here.",
        )}
      </SpaceBetween>
    </ContentLayout>
  );
}
