import Box from "@cloudscape-design/components/box";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import type { TableProps } from "@cloudscape-design/components/table";
import { useState } from "react";
import { FLEET_APIS } from "#model/contract/routes/job.ts";
import { jobListApi, type ListedJob } from "#model/contract/routes/job-list.ts";
import type { FleetKind } from "#model/jobs/job-text.ts";
import { GatedButton } from "../../shell/permissions.tsx";
import { RouteLink } from "../../shell/route-link.tsx";
import { Table } from "../../shell/table.tsx";
import { usePage } from "../../shell/use-page.ts";
import { usePolledRoute } from "../../shell/use-polled-route.ts";
import { momentText } from "../../view/format.ts";
import { userText } from "../../view/user-text.ts";
import { FleetFrame, PATCHES, ROLLOUTS, UPGRADES } from "../clusters/fleet-frame.tsx";
import { StateBadge } from "../jobs/job-steps.tsx";
import { PatchDialog } from "./patch-dialog.tsx";
import { RolloutDialog } from "./rollout-dialog.tsx";
import { UpgradeDialog } from "./upgrade-dialog.tsx";

const POLL_MS = 10_000;

const PAGES = {
  rollout: {
    crumb: ROLLOUTS,
    subject: "Module",
    purpose: "A rollout takes a module version through your clusters, a canary first.",
    StartDialog: RolloutDialog,
  },
  patch: {
    crumb: PATCHES,
    subject: "Clusters",
    purpose: "A patch upgrades the packages of your clusters, one node at a time.",
    StartDialog: PatchDialog,
  },
  upgrade: {
    crumb: UPGRADES,
    subject: "Clusters",
    purpose: "An upgrade brings your clusters to the control plane's release, a canary first.",
    StartDialog: UpgradeDialog,
  },
} as const;

const columnsOf = (kind: FleetKind): readonly TableProps.ColumnDefinition<ListedJob>[] => [
  {
    id: "subject",
    header: PAGES[kind].subject,
    isRowHeader: true,
    cell: ({ id, subject, isPartial }) =>
      isPartial ? (
        subject
      ) : (
        <RouteLink href={`${PAGES[kind].crumb.href}/${id}`}>{subject}</RouteLink>
      ),
  },
  {
    id: "state",
    header: "State",
    minWidth: 140,
    cell: ({ state }) => <StateBadge state={state} />,
  },
  { id: "started", header: "Started", minWidth: 190, cell: (job) => momentText(job.createdAtMs) },
  { id: "actor", header: "User", cell: ({ actor }) => userText(actor) },
  { id: "text", header: "Details", cell: ({ text }) => <span className="any-text">{text}</span> },
];

export function RolloutsPage({ kind }: { readonly kind: FleetKind }) {
  const { crumb, purpose, StartDialog } = PAGES[kind];
  usePage(crumb.text);
  const { value, problem } = usePolledRoute(jobListApi.list, { query: { kind } }, POLL_MS);
  const [isOpen, setIsOpen] = useState(false);
  return (
    <FleetFrame crumbs={[crumb]} notifications={null}>
      <ContentLayout
        header={
          <Header
            variant="h1"
            actions={
              <GatedButton
                variant="primary"
                requires={FLEET_APIS[kind].start}
                onClick={() => setIsOpen(true)}
              >
                Start {kind === "upgrade" ? "an" : "a"} {kind}
              </GatedButton>
            }
          >
            {crumb.text}
          </Header>
        }
      >
        <Table
          items={value?.jobs ?? []}
          trackBy="id"
          source={{ value, problem }}
          loadingText="Loading"
          columnDefinitions={columnsOf(kind)}
          wrapLines
          ariaLabels={{ tableLabel: crumb.text }}
          empty={
            <Box textAlign="center" padding="m">
              <b>No {crumb.text.toLowerCase()}</b>
              <Box variant="p" color="text-body-secondary">
                {purpose}
              </Box>
            </Box>
          }
        />
        {isOpen && <StartDialog onClose={() => setIsOpen(false)} />}
      </ContentLayout>
    </FleetFrame>
  );
}
