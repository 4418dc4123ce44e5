import Box from "@cloudscape-design/components/box";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { useState } from "react";
import { inEachCluster } from "#model/contract/access/permissions.ts";
import { patchApi } from "#model/contract/routes/job.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import { byPosition } from "../../shell/by-position.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { useSupport } from "../../shell/support.tsx";
import { Table } from "../../shell/table.tsx";
import { UsageTable } from "../../shell/usage-table.tsx";
import { usePage } from "../../shell/use-page.ts";
import { isMachine } from "../../view/machine-facts.ts";
import { DrainSection } from "../jobs/drain-section.tsx";
import { NodeName } from "../jobs/node-name.tsx";
import { useDrains } from "../jobs/use-jobs.ts";
import { PatchDialog } from "../rollouts/patch-dialog.tsx";
import { NODE_COLUMNS } from "./node-columns.tsx";

export function NodesPage() {
  const { clusterId, state } = useCluster();
  usePage(`Nodes · ${clusterId}`);
  const jobs = useDrains();
  const [isPatching, setIsPatching] = useState(false);
  const [patchSupport, joinSupport] = [useSupport("patch"), useSupport("addNode")];
  const nodes = state?.nodes ?? [];
  const warnings = nodes.flatMap(({ id, warnings, problems = [] }) =>
    [...problems.map(({ text }) => text), ...warnings].map((text) => `${id}: ${text}`),
  );
  return (
    <ContentLayout header={<Header variant="h1">Nodes</Header>}>
      <Table
        items={nodes}
        trackBy="id"
        source={{ value: state, problem: null }}
        loadingText="Loading"
        columnDefinitions={[
          {
            id: "name",
            header: "Node",
            isRowHeader: true,
            cell: ({ id }) => <NodeName nodeId={id} jobs={jobs.value} />,
          },
          ...NODE_COLUMNS,
        ]}
        wrapLines
        enableKeyboardNavigation
        ariaLabels={{ tableLabel: "Nodes" }}
        header={
          <Header
            variant="h2"
            counter={`(${nodes.length})`}
            actions={
              <SpaceBetween direction="horizontal" size="xs">
                <GatedButton
                  requires={inEachCluster(patchApi.start)}
                  {...patchSupport}
                  onClick={() => setIsPatching(true)}
                >
                  Patch nodes
                </GatedButton>
                <GatedButton
                  requires={nodeApi.createToken}
                  {...joinSupport}
                  href={`/c/${clusterId}/add-node`}
                >
                  Add node
                </GatedButton>
              </SpaceBetween>
            }
          >
            Nodes in {clusterId}
          </Header>
        }
        footer={
          warnings.length === 0 ? undefined : (
            <SpaceBetween size="xxs">
              {byPosition(warnings, (text) => (
                <StatusIndicator type="warning" wrapText>
                  <span className="any-text">{text}</span>
                </StatusIndicator>
              ))}
            </SpaceBetween>
          )
        }
        empty={
          <Box textAlign="center" padding="m">
            <b>No nodes</b>
            <Box variant="p" color="text-body-secondary">
              A node is a machine that runs the agent.
            </Box>
          </Box>
        }
      />
      {nodes.length > 0 && (
        <Box margin={{ top: "l" }}>
          <UsageTable nodes={nodes} />
        </Box>
      )}
      <DrainSection polled={jobs} />
      {isPatching && (
        <PatchDialog
          clusterId={clusterId}
          machines={state?.modules.filter(isMachine).map(({ id }) => id) ?? []}
          onClose={() => setIsPatching(false)}
        />
      )}
    </ContentLayout>
  );
}
