/** A live event log that the user can pause. */
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Header from "@cloudscape-design/components/header";
import Select from "@cloudscape-design/components/select";
import SpaceBetween from "@cloudscape-design/components/space-between";
import TextFilter from "@cloudscape-design/components/text-filter";
import { useState } from "react";
import { EVENT_FILTERS, type EventFilterId, filterEvents } from "../view/event-filter.ts";
import { eventRows } from "../view/event-rows.ts";
import { eventSentence } from "../view/event-sentence.ts";
import { useCluster } from "./cluster-context.tsx";
import { EventsTable } from "./events-table.tsx";
import { ProblemAlert } from "./problem-alert.tsx";
import { useOlderEvents } from "./use-older-events.ts";

export function EventLog({
  moduleId,
  title,
}: {
  readonly moduleId: string | null;
  readonly title: string;
}) {
  const { state } = useCluster();
  const [text, setText] = useState("");
  const [kind, setKind] = useState<EventFilterId>("all");
  /** The last event shown while paused; null if not paused. */
  const [pausedAtSeq, setPausedAtSeq] = useState<number | null>(null);
  const older = useOlderEvents();
  const known = [...older.events, ...(state?.events ?? [])];
  const matching = filterEvents(known, { moduleId, text, kind }, eventSentence);
  const shown = pausedAtSeq === null ? matching : matching.filter(({ seq }) => seq <= pausedAtSeq);
  const rows = eventRows(shown);
  const waiting = matching.length - shown.length;
  const clear = () => {
    setText("");
    setKind("all");
  };
  const selected = EVENT_FILTERS.find(({ value }) => value === kind) ?? EVENT_FILTERS[0];
  return (
    <EventsTable
      rows={rows}
      hasModules={moduleId === null}
      header={
        <Header
          variant="h2"
          counter={`(${rows.length})`}
          actions={
            <Button
              onClick={() => setPausedAtSeq(pausedAtSeq === null ? (state?.seq ?? 0) : null)}
              iconName={pausedAtSeq === null ? "pause" : "play"}
            >
              {pausedAtSeq === null ? "Pause updates" : `Resume updates (${waiting} new)`}
            </Button>
          }
        >
          {title}
        </Header>
      }
      filter={
        <SpaceBetween direction="horizontal" size="s">
          <TextFilter
            filteringText={text}
            filteringPlaceholder="Find events"
            filteringAriaLabel="Find events"
            countText={text === "" ? "" : `${rows.length} found`}
            onChange={({ detail }) => setText(detail.filteringText)}
          />
          <Select
            ariaLabel="Filter by severity"
            options={EVENT_FILTERS}
            selectedOption={selected}
            onChange={({ detail }) => {
              const chosen = EVENT_FILTERS.find(
                ({ value }) => value === detail.selectedOption.value,
              );
              setKind(chosen?.value ?? "all");
            }}
          />
        </SpaceBetween>
      }
      footer={
        <Box textAlign="center">
          <ProblemAlert problem={older.problem} />
          {older.isComplete ? (
            "No older events."
          ) : (
            <Button onClick={older.load} loading={older.isLoading}>
              Load older events
            </Button>
          )}
        </Box>
      }
      empty={
        known.length === 0 ? (
          "No events yet."
        ) : (
          <SpaceBetween size="xs">
            <b>No matching events</b>
            <Button onClick={clear}>Clear filter</Button>
          </SpaceBetween>
        )
      }
    />
  );
}
