import Button from "@cloudscape-design/components/button";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { type ReactNode, useState } from "react";
import { commandPermission } from "#model/contract/access/permissions.ts";
import type { StoredVersions } from "#model/contract/cluster/drafts.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { Table } from "../../shell/table.tsx";
import { useLoaded } from "../../shell/use-loaded.ts";
import { momentText } from "../../view/format.ts";
import { userText } from "../../view/user-text.ts";
import { CompareDialog } from "./version-diff.tsx";

const STATUS = {
  pending: <StatusIndicator type="pending">Pending</StatusIndicator>,
  active: <StatusIndicator type="info">Active</StatusIndicator>,
  earlier: "Earlier",
};

interface VersionsTableProps {
  readonly module: ModuleView;
  readonly actions: ReactNode;
  /** The user wants to make this version the active one. */
  readonly onSelect: (version: number) => void;
}

export function VersionsTable(props: VersionsTableProps) {
  const { module } = props;
  const [compared, setCompared] = useState<number | null>(null);
  return (
    <>
      <Versions key={JSON.stringify(module.versions)} {...props} onCompare={setCompared} />
      {compared !== null && (
        <CompareDialog module={module} version={compared} onClose={() => setCompared(null)} />
      )}
    </>
  );
}

function Versions(props: VersionsTableProps & { readonly onCompare: (version: number) => void }) {
  const { module, actions, onSelect, onCompare } = props;
  const { clusterId } = useCluster();
  const { value, problem } = useLoaded(moduleApi.listVersions, { c: clusterId, m: module.id });
  const nodesWith = (number: number) =>
    module.nodes
      .filter(({ version }) => version?.running === number)
      .map(({ nodeId, silent }) => (silent ? `${nodeId} (not reporting)` : nodeId))
      .join(", ") || "–";
  const buttons = ({ version, status }: StoredVersions["versions"][number]) => {
    const verb = version > (module.versions?.active ?? 0) ? "Apply" : "Roll back";
    return (
      <SpaceBetween direction="horizontal" size="m">
        <GatedButton
          requires={commandPermission({ kind: "restart", version })}
          variant="inline-link"
          ariaLabel={`${verb === "Apply" ? verb : "Roll back to"} version ${version}`}
          onClick={() => onSelect(version)}
        >
          {verb}
        </GatedButton>
        <Button
          variant="inline-link"
          ariaLabel={`Compare ${status} version ${version}`}
          onClick={() => onCompare(version)}
        >
          Compare
        </Button>
      </SpaceBetween>
    );
  };
  return (
    <Table
      items={value?.versions ?? []}
      trackBy="version"
      source={{ value, problem }}
      loadingText="Loading"
      ariaLabels={{ tableLabel: "Versions" }}
      header={
        <Header variant="h2" actions={actions}>
          Versions
        </Header>
      }
      columnDefinitions={[
        { header: "Version", isRowHeader: true, cell: ({ version }) => version },
        { header: "Status", cell: ({ status }) => STATUS[status] },
        { header: "Loaded on", cell: ({ version }) => nodesWith(version) },
        { header: "Saved", cell: ({ uploadedAtMs }) => momentText(uploadedAtMs) },
        {
          header: "By",
          cell: ({ uploadedBy, isActorRemoved }) => userText(uploadedBy, isActorRemoved),
        },
        { header: "Actions", cell: (row) => (row.status === "active" ? "–" : buttons(row)) },
      ]}
    />
  );
}
