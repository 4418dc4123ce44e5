import Alert from "@cloudscape-design/components/alert";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState } from "react";
import { commandPermission } from "#model/contract/access/permissions.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { ModuleEditor } from "./module-editor.tsx";
import { UninstallDialog } from "./uninstall-dialog.tsx";
import { useUnsavedDraft } from "./use-unsaved-draft.ts";
import { VersionDialog } from "./version-dialog.tsx";
import { VersionsTable } from "./versions-table.tsx";

/** A module's versions, and the editor that creates the next one. */
export function ConfigurationTab({ module }: { readonly module: ModuleView }) {
  const { clusterId } = useCluster();
  const [target, setTarget] = useState<number | null>(null);
  const [, keepDraft] = useUnsavedDraft(`${clusterId}/${module.id}`);
  const [isUninstalling, setUninstalling] = useState(false);
  const { active = module.configuration.version, pending = null } = module.versions ?? {};
  return (
    <SpaceBetween size="l">
      {pending !== null && (
        <Alert
          header={`Version ${pending} is pending`}
          action={
            <GatedButton
              requires={commandPermission({ kind: "restart", version: active })}
              onClick={() => setTarget(active)}
            >
              Discard version {pending}
            </GatedButton>
          }
        >
          Version {active} stays active until you apply it or restart the module.
        </Alert>
      )}
      <VersionsTable
        module={module}
        onSelect={setTarget}
        actions={
          <GatedButton requires={moduleApi.remove} onClick={() => setUninstalling(true)}>
            Uninstall module
          </GatedButton>
        }
      />
      <ModuleEditor
        key={`editor ${module.configuration.version}`}
        module={module}
        onPending={setTarget}
      />
      {target !== null && (
        <VersionDialog
          key={`dialog ${target}`}
          module={module}
          version={target}
          onClose={() => setTarget(null)}
        />
      )}
      {isUninstalling && (
        <UninstallDialog
          module={module}
          onUninstalled={() => keepDraft(null)}
          onClose={() => setUninstalling(false)}
        />
      )}
    </SpaceBetween>
  );
}
