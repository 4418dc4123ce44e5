import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { TableProps } from "@cloudscape-design/components/table";
import { useState } from "react";
import { useParams } from "react-router";
import { inEachCluster } from "#model/contract/access/permissions.ts";
import type { ReceivedTask } from "#model/contract/jobs/received-jobs.ts";
import { FLEET_APIS } from "#model/contract/routes/job.ts";
import { type FleetKind, jobTitle } from "#model/jobs/job-text.ts";
import { modulePage } from "../../shell/paths.ts";
import { useDenial } from "../../shell/permissions.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { RouteLink } from "../../shell/route-link.tsx";
import { useSession } from "../../shell/session.tsx";
import { Table } from "../../shell/table.tsx";
import { usePage } from "../../shell/use-page.ts";
import { usePolledRoute } from "../../shell/use-polled-route.ts";
import { useRequest } from "../../shell/use-request.ts";
import { momentText } from "../../view/format.ts";
import { FleetFrame, PATCHES, ROLLOUTS, UPGRADES } from "../clusters/fleet-frame.tsx";
import { JobResult, JobSteps, StateBadge } from "../jobs/job-steps.tsx";

const RUNNING_POLL_MS = 2_000;
const ENDED_POLL_MS = 3_600_000;

function details({ text, steps }: ReceivedTask): string {
  const progress = steps.find(({ state }) => state === "running")?.text;
  return progress ? `${text}: ${progress}` : text;
}

const PAGES = {
  rollout: { crumb: ROLLOUTS, name: "Rollout", stop: "Stop after this wave" },
  patch: { crumb: PATCHES, name: "Patch", stop: "Stop after this node" },
  upgrade: { crumb: UPGRADES, name: "Upgrade", stop: "Stop after this node" },
} as const;

const columnsOf = (kind: FleetKind): readonly TableProps.ColumnDefinition<ReceivedTask>[] => [
  {
    id: "cluster",
    header: "Cluster",
    isRowHeader: true,
    minWidth: 180,
    cell: ({ clusterId, moduleId }) => (
      <RouteLink href={kind === "rollout" ? modulePage(clusterId, moduleId) : `/c/${clusterId}`}>
        {clusterId}
      </RouteLink>
    ),
  },
  { id: "wave", header: "Wave", cell: ({ wave }) => (wave === 0 ? "Canary" : wave) },
  {
    id: "state",
    header: "State",
    minWidth: 140,
    cell: ({ state }) => <StateBadge state={state} />,
  },
  {
    id: "version",
    header: "Version",
    minWidth: 100,
    cell: ({ versions }) => (versions === undefined ? "–" : `${versions.from} to ${versions.to}`),
  },
  {
    id: "text",
    header: "Details",
    cell: (task) => <span className="any-text">{details(task)}</span>,
  },
];

export function RolloutPage({ kind }: { readonly kind: FleetKind }) {
  const { crumb, name, stop } = PAGES[kind];
  const { id = "" } = useParams();
  const { api } = useSession();
  const routes = FLEET_APIS[kind];
  const [hasEnded, setHasEnded] = useState(false);
  const polled = usePolledRoute(routes.get, { id }, hasEnded ? ENDED_POLL_MS : RUNNING_POLL_MS);
  const job = polled.value;
  if (hasEnded !== (job?.finishedAtMs != null)) setHasEnded(!hasEnded);
  const cancel = useRequest(api);
  const title = job === null ? name : jobTitle(job);
  usePage(title);
  const denial = useDenial();
  const denied = job?.tasks
    .map(({ clusterId }) => denial(inEachCluster(routes.cancel), clusterId))
    .find((reason) => reason !== null);
  return (
    <FleetFrame
      crumbs={[crumb, { text: title, href: `${crumb.href}/${id}` }]}
      notifications={cancel.problem && <ProblemAlert problem={cancel.problem} />}
    >
      <ContentLayout
        header={
          <Header
            variant="h1"
            description={
              job &&
              `Started ${momentText(job.createdAtMs)}.${hasEnded ? "" : " It continues if you close this page."}`
            }
            actions={
              job?.state === "running" && (
                <Button
                  loading={cancel.isSending}
                  loadingText="Sending request"
                  disabled={denied !== undefined || job.stopReason !== undefined}
                  disabledReason={denied ?? "Already stopping."}
                  onClick={() => void cancel.send(routes.cancel, { id }).then(polled.reload)}
                >
                  {stop}
                </Button>
              )
            }
          >
            {title}
          </Header>
        }
      >
        <SpaceBetween size="m">
          {job !== null && (
            <Box>
              <JobResult job={job} />
            </Box>
          )}
          <Table
            items={job?.tasks ?? []}
            trackBy="clusterId"
            source={polled}
            loadingText="Loading"
            columnDefinitions={columnsOf(kind).filter(
              (column) => kind === "rollout" || column.id !== "version",
            )}
            wrapLines
            ariaLabels={{ tableLabel: `Clusters of the ${kind}` }}
          />
          {job !== null && kind !== "rollout" && <JobSteps job={job} />}
        </SpaceBetween>
      </ContentLayout>
    </FleetFrame>
  );
}
