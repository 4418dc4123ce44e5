import Header from "@cloudscape-design/components/header";
import Pagination from "@cloudscape-design/components/pagination";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { TableProps } from "@cloudscape-design/components/table";
import { type ReactNode, useState } from "react";
import type { CheckerChange, RuleView } from "#model/contract/diagnostics/checker-history.ts";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { useCluster } from "../../../shell/cluster-context.tsx";
import { Table } from "../../../shell/table.tsx";
import { type CheckerRow, checkerRows } from "../../../view/checker-view.ts";
import { durationText } from "../../../view/format.ts";
import { probeFact } from "../../../view/key-facts.ts";
import { INDICATOR_OF_TONE } from "../../../view/node-appearance.ts";
import { Empty, PAGE_LABELS, Time } from "./cells.tsx";
import { useVersioned } from "./use-versioned.ts";

const PAGE = 15;
const HISTORY_KINDS = new Set(["resourceChanged", "actionTaken", "actionHeldBack"]);

const text = (content: string) => <span className="any-text">{content}</span>;

function Result({ value }: { readonly value: string }) {
  const type = value === "up" ? "success" : value === "down" ? "error" : "pending";
  return <StatusIndicator type={type}>{value}</StatusIndicator>;
}

function CurrentResult({ row }: { readonly row: CheckerRow }) {
  const { isStale } = useCluster();
  if (isStale || !row.isCurrent)
    return <Result value={`unknown (was ${row.result?.value ?? "not running"})`} />;
  if (row.result === null) return <StatusIndicator type="stopped">not running</StatusIndicator>;
  return <Result value={row.result.value} />;
}

const CHECKER_COLUMNS: readonly TableProps.ColumnDefinition<CheckerRow>[] = [
  {
    id: "name",
    header: "Checker",
    isRowHeader: true,
    minWidth: 140,
    cell: ({ name }) => text(name),
  },
  { id: "node", header: "Node", cell: ({ nodeId }) => nodeId },
  { id: "result", header: "Result", minWidth: 130, cell: (row) => <CurrentResult row={row} /> },
  {
    id: "since",
    header: "Since",
    cell: ({ result }) => (result ? <Time atMs={result.sinceMs} /> : "–"),
  },
  { id: "failures", header: "Recent failures", cell: ({ failures }) => failures },
  {
    id: "rules",
    header: "Rules",
    minWidth: 140,
    cell: ({ rules, isEnabled }) =>
      isEnabled ? (
        text(rules.map(({ name, action }) => `${name}: ${action}`).join(", ") || "–")
      ) : (
        <StatusIndicator type="warning">disabled</StatusIndicator>
      ),
  },
  {
    id: "detail",
    header: "Detail",
    minWidth: 160,
    cell: ({ result }) => text(result?.text || "–"),
  },
];

const RULE_COLUMNS: readonly TableProps.ColumnDefinition<RuleView>[] = [
  { id: "name", header: "Rule", isRowHeader: true, minWidth: 140, cell: ({ name }) => text(name) },
  {
    id: "if",
    header: "If",
    minWidth: 180,
    cell: ({ condition, delayMs }) =>
      text(delayMs === 0 ? condition : `${condition} for ${durationText(delayMs)}`),
  },
  { id: "action", header: "Action", cell: ({ action }) => action },
  { id: "effect", header: "Effect", minWidth: 220, cell: ({ effect }) => text(effect) },
];

const CHANGE_COLUMNS: readonly TableProps.ColumnDefinition<CheckerChange>[] = [
  { id: "time", header: "Time", width: 120, cell: ({ atMs }) => <Time atMs={atMs} /> },
  { id: "node", header: "Node", width: 110, cell: ({ nodeId }) => nodeId ?? "–" },
  {
    id: "checker",
    header: "Checker",
    minWidth: 140,
    cell: ({ resource }) => text(resource ?? "–"),
  },
  {
    id: "value",
    header: "Result or action",
    minWidth: 150,
    cell: ({ kind, value }) =>
      kind === "result" ? (
        <Result value={value} />
      ) : (
        <StatusIndicator type="warning">
          {kind === "action" ? value : `${value} (skipped in maintenance)`}
        </StatusIndicator>
      ),
  },
  { id: "detail", header: "Detail", minWidth: 220, cell: (change) => text(change.text || "–") },
];

export function CheckersTab({ module }: { readonly module: ModuleView }) {
  const { clusterId, state } = useCluster();
  const latest = state?.events.findLast(
    ({ moduleId, kind }) => moduleId === module.id && HISTORY_KINDS.has(kind),
  );
  const input = { c: clusterId, m: module.id };
  const version = `${latest?.seq} ${module.versions?.active}`;
  const { value, problem } = useVersioned(diagnosticApi.checkerHistory, input, version);
  const { rules = [], changes = [] } = value ?? {};
  return (
    <SpaceBetween size="l">
      <Table
        items={checkerRows(module, rules, changes)}
        trackBy="id"
        columnDefinitions={CHECKER_COLUMNS}
        contentDensity="compact"
        wrapLines
        source={{ value, problem }}
        loadingText="Loading checkers"
        ariaLabels={{ tableLabel: "Checkers" }}
        header={
          <Header variant="h2" description={<Probe module={module} />}>
            Checkers
          </Header>
        }
        empty={<Empty>No checkers. Add one so that an application failure is detected.</Empty>}
      />
      {value !== null && (
        <Table
          items={rules}
          columnDefinitions={RULE_COLUMNS}
          contentDensity="compact"
          wrapLines
          ariaLabels={{ tableLabel: "Rules" }}
          header={<Header variant="h2">Rules</Header>}
          empty={<Empty>No rules.</Empty>}
        />
      )}
      {value !== null && <History changes={changes} />}
    </SpaceBetween>
  );
}

function Probe({ module }: { readonly module: ModuleView }): ReactNode {
  const { isStale } = useCluster();
  const probe = probeFact(module);
  if (probe === null) return null;
  return (
    <StatusIndicator type={INDICATOR_OF_TONE[isStale ? "pending" : probe.tone]} wrapText>
      <span className="any-text">Service probe: {probe.text}</span>
    </StatusIndicator>
  );
}

function History({ changes }: { readonly changes: readonly CheckerChange[] }) {
  const [page, setPage] = useState(1);
  return (
    <Table
      items={changes.slice((page - 1) * PAGE, page * PAGE)}
      trackBy={({ seq }) => `${seq}`}
      columnDefinitions={CHANGE_COLUMNS}
      contentDensity="compact"
      wrapLines
      ariaLabels={{ tableLabel: "Checker history" }}
      header={
        <Header variant="h2" counter={`(${changes.length})`}>
          History
        </Header>
      }
      pagination={
        changes.length > PAGE && (
          <Pagination
            currentPageIndex={page}
            pagesCount={Math.ceil(changes.length / PAGE)}
            onChange={({ detail }) => setPage(detail.currentPageIndex)}
            ariaLabels={PAGE_LABELS}
          />
        )
      }
      empty={<Empty>No result has changed recently.</Empty>}
    />
  );
}
