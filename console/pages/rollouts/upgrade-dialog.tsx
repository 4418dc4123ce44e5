import Box from "@cloudscape-design/components/box";
import { type ReactNode, useState } from "react";
import { useNavigate } from "react-router";
import { upgradeApi } from "#model/contract/routes/job.ts";
import { fleetCommandOf, newFleetForm, upgradeRequestOf } from "../../view/fleet-job-form.ts";
import { JobDialog } from "../jobs/job-dialog.tsx";
import { FleetFields, hasClusters } from "./fleet-fields.tsx";

interface UpgradeDialogProps {
  /** Without it, the user chooses the clusters. */
  readonly clusterId?: string;
  readonly onClose: () => void;
}

export function UpgradeDialog({ clusterId, onClose }: UpgradeDialogProps): ReactNode {
  const navigate = useNavigate();
  const [form, setForm] = useState(newFleetForm(clusterId));
  const request = upgradeRequestOf(form);
  return (
    <JobDialog
      title={`Upgrade ${clusterId ?? "clusters"}`}
      button="Upgrade"
      route={upgradeApi.start}
      params={{}}
      body={hasClusters(form) ? request : null}
      commandLine={fleetCommandOf("upgrade", request)}
      onStarted={({ id }) => void navigate(`/upgrades/${id}`)}
      onClose={onClose}
    >
      <Box variant="p">
        The nodes and templates get the control plane's release. Mirrors switch over once, which
        disconnects their clients. The upgrade stops at the first failure.
      </Box>
      <FleetFields
        isFleet={clusterId === undefined}
        kind="upgrade"
        rehearsal="Rehearse before each switchover"
        form={form}
        onChange={(change) => setForm({ ...form, ...change })}
      />
    </JobDialog>
  );
}
