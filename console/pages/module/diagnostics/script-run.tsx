import Box from "@cloudscape-design/components/box";
import ExpandableSection from "@cloudscape-design/components/expandable-section";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { useState } from "react";
import type { LogEntry, ScriptRun } from "#model/contract/diagnostics/logs.ts";
import { bytesText, durationText } from "../../../view/format.ts";
import { isError, outputText } from "../../../view/log-view.ts";
import "./diagnostics.css";

/** The output starts expanded if the script failed or is running, and during a search. */
export function ScriptRunView({
  entry,
  run,
  isSearching,
}: {
  readonly entry: LogEntry;
  readonly run: ScriptRun;
  readonly isSearching: boolean;
}) {
  const [choice, setChoice] = useState<boolean | null>(null);
  const { output, omittedBytes, endedAtMs } = run;
  const isExpanded = choice ?? (isError(entry) || isSearching || endedAtMs === null);
  return (
    <SpaceBetween size="xxs">
      <SpaceBetween direction="horizontal" size="s">
        <b className="any-text">{entry.text}</b>
        {endedAtMs === null ? (
          <StatusIndicator type="in-progress">No exit status yet</StatusIndicator>
        ) : (
          <StatusIndicator type={isError(entry) ? "error" : "success"} wrapText>
            {run.result} after {durationText(Math.max(0, endedAtMs - entry.atMs))}
          </StatusIndicator>
        )}
      </SpaceBetween>
      {output.length > 0 && (
        <ExpandableSection
          variant="footer"
          headerText={`Output (${output.length} ${output.length === 1 ? "line" : "lines"})`}
          expanded={isExpanded}
          onChange={({ detail }) => setChoice(detail.expanded)}
        >
          {isExpanded && (
            // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable area needs the keyboard
            <pre className="script-output" tabIndex={0} ref={scrollToEnd}>
              {outputText(entry)}
            </pre>
          )}
        </ExpandableSection>
      )}
      {omittedBytes > 0 && (
        <Box variant="small">
          <span className="any-text">
            {bytesText(omittedBytes)} of earlier output omitted: see {run.file} on {entry.nodeId}.
          </span>
        </Box>
      )}
    </SpaceBetween>
  );
}

/** The cause of a failure is usually in the last lines. */
const scrollToEnd = (element: HTMLPreElement | null): void =>
  element?.scrollTo({ top: element.scrollHeight });
