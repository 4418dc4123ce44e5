import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState } from "react";
import { jobApi } from "#model/contract/routes/job.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { jobTitle, openDrains } from "#model/jobs/job-text.ts";
import { useForbidden } from "../../actions/action-button.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { ReadFailure } from "../../shell/read-failure.tsx";
import { Table } from "../../shell/table.tsx";
import { momentText } from "../../view/format.ts";
import { JobDialog } from "./job-dialog.tsx";
import { JobResult, JobSteps } from "./job-steps.tsx";
import type { useJobs } from "./use-jobs.ts";

type Choice = { readonly kind: "drain" | "undrain"; readonly nodeId: string };

const LABELS = { drain: "Drain", undrain: "Undrain" } as const;
const CONSEQUENCES = {
  drain:
    "Mirrors switch over, which disconnects their clients. The node remains their secondary. Farms send it no new connections.",
  undrain:
    "Mirrors switch back, which disconnects their clients. Farms send the node new connections again.",
} as const;

/** Lists the modules that a node reports serving, because a failover can return a role to a drained node. */
function servedBy(modules: readonly ModuleView[], nodeId: string): string {
  const onNode = modules.flatMap(({ id, nodes }) =>
    nodes.filter((node) => node.nodeId === nodeId).map((node) => ({ ...node, id })),
  );
  if (onNode.some(({ silent }) => silent)) return "unknown";
  const served = onNode.filter(
    ({ report }) => ["PRIM", "ALONE", "UP"].includes(report?.state ?? "") && !report?.farm?.drain,
  );
  return served.map(({ id }) => id).join(", ") || "nothing";
}

export function DrainSection({ polled }: { readonly polled: ReturnType<typeof useJobs> }) {
  const { clusterId, state, isStale } = useCluster();
  const { value, problem, reload } = polled;
  const [choice, setChoice] = useState<Choice | null>(null);
  const forbidden = useForbidden()(jobApi.drain);
  if (state === null || state.modules.length === 0)
    return <ReadFailure subject="the jobs" problem={problem} />;
  const jobs = value ?? [];
  const latest = jobs[0];
  const running = jobs.find((job) => job.state === "running");
  const whyNot = running === undefined ? forbidden : `${jobTitle(running)} is running.`;
  const button = (kind: Choice["kind"], nodeId: string) => (
    <Button
      variant="inline-link"
      ariaLabel={`${LABELS[kind]} ${nodeId}`}
      disabled={whyNot !== null}
      disabledReason={whyNot ?? ""}
      onClick={() => setChoice({ kind, nodeId })}
    >
      {LABELS[kind]}
    </Button>
  );
  return (
    <Box margin={{ top: "l" }}>
      <Table
        items={state.nodes}
        trackBy="id"
        wrapLines
        ariaLabels={{ tableLabel: "Node maintenance" }}
        header={
          <Header variant="h2" description="Drain a node before you reboot or service it.">
            Node maintenance
          </Header>
        }
        columnDefinitions={[
          { id: "node", header: "Node", isRowHeader: true, cell: ({ id }) => id },
          {
            id: "serving",
            header: "Serving",
            cell: ({ id }) => (isStale ? "unknown" : servedBy(state.modules, id)),
          },
          {
            id: "drain",
            header: "Drain started",
            cell({ id }) {
              const [drain] = openDrains(jobs, id);
              return drain === undefined ? "–" : momentText(drain.createdAtMs);
            },
          },
          {
            id: "actions",
            header: "Actions",
            cell: ({ id }) => (
              <SpaceBetween direction="horizontal" size="m">
                {button("drain", id)}
                {openDrains(jobs, id).length > 0 && button("undrain", id)}
              </SpaceBetween>
            ),
          },
        ]}
        footer={
          (latest !== undefined || problem !== null) && (
            <SpaceBetween size="s">
              <ReadFailure subject="the jobs" problem={problem} />
              {latest && <Box variant="h3">{jobTitle(latest)}</Box>}
              {latest && <JobResult job={latest} />}
              {latest && latest.state !== "done" && <JobSteps job={latest} />}
            </SpaceBetween>
          )
        }
      />
      {choice !== null && (
        <JobDialog
          title={`${LABELS[choice.kind]} ${choice.nodeId}`}
          button={LABELS[choice.kind]}
          route={jobApi[choice.kind]}
          params={{ c: clusterId, n: choice.nodeId }}
          body={{}}
          commandLine={`mirrorfarm --cluster ${clusterId} node ${choice.kind} ${choice.nodeId}`}
          onStarted={reload}
          onClose={() => setChoice(null)}
        >
          <Box variant="p">{CONSEQUENCES[choice.kind]}</Box>
        </JobDialog>
      )}
    </Box>
  );
}
