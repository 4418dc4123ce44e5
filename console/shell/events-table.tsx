import Box from "@cloudscape-design/components/box";
import Table, { type TableProps } from "@cloudscape-design/components/table";
import { type ReactNode, useState } from "react";
import type { EventRecord } from "#model/contract/status/events.ts";
import type { EventRow } from "../view/event-rows.ts";
import { eventTimeText, momentText } from "../view/format.ts";
import { useCluster } from "./cluster-context.tsx";

/** The severity letters are those of the logs and the CLI. */
export const SEVERITY_LABELS: Readonly<Record<EventRecord["severity"], string>> = {
  C: "Critical",
  E: "Error",
  U: "User",
  S: "State",
  I: "Information",
  D: "Debug",
};
const SEVERITY_COLOR = {
  C: "text-status-error",
  E: "text-status-error",
  U: "text-status-info",
  S: "inherit",
  I: "inherit",
  D: "text-status-inactive",
} as const;

const COLUMNS: readonly TableProps.ColumnDefinition<EventRow>[] = [
  {
    id: "time",
    header: "Time",
    width: 160,
    cell: ({ atMs }) => <EventTime atMs={atMs} />,
  },
  {
    id: "severity",
    header: "Severity",
    width: 130,
    cell: ({ severity }) => (
      <Box variant="span" color={SEVERITY_COLOR[severity]}>
        <span className="one-line">
          <b>{severity}</b> {SEVERITY_LABELS[severity]}
        </span>
      </Box>
    ),
  },
  {
    id: "text",
    header: "Message",
    isRowHeader: true,
    minWidth: 220,
    cell: ({ text }) => <span className="any-text">{text}</span>,
  },
  { id: "node", header: "Node", width: 110, cell: ({ nodeId }) => nodeId ?? "–" },
  { id: "module", header: "Module", width: 110, cell: ({ moduleId }) => moduleId ?? "–" },
];

function EventTime({ atMs }: { readonly atMs: number }) {
  const { nowMs } = useCluster();
  return (
    <time dateTime={new Date(atMs).toISOString()} title={momentText(atMs)} className="figures">
      {eventTimeText(atMs, nowMs)}
    </time>
  );
}

/** Events, newest first. */
export function EventsTable({
  rows,
  header,
  filter,
  footer,
  empty = "No events yet.",
}: {
  /** Oldest first. */
  readonly rows: readonly EventRow[];
  readonly header: ReactNode;
  readonly filter?: ReactNode;
  readonly footer?: ReactNode;
  readonly empty?: ReactNode;
}) {
  const [expanded, setExpanded] = useState<readonly EventRow[]>([]);
  return (
    <Table
      items={rows.toReversed()}
      trackBy="key"
      expandableRows={{
        getItemChildren: ({ steps = [] }) => steps.toReversed(),
        isItemExpandable: ({ steps }) => steps !== undefined,
        expandedItems: expanded,
        onExpandableItemToggle: ({ detail: { item, expanded: isExpanded } }) =>
          setExpanded([
            ...expanded.filter(({ key }) => key !== item.key),
            ...(isExpanded ? [item] : []),
          ]),
      }}
      columnDefinitions={COLUMNS}
      wrapLines
      contentDensity="compact"
      enableKeyboardNavigation
      ariaLabels={{
        tableLabel: "Events",
        expandButtonLabel: () => "Show the steps",
        collapseButtonLabel: () => "Hide the steps",
      }}
      header={header}
      filter={filter}
      footer={footer}
      empty={
        <Box textAlign="center" padding="m" color="text-body-secondary">
          {empty}
        </Box>
      }
    />
  );
}
