import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Spinner from "@cloudscape-design/components/spinner";
import type { ReactNode } from "react";
import { jobApi, protectApi } from "#model/contract/routes/job.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { jobTitle } from "#model/jobs/job-text.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { modulePage } from "../../shell/paths.ts";
import { GatedButton } from "../../shell/permissions.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { useSession } from "../../shell/session.tsx";
import { usePolledRoute } from "../../shell/use-polled-route.ts";
import { useRequest } from "../../shell/use-request.ts";
import { JobResult, JobSteps } from "../jobs/job-steps.tsx";

const POLL_MS = 1_000;

interface ProtectProgressProps {
  readonly jobId: string;
  readonly onBack: () => void;
}

export function ProtectProgress({ jobId: id, onBack }: ProtectProgressProps): ReactNode {
  const { clusterId: c } = useCluster();
  const request = useRequest(useSession().api);
  const { value: job, problem } = usePolledRoute(jobApi.get, { c, id }, POLL_MS);
  if (job === null) return problem === null ? <Spinner /> : <ProblemAlert problem={problem} />;
  let action = <Button onClick={onBack}>Try again</Button>;
  if (job.state === "done") {
    action = (
      <GatedButton requires={moduleApi.get} href={modulePage(c, job.subject)}>
        Open {job.subject}
      </GatedButton>
    );
  } else if (job.state === "running") {
    action = (
      <Button
        loading={request.isSending}
        onClick={() => void request.send(protectApi.cancel, { c, id })}
      >
        Cancel and roll back
      </Button>
    );
  }
  const description = job.state === "running" && "The job continues if you close this page.";
  return (
    <Container
      header={
        <Header variant="h2" description={description} actions={action}>
          {jobTitle(job)}
        </Header>
      }
    >
      <SpaceBetween size="m">
        <ProblemAlert problem={request.problem ?? problem} />
        <JobResult job={job} />
        <JobSteps job={job} />
      </SpaceBetween>
    </Container>
  );
}
