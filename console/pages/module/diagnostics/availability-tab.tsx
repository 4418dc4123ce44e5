import Header from "@cloudscape-design/components/header";
import Pagination from "@cloudscape-design/components/pagination";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { TableProps } from "@cloudscape-design/components/table";
import { useState } from "react";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import type { Availability, Outage } from "#model/contract/status/availability.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { useCluster } from "../../../shell/cluster-context.tsx";
import { Table } from "../../../shell/table.tsx";
import { usePolledRoute } from "../../../shell/use-polled-route.ts";
import { durationText, momentText } from "../../../view/format.ts";
import { Empty, PAGE_LABELS } from "./cells.tsx";

const PAGE = 10;
const POLL_MS = 10_000;

const MONTH_COLUMNS: readonly TableProps.ColumnDefinition<Availability["months"][number]>[] = [
  { id: "month", header: "Month (UTC)", isRowHeader: true, cell: ({ month }) => month },
  { id: "percent", header: "Availability", cell: ({ percent }) => `${percent.toFixed(3)} %` },
  {
    id: "down",
    header: "Downtime",
    cell: ({ downMs }) => (downMs === 0 ? "none" : durationText(downMs)),
  },
  { id: "outages", header: "Outages", cell: ({ outages }) => outages },
  { id: "measured", header: "Measured", cell: ({ upMs, downMs }) => durationText(upMs + downMs) },
];

const OUTAGE_COLUMNS: readonly TableProps.ColumnDefinition<Outage>[] = [
  {
    id: "time",
    header: "Started",
    isRowHeader: true,
    cell: ({ startedAtMs }) => momentText(startedAtMs),
  },
  {
    id: "duration",
    header: "Duration",
    cell: ({ durationMs, isOngoing }) => `${durationText(durationMs)}${isOngoing ? " so far" : ""}`,
  },
  { id: "cause", header: "Cause", cell: ({ cause }) => <span className="any-text">{cause}</span> },
];

export function AvailabilityTab({ module }: { readonly module: ModuleView }) {
  const input = { c: useCluster().clusterId, m: module.id };
  const { value, problem } = usePolledRoute(diagnosticApi.availability, input, POLL_MS);
  const [page, setPage] = useState(1);
  const { months = [], outages = [] } = value ?? {};
  return (
    <SpaceBetween size="l">
      <Table
        items={months}
        trackBy="month"
        columnDefinitions={MONTH_COLUMNS}
        contentDensity="compact"
        source={{ value, problem }}
        loadingText="Loading availability"
        ariaLabels={{ tableLabel: "Availability by month" }}
        header={
          <Header
            variant="h2"
            description="Switchovers and restarts count as downtime. A stopped module is not measured."
          >
            Availability by month
          </Header>
        }
        empty={<Empty>Measuring begins when the service first answers.</Empty>}
      />
      <Table
        items={outages.slice((page - 1) * PAGE, page * PAGE)}
        columnDefinitions={OUTAGE_COLUMNS}
        contentDensity="compact"
        wrapLines
        source={{ value, problem }}
        loadingText="Loading outages"
        ariaLabels={{ tableLabel: "Outages" }}
        header={
          <Header variant="h2" counter={`(${outages.length})`}>
            Outages
          </Header>
        }
        pagination={
          outages.length > PAGE && (
            <Pagination
              currentPageIndex={page}
              pagesCount={Math.ceil(outages.length / PAGE)}
              onChange={({ detail }) => setPage(detail.currentPageIndex)}
              ariaLabels={PAGE_LABELS}
            />
          )
        }
        empty={<Empty>No outage is recorded.</Empty>}
      />
    </SpaceBetween>
  );
}
