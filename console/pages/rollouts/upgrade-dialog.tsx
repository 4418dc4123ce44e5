import Box from "@cloudscape-design/components/box";
import Checkbox from "@cloudscape-design/components/checkbox";
import { type ReactNode, useState } from "react";
import { useNavigate } from "react-router";
import { upgradeApi } from "#model/contract/routes/job.ts";
import { JobDialog } from "../jobs/job-dialog.tsx";
import { ClustersField } from "./clusters-field.tsx";
import { whyTooMany } from "./use-whole-fleet.ts";

interface UpgradeDialogProps {
  /** Without it, the user chooses the clusters. */
  readonly clusterId?: string;
  readonly onClose: () => void;
}

export function UpgradeDialog({ clusterId, onClose }: UpgradeDialogProps): ReactNode {
  const navigate = useNavigate();
  const [clusters, setClusters] = useState(clusterId === undefined ? [] : [clusterId]);
  const [rehearse, setRehearse] = useState(true);
  const isComplete = clusters.length > 0 && whyTooMany(clusters.length) === null;
  return (
    <JobDialog
      title={`Upgrade ${clusterId ?? "clusters"}`}
      button="Upgrade"
      route={upgradeApi.start}
      params={{}}
      body={isComplete ? { clusters, rehearse } : null}
      commandLine={`mirrorfarm upgrade --clusters ${clusters.join(",") || "NAME"}${rehearse ? "" : " --no-rehearsal"}`}
      onStarted={({ id }) => void navigate(`/upgrades/${id}`)}
      onClose={onClose}
    >
      <Box variant="p">
        The nodes and templates get the control plane's release. Mirrors switch over once, which
        disconnects their clients. The upgrade stops at the first failure.
      </Box>
      {clusterId === undefined && (
        <ClustersField
          route={upgradeApi.start}
          clusters={clusters}
          description="The first that you select is upgraded first, alone."
          onChange={setClusters}
        />
      )}
      <Checkbox checked={rehearse} onChange={({ detail }) => setRehearse(detail.checked)}>
        Rehearse before each switchover
      </Checkbox>
    </JobDialog>
  );
}
