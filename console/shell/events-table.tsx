import Box from "@cloudscape-design/components/box";
import type { TableProps } from "@cloudscape-design/components/table";
import { type ReactNode, useState } from "react";
import type { EventRow } from "../view/event-rows.ts";
import { eventSentence, eventSource } from "../view/event-sentence.ts";
import { eventTimeText, momentText } from "../view/format.ts";
import { useCluster } from "./cluster-context.tsx";
import { SeverityText } from "./severity-text.tsx";
import { Table } from "./table.tsx";

function columnsOf(hasModules: boolean): TableProps.ColumnDefinition<EventRow>[] {
  return [
    { id: "time", header: "Time", width: 150, cell: ({ atMs }) => <EventTime atMs={atMs} /> },
    { id: "text", header: "Event", isRowHeader: true, cell: (row) => <Sentence event={row} /> },
    { id: "source", header: "Source", width: 130, cell: eventSource },
    ...(hasModules ? [MODULE_COLUMN] : []),
  ];
}

const MODULE_COLUMN: TableProps.ColumnDefinition<EventRow> = {
  id: "module",
  header: "Module",
  width: 110,
  cell: ({ moduleId }) => moduleId ?? "–",
};

function Sentence({ event }: { readonly event: EventRow }): ReactNode {
  const sentence = eventSentence(event);
  return (
    <span className="any-text" title={event.text}>
      <SeverityText severity={event.severity}>{sentence}</SeverityText>
    </span>
  );
}

function EventTime({ atMs }: { readonly atMs: number }) {
  const { nowMs } = useCluster();
  return (
    <time
      dateTime={new Date(atMs).toISOString()}
      title={momentText(atMs)}
      className="figures one-line"
    >
      {eventTimeText(atMs, nowMs)}
    </time>
  );
}

/** Events, newest first. */
export function EventsTable({
  rows,
  hasModules = true,
  header,
  filter,
  footer,
  empty = "No events yet.",
}: {
  /** Oldest first. */
  readonly rows: readonly EventRow[];
  /** False in the log of one module. */
  readonly hasModules?: boolean;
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
      columnDefinitions={columnsOf(hasModules)}
      phoneCell={(row) => (
        <>
          <Sentence event={row} />
          <Box variant="small" display="block">
            <EventTime atMs={row.atMs} /> · {eventSource(row)}
            {hasModules && row.moduleId !== undefined && ` · ${row.moduleId}`}
          </Box>
        </>
      )}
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
