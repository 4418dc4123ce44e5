import Alert from "@cloudscape-design/components/alert";
import Checkbox from "@cloudscape-design/components/checkbox";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { type ReactNode, useState } from "react";
import { useNavigate } from "react-router";
import { moduleApi } from "#model/contract/routes/module.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { uninstalledMachine } from "#model/machine/standalone/way-out.ts";
import { stopSecondary } from "../../api/stop-secondary.ts";
import { byPosition } from "../../shell/by-position.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { DeleteDialog } from "../../shell/delete-dialog.tsx";
import { showFailure } from "../../shell/failure-notice.tsx";
import { modulePage } from "../../shell/paths.ts";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { useSession } from "../../shell/session.tsx";
import { mayLeaveUnit, uninstallWarnings } from "../../view/uninstall-view.ts";
import { useSource } from "./use-source.ts";

interface UninstallDialogProps {
  readonly module: ModuleView;
  readonly onUninstalled: () => void;
  readonly onClose: () => void;
}

export function UninstallDialog(props: UninstallDialogProps): ReactNode {
  const { module, onUninstalled, onClose } = props;
  const { clusterId, state } = useCluster();
  const { api } = useSession();
  const navigate = useNavigate();
  const { value: source, problem } = useSource(
    module.id,
    module.versions?.active ?? module.configuration.version,
  );
  const [leavesUnit, setLeavesUnit] = useState(true);
  const offersUnit = mayLeaveUnit(source);
  const lastSeq = offersUnit && leavesUnit ? (state?.seq ?? 0) : null;
  const machine = uninstalledMachine(module, lastSeq, source?.values);
  const warnings = uninstallWarnings(module, source, state?.cluster.settings.nodes ?? []);
  const query = leavesUnit ? {} : ({ leaveUnit: "false" } as const);
  const command = leavesUnit
    ? `--cluster ${clusterId} module uninstall ${module.id}`
    : `api DELETE '/v1/clusters/${clusterId}/modules/${module.id}?leaveUnit=false'`;
  const prepare = async (): Promise<void> => {
    const refusal = await stopSecondary(api, clusterId, module);
    if (refusal !== null) showFailure({ header: "Could not stop the secondary", problem: refusal });
  };
  const leave = (): void => {
    onUninstalled();
    if (machine === null) return void navigate(`/c/${clusterId}`);
    void navigate(`${modulePage(clusterId, module.id)}/uninstalled`, { state: machine });
  };
  return (
    <DeleteDialog
      verb="Uninstall"
      name={module.id}
      consequence={`This stops ${module.id} on all its nodes and deletes its versions. The application's data stays on the nodes' disks.`}
      route={moduleApi.remove}
      input={{ c: clusterId, m: module.id, query }}
      command={`mirrorfarm ${command}`}
      prepare={prepare}
      onDeleted={leave}
      onClose={onClose}
    >
      <SpaceBetween size="m">
        {problem !== null && (
          <ProblemAlert header="Could not check what the uninstall loses" problem={problem} />
        )}
        {byPosition(warnings, (text) => (
          <Alert type="warning">
            <span className="any-text">{text}.</span>
          </Alert>
        ))}
        {machine !== null && offersUnit && (
          <Checkbox
            checked={leavesUnit}
            description="The unit starts the machine at each boot, without Mirrorfarm."
            onChange={({ detail }) => setLeavesUnit(detail.checked)}
          >
            Leave a systemd unit on {machine.primary}
          </Checkbox>
        )}
      </SpaceBetween>
    </DeleteDialog>
  );
}
