/** What an operator does with a machine as a whole, and the result of its disk's latest growth. */
import Box from "@cloudscape-design/components/box";
import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { type ReactNode, useState } from "react";
import { inEachCluster } from "#model/contract/access/permissions.ts";
import { jobApi, patchApi } from "#model/contract/routes/job.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { jobTitle } from "#model/jobs/job-text.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { CommandLine } from "../../shell/command-line.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { momentText } from "../../view/format.ts";
import { servingNodeOf } from "../../view/node-appearance.ts";
import { JobResult, JobSteps } from "../jobs/job-steps.tsx";
import { useJobs } from "../jobs/use-jobs.ts";
import { PatchDialog } from "../rollouts/patch-dialog.tsx";
import { GrowDialog } from "./grow-dialog.tsx";

export function MachineSection({ module }: { readonly module: ModuleView }): ReactNode {
  const { clusterId, isStale } = useCluster();
  const { value: growths, problem, reload } = useJobs("grow", module.id);
  const [dialog, setDialog] = useState<"grow" | "patch" | null>(null);
  const close = (): void => setDialog(null);
  const latest = growths?.[0];
  const servingNode = isStale ? null : servingNodeOf(module);
  const availability = {
    disabled: servingNode === null || latest?.state === "running",
    disabledReason: servingNode === null ? "The machine is not running." : "The disk is growing.",
  };
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <GatedButton requires={jobApi.grow} {...availability} onClick={() => setDialog("grow")}>
        Grow disk
      </GatedButton>
      <GatedButton
        requires={inEachCluster(patchApi.start)}
        {...availability}
        onClick={() => setDialog("patch")}
      >
        Patch machine
      </GatedButton>
    </SpaceBetween>
  );
  return (
    <Container
      header={
        <Header variant="h2" actions={actions}>
          Machine
        </Header>
      }
    >
      <SpaceBetween size="s">
        <div className="any-text">
          For a root shell in the machine, run on {servingNode?.nodeId ?? "the serving node"}:{" "}
          <CommandLine line={`mirrorfarm shell ${module.id}`} />
        </div>
        {problem !== null && <ProblemAlert problem={problem} />}
        {latest && (
          <Box variant="h3">
            {jobTitle(latest)}, {momentText(latest.createdAtMs)}
          </Box>
        )}
        {latest && <JobResult job={latest} />}
        {latest?.state === "running" && <JobSteps job={latest} />}
      </SpaceBetween>
      {dialog === "grow" && <GrowDialog module={module} onStarted={reload} onClose={close} />}
      {dialog === "patch" && (
        <PatchDialog clusterId={clusterId} machine={module.id} onClose={close} />
      )}
    </Container>
  );
}
