/** A mirror's backups: their state and schedule, the latest job, and the list to restore from. */

import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import KeyValuePairs from "@cloudscape-design/components/key-value-pairs";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { useState } from "react";
import { BACKUP_STYLES, backupErrorText, GAP_TEXT } from "#model/backup/backup-status.ts";
import type { BackupStatus } from "#model/contract/jobs/backups.ts";
import { backupApi } from "#model/contract/routes/backup.ts";
import { BACKUP_JOB_KINDS } from "#model/contract/routes/job-list.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { jobTitle } from "#model/jobs/job-text.ts";
import { useForbidden } from "../../actions/action-button.tsx";
import { Age } from "../../shell/badges.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { DeleteDialog } from "../../shell/delete-dialog.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { ReadFailure } from "../../shell/read-failure.tsx";
import { useSession } from "../../shell/session.tsx";
import { useRequest } from "../../shell/use-request.ts";
import { durationText, momentText } from "../../view/format.ts";
import { INDICATOR_OF_TONE } from "../../view/node-appearance.ts";
import { JobResult, JobSteps } from "../jobs/job-steps.tsx";
import { useJobs } from "../jobs/use-jobs.ts";
import { BackupsTable } from "./backups-table.tsx";
import { ScheduleDialog } from "./schedule-dialog.tsx";
import { RestoreNotice } from "./undo-restore.tsx";

export function BackupsTab({ module }: { readonly module: ModuleView }) {
  const { value: jobs, problem, reload } = useJobs(BACKUP_JOB_KINDS, module.id);
  const job = jobs?.find(({ state }) => state === "running") ?? jobs?.[0];
  return (
    <SpaceBetween size="l">
      {module.lastFailover?.restore && <RestoreNotice module={module} onStarted={reload} />}
      <ScheduleSection module={module} onStarted={reload} />
      <ReadFailure subject="the jobs" problem={problem} />
      {job !== undefined && (
        <Container
          header={
            <Header variant="h2" description={`Started ${momentText(job.createdAtMs)}.`}>
              {jobTitle(job)}
            </Header>
          }
        >
          <SpaceBetween size="m">
            <JobResult job={job} />
            {job.state === "running" || job.kind === "restore" ? <JobSteps job={job} /> : null}
          </SpaceBetween>
        </Container>
      )}
      {module.backup !== undefined && (
        <BackupsTable key={module.backup.url} module={module} onStarted={reload} />
      )}
    </SpaceBetween>
  );
}

function ScheduleSection({
  module,
  onStarted,
}: {
  readonly module: ModuleView;
  readonly onStarted: () => void;
}) {
  const { id, backup } = module;
  const { clusterId, nowMs } = useCluster();
  const input = { c: clusterId, m: id };
  const request = useRequest(useSession().api);
  const forbidden = useForbidden()(backupApi.start);
  const [dialog, setDialog] = useState<"schedule" | "disable" | null>(null);
  const close = () => setDialog(null);
  const startButton = (label: string, route: typeof backupApi.start | typeof backupApi.verify) => (
    <Button
      disabled={forbidden !== null || request.isSending}
      disabledReason={forbidden ?? ""}
      onClick={() => void request.send(route, input).then(onStarted)}
    >
      {label}
    </Button>
  );
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      {backup && startButton("Back up now", backupApi.start)}
      {backup && startButton("Verify", backupApi.verify)}
      <GatedButton requires={backupApi.enable} onClick={() => setDialog("schedule")}>
        {backup ? "Edit" : "Enable backups"}
      </GatedButton>
      {backup && (
        <GatedButton requires={backupApi.disable} onClick={() => setDialog("disable")}>
          Disable
        </GatedButton>
      )}
    </SpaceBetween>
  );
  return (
    <Container
      header={
        <Header variant="h2" actions={actions}>
          Backup schedule
        </Header>
      }
    >
      <SpaceBetween size="m">
        <ProblemAlert problem={request.problem} />
        {backup?.error && <Alert type="error">{backupErrorText(backup, nowMs)}</Alert>}
        {backup?.check?.warning && <Alert type="warning">{backup.check.warning}</Alert>}
        {backup ? (
          <BackupSummary backup={backup} />
        ) : (
          <Box color="text-body-secondary">
            Backups are not enabled. Replication copies a deletion to the other node at once; a
            backup lets you undo it.
          </Box>
        )}
      </SpaceBetween>
      {dialog === "schedule" && (
        <ScheduleDialog module={module} onStarted={onStarted} onClose={close} />
      )}
      {dialog === "disable" && (
        <DeleteDialog
          verb="Disable backups"
          name={id}
          consequence="The existing backups stay, but only your copy of the recovery key can then open them."
          route={backupApi.disable}
          input={input}
          command={`mirrorfarm --cluster ${clusterId} backup disable ${id}`}
          onDeleted={close}
          onClose={close}
        />
      )}
    </Container>
  );
}

function BackupSummary({ backup }: { readonly backup: BackupStatus }) {
  const { state, last, check, verifiedAtMs, url, everyMs, isAppendOnly, keep, archived } = backup;
  const { tone, word } = useCluster().isStale
    ? ({ tone: "pending", word: "Unknown" } as const)
    : BACKUP_STYLES[state];
  return (
    <KeyValuePairs
      columns={3}
      items={[
        {
          label: "State",
          value: (
            <StatusIndicator type={INDICATOR_OF_TONE[tone]}>
              {backup.gap ? `${word}: ${GAP_TEXT}` : word}
            </StatusIndicator>
          ),
        },
        ...(archived ? [{ label: "Restorable up to", value: <Age atMs={archived.atMs} /> }] : []),
        { label: "Last backup", value: last === null ? "None yet" : <Age atMs={last.atMs} /> },
        { label: "Last check", value: check ? <Age atMs={check.atMs} /> : "None yet" },
        { label: "Verified", value: verifiedAtMs === null ? "No" : <Age atMs={verifiedAtMs} /> },
        { label: "Repository", value: <span className="any-text">{url}</span> },
        { label: "Interval", value: durationText(everyMs) },
        { label: "Retention", value: isAppendOnly ? "Append-only" : keep },
      ]}
    />
  );
}
