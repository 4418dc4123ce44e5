/** A mirror's failover tests: start one, follow it, download its report. */

import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Checkbox from "@cloudscape-design/components/checkbox";
import Container from "@cloudscape-design/components/container";
import ExpandableSection from "@cloudscape-design/components/expandable-section";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState } from "react";
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { jobApi } from "#model/contract/routes/job.ts";
import { pathOf } from "#model/contract/routes/request.ts";
import { reportFileName } from "#model/jobs/drill-report.ts";
import { useForbidden } from "../../actions/action-button.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { ReadFailure } from "../../shell/read-failure.tsx";
import { momentText } from "../../view/format.ts";
import { JobDialog } from "./job-dialog.tsx";
import { JobResult, JobSteps, StateBadge } from "./job-steps.tsx";
import { useJobs } from "./use-jobs.ts";

export function DrillSection({ moduleId }: { readonly moduleId: string }) {
  const { clusterId } = useCluster();
  const { value: jobs, problem, reload } = useJobs("drill", moduleId);
  const [isOpen, setIsOpen] = useState(false);
  const [verify, setVerify] = useState(true);
  const [latest, ...earlier] = jobs ?? [];
  const forbidden = useForbidden()(jobApi.drill);
  const whyNot = latest?.state === "running" ? "A test is running." : forbidden;
  return (
    <Container
      header={
        <Header
          variant="h2"
          description={latest === undefined ? "" : `Started ${momentText(latest.createdAtMs)}.`}
          actions={
            <Button
              disabled={whyNot !== null}
              disabledReason={whyNot ?? ""}
              onClick={() => setIsOpen(true)}
            >
              Test a failover
            </Button>
          }
        >
          Failover test
        </Header>
      }
    >
      <SpaceBetween size="m">
        <ReadFailure subject="the jobs" problem={problem} />
        {jobs?.length === 0 && (
          <Box color="text-body-secondary">
            Not tested yet. Only a test shows that the application starts on the other node and that
            its address follows.
          </Box>
        )}
        {latest !== undefined && <JobResult job={latest} />}
        {latest !== undefined && <JobSteps job={latest} />}
        {latest !== undefined && latest.state !== "running" && <Downloads job={latest} />}
        {earlier.length > 0 && (
          <ExpandableSection headerText={`Earlier tests (${earlier.length})`}>
            {earlier.map((job) => (
              <SpaceBetween key={job.id} direction="horizontal" size="m" alignItems="center">
                <span>{momentText(job.createdAtMs)}</span>
                <StateBadge state={job.state} />
                <Downloads job={job} />
              </SpaceBetween>
            ))}
          </ExpandableSection>
        )}
      </SpaceBetween>
      {isOpen && (
        <JobDialog
          title={`Test a failover of ${moduleId}`}
          button="Start the test"
          route={jobApi.drill}
          params={{ c: clusterId, m: moduleId }}
          body={{ verify }}
          commandLine={`mirrorfarm --cluster ${clusterId} drill ${moduleId}${verify ? "" : " --no-verify"}`}
          onStarted={reload}
          onClose={() => setIsOpen(false)}
        >
          <Box variant="p">
            The application stops and starts twice, and clients are disconnected each time. No
            acknowledged write is lost.
          </Box>
          <Checkbox
            checked={verify}
            description="Reads all data on both nodes."
            onChange={({ detail }) => setVerify(detail.checked)}
          >
            Compare the copies afterwards
          </Checkbox>
        </JobDialog>
      )}
    </Container>
  );
}

function Downloads({ job }: { readonly job: ReceivedJob }) {
  const input = { c: useCluster().clusterId, id: job.id };
  const link = (text: string, href: string, extension: "md" | "json") => (
    <Button
      variant="inline-link"
      iconName="download"
      href={href}
      download={reportFileName(job, extension)}
    >
      {text}
    </Button>
  );
  return (
    <SpaceBetween direction="horizontal" size="m">
      {link("Report (Markdown)", pathOf(jobApi.drillReport, input), "md")}
      {link("Report (JSON)", pathOf(jobApi.get, input), "json")}
    </SpaceBetween>
  );
}
