import Container from "@cloudscape-design/components/container";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Spinner from "@cloudscape-design/components/spinner";
import { useState } from "react";
import { useNavigate } from "react-router";
import { cloudApi } from "#model/contract/routes/cloud.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import type { ClusterState } from "../../api/cluster-state.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { DeleteDialog } from "../../shell/delete-dialog.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { useLoaded } from "../../shell/use-loaded.ts";
import { usePage } from "../../shell/use-page.ts";
import { AddressSection } from "./address-section.tsx";
import { TimersSection } from "./timers-section.tsx";

export function SettingsPage() {
  const { clusterId, state } = useCluster();
  usePage(`Settings · ${clusterId}`);
  const { value, problem } = useLoaded(cloudApi.addressDrivers);
  const { addressDriver, addressSettings } = state?.cluster.settings ?? {};
  return (
    <ContentLayout header={<Header variant="h1">Settings</Header>}>
      <SpaceBetween size="l">
        {problem !== null && <ProblemAlert problem={problem} />}
        {problem === null && (state === null || value === null) && <Spinner />}
        {state !== null && value !== null && (
          <AddressSection
            key={JSON.stringify([addressDriver, addressSettings])}
            state={state}
            drivers={value.drivers}
          />
        )}
        {state !== null && <TimersSection state={state} />}
        {state !== null && <DeleteSection state={state} />}
      </SpaceBetween>
    </ContentLayout>
  );
}

function DeleteSection({ state: { clusterId, nodes, modules } }: { readonly state: ClusterState }) {
  const navigate = useNavigate();
  const [isDeleting, setDeleting] = useState(false);
  const button = (
    <GatedButton
      requires={clusterApi.remove}
      disabled={modules.length > 0}
      onClick={() => setDeleting(true)}
    >
      Delete cluster
    </GatedButton>
  );
  return (
    <Container
      header={
        <Header variant="h2" actions={button}>
          Deletion
        </Header>
      }
    >
      {modules.length === 0
        ? "Deleting the cluster revokes its nodes. Data stays on their disks."
        : `First uninstall each module in its Configuration tab: ${modules.map(({ id }) => id).join(", ")}.`}
      {isDeleting && (
        <DeleteDialog
          verb="Delete"
          name={clusterId}
          consequence={`This deletes the cluster and revokes its ${nodes.length} node(s). Data stays on their disks. Users and API keys lose their roles in it. Its events pass to a new cluster of the same name.`}
          route={clusterApi.remove}
          input={{ c: clusterId }}
          command={`mirrorfarm cluster delete ${clusterId}`}
          onDeleted={() => void navigate("/")}
          onClose={() => setDeleting(false)}
        />
      )}
    </Container>
  );
}
