import Header from "@cloudscape-design/components/header";
import Pagination from "@cloudscape-design/components/pagination";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState } from "react";
import type { ListedBackup } from "#model/contract/jobs/backup-lists.ts";
import { backupApi } from "#model/contract/routes/backup.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { GatedButton } from "../../shell/permissions.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { Table } from "../../shell/table.tsx";
import { bytesText, momentText } from "../../view/format.ts";
import { ArchiveTimeline } from "./archive-timeline.tsx";
import { RestoreDialog } from "./restore-dialog.tsx";
import { useBackups } from "./use-backups.ts";

const PAGE_SIZE = 20;
const PAGE_LABELS = {
  nextPageLabel: "Older backups",
  previousPageLabel: "Newer backups",
  pageLabel: (page: number) => `Page ${page}`,
};

export function BackupsTable({
  module,
  onStarted,
}: {
  readonly module: ModuleView;
  readonly onStarted: () => void;
}) {
  const list = useBackups(module);
  const [page, setPage] = useState(1);
  const [chosen, setChosen] = useState<{ backup: ListedBackup; atMs?: number } | null>(null);
  if (list?.ok === false) return <ProblemAlert problem={list.error} />;
  const { backups = [], warnings = [] } = list?.value ?? {};
  const restoreButton = (backup: ListedBackup) => (
    <GatedButton
      requires={backupApi.restore}
      variant="inline-link"
      ariaLabel={`Restore ${backup.id}`}
      onClick={() => setChosen({ backup })}
    >
      Restore
    </GatedButton>
  );
  return (
    <SpaceBetween size="l">
      {backups.some(({ window }) => window) && (
        <ArchiveTimeline
          backups={backups}
          onChosen={(backup, atMs) => setChosen({ backup, atMs })}
        />
      )}
      <Table
        header={
          <Header
            variant="h2"
            counter={list ? `(${backups.length})` : ""}
            description={warnings.join(". ")}
          >
            Backups
          </Header>
        }
        ariaLabels={{ tableLabel: "Backups" }}
        source={{ value: list, problem: null }}
        loadingText="Reading the repository"
        empty="No backups yet"
        items={backups.slice((page - 1) * PAGE_SIZE, page * PAGE_SIZE)}
        trackBy="id"
        columnDefinitions={[
          { header: "Time", cell: ({ atMs }) => momentText(atMs), isRowHeader: true },
          { header: "ID", cell: ({ id, isDamaged }) => (isDamaged ? `${id} (damaged)` : id) },
          { header: "Node", cell: ({ takenOn }) => takenOn },
          { header: "Size", cell: ({ bytes }) => bytesText(bytes) },
          { header: "New data", cell: ({ addedBytes }) => bytesText(addedBytes) },
          { header: "Action", cell: restoreButton },
        ]}
        pagination={
          <Pagination
            ariaLabels={PAGE_LABELS}
            currentPageIndex={page}
            pagesCount={Math.ceil(backups.length / PAGE_SIZE)}
            onChange={({ detail }) => setPage(detail.currentPageIndex)}
          />
        }
      />
      {chosen !== null && (
        <RestoreDialog
          module={module}
          {...chosen}
          onStarted={onStarted}
          onClose={() => setChosen(null)}
        />
      )}
    </SpaceBetween>
  );
}
