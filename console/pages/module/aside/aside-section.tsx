/** `replication aside`: the sets that resyncs and restores have left on the nodes. */
import Box from "@cloudscape-design/components/box";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { useLocation } from "react-router";
import { asideSetsOf, type SetOnNode, shortSetId } from "#model/backup/undo-restore.ts";
import { commandPermission } from "#model/contract/access/permissions.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { ASIDE_ANCHOR } from "../../../shell/paths.ts";
import { GatedButton } from "../../../shell/permissions.tsx";
import { Table } from "../../../shell/table.tsx";
import { contentsText, mayHoldLostWrites, unlistedNotes } from "../../../view/aside-view.ts";
import { momentText } from "../../../view/format.ts";
import { UndoButton } from "../../backups/undo-restore.tsx";
import { CopySetDialog } from "./copy-set-dialog.tsx";
import { PurgeDialog, type Purged } from "./purge-dialog.tsx";

const TITLE = "Set-aside files";
const RESTORE = commandPermission({ kind: "aside-restore" });
const PURGE = commandPermission({ kind: "aside-purge" });

export function AsideSection({ module }: { readonly module: ModuleView }): ReactNode {
  const [copied, setCopied] = useState<SetOnNode | null>(null);
  const [purged, setPurged] = useState<Purged | null>(null);
  const section = useRef<HTMLDivElement>(null);
  const location = useLocation();
  useEffect(() => {
    if (location.hash === ASIDE_ANCHOR) section.current?.scrollIntoView();
  }, [location]);
  const sets = asideSetsOf(module);
  const holders = new Set(sets.map(({ nodeId }) => nodeId));
  const actionsOf = (set: SetOnNode) => (
    <SpaceBetween direction="horizontal" size="s">
      {set.restoreJobId !== undefined && (
        <UndoButton
          module={module}
          set={set}
          variant="inline-link"
          ariaLabel={`Undo restore with set ${shortSetId(set)}`}
        />
      )}
      <GatedButton
        requires={RESTORE}
        variant="inline-link"
        ariaLabel={`Restore files of set ${shortSetId(set)}`}
        onClick={() => setCopied(set)}
      >
        Restore files
      </GatedButton>
      <GatedButton
        requires={PURGE}
        variant="inline-link"
        ariaLabel={`Purge set ${shortSetId(set)}`}
        onClick={() => setPurged({ nodeId: set.nodeId, set })}
      >
        Purge
      </GatedButton>
    </SpaceBetween>
  );
  const contentsOf = (set: SetOnNode) => (
    <div className="any-text">
      {contentsText(set)}
      {mayHoldLostWrites(module, set) && (
        <Box>
          <StatusIndicator type="warning">May hold writes that the primary lacks</StatusIndicator>
        </Box>
      )}
    </div>
  );
  const purgeButtons = [...holders].sort().map((nodeId) => (
    <GatedButton key={nodeId} requires={PURGE} onClick={() => setPurged({ nodeId })}>
      Purge all on {nodeId}
    </GatedButton>
  ));
  return (
    <div ref={section}>
      <Table<SetOnNode>
        header={
          <Header
            variant="h2"
            counter={`(${sets.length})`}
            description={[
              "A resync or a restore keeps the files that it replaces, until you purge them.",
              ...unlistedNotes(module),
            ].join(" ")}
            actions={
              <SpaceBetween direction="horizontal" size="xs">
                {purgeButtons}
              </SpaceBetween>
            }
          >
            {TITLE}
          </Header>
        }
        ariaLabels={{ tableLabel: TITLE }}
        empty="No sets are reported"
        items={sets}
        trackBy={({ nodeId, id }) => `${nodeId}/${id}`}
        wrapLines
        columnDefinitions={[
          { header: "Set", cell: shortSetId, isRowHeader: true },
          { header: "Time", cell: ({ atMs }) => momentText(atMs) },
          { header: "Node", cell: ({ nodeId }) => nodeId },
          { header: "Contents", cell: contentsOf },
          { header: "Actions", cell: actionsOf },
        ]}
      />
      {copied && <CopySetDialog module={module} set={copied} onClose={() => setCopied(null)} />}
      {purged && <PurgeDialog module={module} {...purged} onClose={() => setPurged(null)} />}
    </div>
  );
}
