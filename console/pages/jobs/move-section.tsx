/** Moves a mirror to another node, and shows its latest move. */

import Box from "@cloudscape-design/components/box";
import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import RadioGroup from "@cloudscape-design/components/radio-group";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { type ReactNode, useState } from "react";
import { jobApi } from "#model/contract/routes/job.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { Field } from "../../shell/form.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { ReadFailure } from "../../shell/read-failure.tsx";
import { momentText } from "../../view/format.ts";
import { JobDialog } from "./job-dialog.tsx";
import { JobResult, JobSteps } from "./job-steps.tsx";
import { useJobs } from "./use-jobs.ts";

export function MoveSection({ module }: { readonly module: ModuleView }): ReactNode {
  const { value: jobs, problem, reload } = useJobs("move", module.id);
  const [isOpen, setIsOpen] = useState(false);
  const latest = jobs?.[0];
  const hasTarget = useCluster().state?.nodes.some(
    ({ id }) => !module.configuration.nodes.includes(id),
  );
  const button = (
    <GatedButton
      requires={jobApi.move}
      disabled={latest?.state === "running" || !hasTarget}
      disabledReason={hasTarget ? "A move is running." : "The cluster has no other node."}
      onClick={() => setIsOpen(true)}
    >
      Move to another node
    </GatedButton>
  );
  const description = latest && `The last move started ${momentText(latest.createdAtMs)}.`;
  return (
    <Container
      header={
        <Header variant="h2" description={description} actions={button}>
          Placement
        </Header>
      }
    >
      <SpaceBetween size="m">
        <ReadFailure subject="the jobs" problem={problem} />
        <Box>Installed on {module.configuration.nodes.join(" and ")}.</Box>
        {latest !== undefined && <JobResult job={latest} />}
        {latest !== undefined && latest.state !== "done" && <JobSteps job={latest} />}
      </SpaceBetween>
      {isOpen && <MoveDialog module={module} onStarted={reload} onClose={() => setIsOpen(false)} />}
    </Container>
  );
}

interface MoveDialogProps {
  readonly module: ModuleView;
  readonly onStarted: () => void;
  readonly onClose: () => void;
}

function MoveDialog({ module, ...handlers }: MoveDialogProps): ReactNode {
  const { clusterId, state } = useCluster();
  const [from, setFrom] = useState<string | null>(null);
  const [to, setTo] = useState<string | null>(null);
  const { nodes } = module.configuration;
  const sources = nodes.map((id) => ({
    value: id,
    label: id,
    description:
      id === module.witness?.primary
        ? "Primary: one switchover disconnects the clients."
        : "Secondary: clients stay connected.",
  }));
  const targets = (state?.nodes ?? [])
    .filter(({ id }) => !nodes.includes(id))
    .map(({ id }) => ({ value: id, label: id }));
  return (
    <JobDialog
      title={`Move ${module.id}`}
      button="Start the move"
      route={jobApi.move}
      params={{ c: clusterId, m: module.id }}
      body={from === null || to === null ? null : { from, to }}
      commandLine={`mirrorfarm --cluster ${clusterId} module move ${module.id} --from ${from ?? "NODE"} --to ${to ?? "NODE"}`}
      {...handlers}
    >
      <SpaceBetween size="m">
        <Box variant="p">
          The module cannot fail over until the new node is in sync. The old copy stays on its disk.
        </Box>
        <Field name="from" label="From">
          <RadioGroup
            value={from}
            items={sources}
            onChange={({ detail }) => setFrom(detail.value)}
          />
        </Field>
        <Field name="to" label="To">
          <RadioGroup value={to} items={targets} onChange={({ detail }) => setTo(detail.value)} />
        </Field>
      </SpaceBetween>
    </JobDialog>
  );
}
