import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Header from "@cloudscape-design/components/header";
import Select from "@cloudscape-design/components/select";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { TableProps } from "@cloudscape-design/components/table";
import TextFilter from "@cloudscape-design/components/text-filter";
import { type ReactNode, useState } from "react";
import { JOURNAL_PERMISSION } from "#model/contract/access/permissions.ts";
import type { LogEntry } from "#model/contract/diagnostics/logs.ts";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { GatedButton, useDenial } from "../../../shell/permissions.tsx";
import { ProblemAlert } from "../../../shell/problem-alert.tsx";
import { SeverityText } from "../../../shell/severity-text.tsx";
import { Table } from "../../../shell/table.tsx";
import { listText } from "../../../view/format.ts";
import { filterEntries, LOG_KINDS, type LogFilter } from "../../../view/log-view.ts";
import { isMachine } from "../../../view/machine-facts.ts";
import { Empty, Time } from "./cells.tsx";
import { LogSource } from "./log-source.tsx";
import { MissingNodes } from "./missing-nodes.tsx";
import { ScriptRunView } from "./script-run.tsx";
import { useLogs } from "./use-logs.ts";
import { type SupportArchive, useSupportArchive } from "./use-support-archive.ts";

const NO_FILTER: LogFilter = { text: "", kind: "all", nodeId: "" };
const PAGE = 100;

const columns = (isSearching: boolean): TableProps.ColumnDefinition<LogEntry>[] => [
  { id: "time", header: "Time", width: 120, cell: ({ atMs }) => <Time atMs={atMs} /> },
  { id: "node", header: "Node", width: 110, cell: ({ nodeId }) => nodeId },
  {
    id: "text",
    header: "Message",
    minWidth: 260,
    cell: (entry) => <Message entry={entry} isSearching={isSearching} />,
  },
];

function Message({
  entry,
  isSearching,
}: {
  readonly entry: LogEntry;
  readonly isSearching: boolean;
}): ReactNode {
  if (entry.run !== undefined)
    return <ScriptRunView entry={entry} run={entry.run} isSearching={isSearching} />;
  return (
    <span className="any-text">
      <SeverityText severity={entry.severity}>{entry.text}</SeverityText>
    </span>
  );
}

export function LogsTab({ module }: { readonly module: ModuleView }) {
  const mayReadJournal = useDenial()(JOURNAL_PERMISSION) === null;
  const [unit, setUnit] = useState<string>();
  return (
    <SpaceBetween size="m">
      {isMachine(module) && mayReadJournal && <LogSource unit={unit} onChange={setUnit} />}
      <LogTable key={unit === undefined ? "module" : `unit ${unit}`} module={module} unit={unit} />
    </SpaceBetween>
  );
}

function LogTable({
  module,
  unit,
}: {
  readonly module: ModuleView;
  readonly unit: string | undefined;
}) {
  const [isPaused, setIsPaused] = useState(false);
  const [filter, setFilter] = useState(NO_FILTER);
  const [count, setCount] = useState(PAGE);
  const { entries, missing, problem } = useLogs(module.id, isPaused, unit);
  const archive = useSupportArchive();
  const matching = filterEntries(entries ?? [], filter).reverse();
  return (
    <SpaceBetween size="m">
      {missing.length > 0 && <MissingNodes header="Some logs are missing" missing={missing} />}
      {archive.problem !== null && <ProblemAlert problem={archive.problem} />}
      {archive.missing.length > 0 && (
        <Alert type="warning" header={`The support bundle lacks ${listText(archive.missing)}`}>
          Its README.txt has the reason and the next step.
        </Alert>
      )}
      <Table
        items={matching.slice(0, count)}
        trackBy="id"
        columnDefinitions={columns(filter.text !== "")}
        phoneCell={(entry) => (
          <>
            <Message entry={entry} isSearching={filter.text !== ""} />
            <Box variant="small" display="block">
              <Time atMs={entry.atMs} /> · {entry.nodeId}
            </Box>
          </>
        )}
        cellVerticalAlign="top"
        wrapLines
        contentDensity="compact"
        source={{ value: entries, problem }}
        loadingText="Fetching logs from the nodes"
        ariaLabels={{ tableLabel: "Logs" }}
        header={
          <LogsHeader
            moduleId={module.id}
            archive={archive}
            isPaused={isPaused}
            onPause={setIsPaused}
          />
        }
        filter={
          <Filters module={module} filter={filter} found={matching.length} onChange={setFilter} />
        }
        footer={
          matching.length > count && (
            <Box textAlign="center">
              <Button onClick={() => setCount(count + PAGE)}>Show older entries</Button>
            </Box>
          )
        }
        empty={
          <Empty>
            {entries?.length ? (
              <SpaceBetween size="xs">
                <b>No matching entries</b>
                <Button onClick={() => setFilter(NO_FILTER)}>Clear filter</Button>
              </SpaceBetween>
            ) : (
              "No log entries."
            )}
          </Empty>
        }
      />
    </SpaceBetween>
  );
}

function LogsHeader({
  moduleId,
  archive,
  isPaused,
  onPause,
}: {
  readonly moduleId: string;
  readonly archive: SupportArchive;
  readonly isPaused: boolean;
  readonly onPause: (isPaused: boolean) => void;
}) {
  return (
    <Header
      variant="h2"
      description="Fetched from the nodes, newest first. Secrets are redacted."
      actions={
        <SpaceBetween direction="horizontal" size="xs">
          <Button onClick={() => onPause(!isPaused)} iconName={isPaused ? "play" : "pause"}>
            {isPaused ? "Resume updates" : "Pause updates"}
          </Button>
          <GatedButton
            requires={diagnosticApi.supportArchive}
            iconName="download"
            loading={archive.isLoading}
            loadingText="Collecting from all nodes"
            onClick={() => void archive.download()}
          >
            Download support bundle
          </GatedButton>
        </SpaceBetween>
      }
    >
      Logs of {moduleId}
    </Header>
  );
}

function Filters({
  module,
  filter,
  found,
  onChange,
}: {
  readonly module: ModuleView;
  readonly filter: LogFilter;
  readonly found: number;
  readonly onChange: (filter: LogFilter) => void;
}) {
  const nodes = [
    { value: "", label: "All nodes" },
    ...module.nodes.map(({ nodeId }) => ({ value: nodeId, label: nodeId })),
  ];
  return (
    <SpaceBetween direction="horizontal" size="s">
      <TextFilter
        filteringText={filter.text}
        filteringPlaceholder="Search logs and output"
        filteringAriaLabel="Search logs and output"
        filteringClearAriaLabel="Clear search"
        countText={`${found} found`}
        onChange={({ detail }) => onChange({ ...filter, text: detail.filteringText })}
      />
      <Select
        ariaLabel="Filter by kind"
        options={LOG_KINDS}
        selectedOption={LOG_KINDS.find(({ value }) => value === filter.kind) ?? null}
        onChange={({ detail }) => onChange({ ...filter, kind: detail.selectedOption.value ?? "" })}
      />
      <Select
        ariaLabel="Filter by node"
        options={nodes}
        selectedOption={nodes.find(({ value }) => value === filter.nodeId) ?? null}
        onChange={({ detail }) =>
          onChange({ ...filter, nodeId: detail.selectedOption.value ?? "" })
        }
      />
    </SpaceBetween>
  );
}
