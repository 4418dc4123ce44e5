import Box from "@cloudscape-design/components/box";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { TableProps } from "@cloudscape-design/components/table";
import { protectApi } from "#model/contract/routes/job.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import type { ClusterState } from "../../api/cluster-state.ts";
import { HealthBadge, MaintenanceBadge, NodeStateBadge } from "../../shell/badges.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { modulePage } from "../../shell/paths.ts";
import { GatedButton } from "../../shell/permissions.tsx";
import { ReadFailure } from "../../shell/read-failure.tsx";
import { RouteLink } from "../../shell/route-link.tsx";
import { useSupport } from "../../shell/support.tsx";
import { Table } from "../../shell/table.tsx";
import { NodeName } from "../jobs/node-name.tsx";
import { useDrains } from "../jobs/use-jobs.ts";

/** A row per module and a column per node. Rows are sorted by name, so that they do not move. */
export function ModuleMatrix({ state }: { readonly state: ClusterState }) {
  const { clusterId, isStale } = useCluster();
  const { value: jobs, problem } = useDrains();
  const modules = [...state.modules].sort((a, b) => a.id.localeCompare(b.id));
  const protectSupport = useSupport("protect");
  const columns: TableProps.ColumnDefinition<ModuleView>[] = [
    {
      id: "module",
      header: "Module",
      isRowHeader: true,
      cell: ({ id }) => <RouteLink href={modulePage(clusterId, id)}>{id}</RouteLink>,
    },
    {
      id: "health",
      header: "Health",
      cell: (module) => (
        <>
          <HealthBadge health={module.health} starting={module.starting} isStale={isStale} />
          <div>
            <MaintenanceBadge module={module} />
          </div>
        </>
      ),
    },
    ...state.nodes.map(
      ({ id }): TableProps.ColumnDefinition<ModuleView> => ({
        id: `node/${id}`,
        header: <NodeName nodeId={id} jobs={jobs} />,
        cell: (module) => {
          const node = module.nodes.find(({ nodeId }) => nodeId === id);
          return node === undefined ? "–" : <NodeStateBadge node={node} />;
        },
      }),
    ),
  ];
  return (
    <Table
      items={modules}
      trackBy="id"
      columnDefinitions={columns}
      enableKeyboardNavigation
      footer={problem && <ReadFailure subject="the jobs" problem={problem} />}
      ariaLabels={{ tableLabel: "Modules and nodes" }}
      header={
        <Header
          variant="h2"
          counter={`(${modules.length})`}
          actions={
            <SpaceBetween direction="horizontal" size="xs">
              <GatedButton
                requires={protectApi.start}
                {...protectSupport}
                href={`/c/${clusterId}/protect`}
              >
                Protect a server
              </GatedButton>
              <GatedButton requires={moduleApi.installDraft} href={`/c/${clusterId}/create-module`}>
                Create module
              </GatedButton>
            </SpaceBetween>
          }
        >
          Modules
        </Header>
      }
      empty={
        <Box textAlign="center" padding="m">
          <b>No modules</b>
          <Box variant="p" color="text-body-secondary">
            A module defines an application's scripts, replicated directories and virtual IP.
          </Box>
        </Box>
      }
    />
  );
}
