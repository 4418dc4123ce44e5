import Box from "@cloudscape-design/components/box";
import Header from "@cloudscape-design/components/header";
import Pagination from "@cloudscape-design/components/pagination";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { TableProps } from "@cloudscape-design/components/table";
import { useState } from "react";
import { useSearchParams } from "react-router";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import type { FailoverSummary } from "#model/contract/status/failover.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { useCluster } from "../../../shell/cluster-context.tsx";
import { Table } from "../../../shell/table.tsx";
import { downText, failoverName } from "../../../view/failover-drawing.ts";
import { durationText, momentText } from "../../../view/format.ts";
import { DrillSection } from "../../jobs/drill-section.tsx";
import { FailoverSection } from "../failover-section.tsx";
import { PreflightSection } from "../preflight-section.tsx";
import { Empty, PAGE_LABELS } from "./cells.tsx";
import { useVersioned } from "./use-versioned.ts";

const PAGE = 8;

const COLUMNS: readonly TableProps.ColumnDefinition<FailoverSummary>[] = [
  { id: "time", header: "Time", cell: ({ startedAtMs }) => momentText(startedAtMs) },
  { id: "kind", header: "Change", isRowHeader: true, cell: failoverName },
  {
    id: "down",
    header: "Service down",
    cell: ({ serviceDownMs }) =>
      serviceDownMs === null ? "Not restored" : durationText(serviceDownMs),
  },
  { id: "id", header: "ID", cell: ({ id }) => id },
];

/** The selected failover is in the URL, so that a post-mortem can link to it. */
export function FailoversTab({ module }: { readonly module: ModuleView }) {
  const { clusterId } = useCluster();
  const [search, setSearch] = useSearchParams();
  const [chosenPage, setPage] = useState<number | null>(null);
  const input = { c: clusterId, m: module.id, query: { limit: 1000 } };
  const { value, problem } = useVersioned(
    diagnosticApi.listFailovers,
    input,
    JSON.stringify(module.lastFailover),
  );
  const failovers = value?.failovers ?? [];
  const urlId = search.get("failover");
  const [isLinked] = useState(urlId !== null);
  const index = urlId === null ? 0 : failovers.findIndex(({ id }) => id === urlId);
  const selected = failovers[index];
  const page = chosenPage ?? Math.floor(Math.max(0, index) / PAGE) + 1;
  const select = ({ id }: FailoverSummary) =>
    setSearch({ tab: "failovers", failover: id }, { replace: true });
  const outlook = (
    <SpaceBetween size="l">
      <PreflightSection module={module} />
      <DrillSection moduleId={module.id} />
    </SpaceBetween>
  );
  return (
    <SpaceBetween size="l">
      {/* A link to one failover opens with that failover in view. */}
      {!isLinked && outlook}
      <Table
        items={failovers.slice((page - 1) * PAGE, page * PAGE)}
        trackBy="id"
        columnDefinitions={COLUMNS}
        phoneCell={(failover) => (
          <>
            {failoverName(failover)}
            <Box variant="small" display="block">
              {momentText(failover.startedAtMs)} · {downText(failover.serviceDownMs)}
            </Box>
          </>
        )}
        contentDensity="compact"
        selectionType="single"
        selectedItems={selected === undefined ? [] : [selected]}
        onSelectionChange={({ detail }) => detail.selectedItems.forEach(select)}
        onRowClick={({ detail }) => select(detail.item)}
        source={{ value, problem }}
        loadingText="Loading failovers"
        ariaLabels={{
          tableLabel: "Failovers",
          selectionGroupLabel: "Timeline to show",
          itemSelectionLabel: (_, { id }) => `Show the timeline of ${id}`,
        }}
        header={
          <Header
            variant="h2"
            counter={`(${failovers.length})`}
            description="Select one to see its timeline."
          >
            Failovers and switchovers
          </Header>
        }
        pagination={
          failovers.length > PAGE && (
            <Pagination
              currentPageIndex={page}
              pagesCount={Math.ceil(failovers.length / PAGE)}
              onChange={({ detail }) => setPage(detail.currentPageIndex)}
              ariaLabels={PAGE_LABELS}
            />
          )
        }
        empty={<Empty>The primary has not changed yet.</Empty>}
      />
      {selected !== undefined && (
        <FailoverSection key={selected.id} module={module} summary={selected} />
      )}
      {value !== null && index < 0 && <Empty>Failover {urlId} is not in the event log.</Empty>}
      {isLinked && outlook}
    </SpaceBetween>
  );
}
