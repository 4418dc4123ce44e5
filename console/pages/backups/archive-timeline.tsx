/** The times that a continuous backup can restore, as a bar and as a list, and a field to choose one. */

import Box from "@cloudscape-design/components/box";
import Container from "@cloudscape-design/components/container";
import FormField from "@cloudscape-design/components/form-field";
import Header from "@cloudscape-design/components/header";
import Input from "@cloudscape-design/components/input";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { useState } from "react";
import { baseFor, type Period, restorablePeriods } from "#model/backup/restore-point.ts";
import { parseTypedTime, type Zone, zonedText } from "#model/backup/typed-time.ts";
import type { ListedBackup } from "#model/contract/jobs/backup-lists.ts";
import { backupApi } from "#model/contract/routes/backup.ts";
import { GatedButton } from "../../shell/permissions.tsx";
import { momentText } from "../../view/format.ts";
import { COLOR_OF_TONE } from "../module/tone-colors.ts";

const WIDTH = 1000;
const HEIGHT = 20;
/** A gap of seconds must be visible in a month. */
const GAP_WIDTH_MIN = 3;
const LISTED_MAX = 20;
const BROWSER_ZONE: Zone = (atMs) => 0 - new Date(atMs).getTimezoneOffset();

/** In whole seconds, and with an offset only if the local time occurs twice. */
function fieldText(atMs: number): string {
  const text = zonedText(atMs, BROWSER_ZONE).replace(/\.\d+/, "");
  return parseTypedTime(text.slice(0, 19), atMs, BROWSER_ZONE).ok ? text.slice(0, 19) : text;
}

function Bar({ periods }: { readonly periods: readonly Period[] }) {
  const [startMs, endMs] = [periods.at(-1)?.fromMs ?? 0, periods[0]?.toMs ?? 0];
  const x = (atMs: number): number => (WIDTH * (atMs - startMs)) / Math.max(1, endMs - startMs);
  const title = `The archive from ${momentText(startMs)} to ${momentText(endMs)}`;
  return (
    <svg className="picture" role="img" aria-label={title} viewBox={`0 0 ${WIDTH} ${HEIGHT}`}>
      <title>{title}</title>
      <rect width={WIDTH} height={HEIGHT} fill={COLOR_OF_TONE.success} />
      {periods
        .filter(({ isGap }) => isGap)
        .map(({ fromMs, toMs }) => (
          <rect
            key={fromMs}
            x={Math.min(x(fromMs), WIDTH - GAP_WIDTH_MIN)}
            width={Math.max(GAP_WIDTH_MIN, x(toMs) - x(fromMs))}
            height={HEIGHT}
            fill={COLOR_OF_TONE.error}
          />
        ))}
    </svg>
  );
}

export function ArchiveTimeline({
  backups,
  onChosen,
}: {
  readonly backups: readonly ListedBackup[];
  readonly onChosen: (backup: ListedBackup, atMs: number) => void;
}) {
  const [typed, setTyped] = useState<string | null>(null);
  const periods = restorablePeriods(backups);
  if (periods[0] === undefined) return null;
  const text = typed ?? fieldText(periods[0].toMs);
  const time = parseTypedTime(text, Date.now(), BROWSER_ZONE);
  const atMs = time.ok ? time.value.atMs : 0;
  const base = time.ok ? baseFor(backups, atMs) : undefined;
  const problem = time.ok
    ? "The archive does not cover this time."
    : `Invalid time: ${time.error}.`;
  return (
    <Container header={<Header variant="h2">Restorable times</Header>}>
      <SpaceBetween size="m">
        <Bar periods={periods} />
        <div>
          {periods.slice(0, LISTED_MAX).map(({ fromMs, toMs, isGap }) => (
            <Box key={`${fromMs} ${isGap}`}>
              <StatusIndicator type={isGap ? "error" : "success"}>
                {isGap ? "Gap" : "Restorable"} from {momentText(fromMs)} to {momentText(toMs)}
              </StatusIndicator>
            </Box>
          ))}
          {periods.length > LISTED_MAX && <Box>{periods.length - LISTED_MAX} earlier periods</Box>}
        </div>
        <FormField
          label="Time to restore"
          description="In your time zone."
          errorText={base === undefined ? problem : ""}
          secondaryControl={
            base && (
              <GatedButton requires={backupApi.restore} onClick={() => onChosen(base, atMs)}>
                Restore to this time
              </GatedButton>
            )
          }
        >
          <Input
            value={text}
            spellcheck={false}
            onChange={({ detail }) => setTyped(detail.value)}
          />
        </FormField>
      </SpaceBetween>
    </Container>
  );
}
