import Box from "@cloudscape-design/components/box";
import RadioGroup from "@cloudscape-design/components/radio-group";
import { useState } from "react";
import { useNavigate } from "react-router";
import { RebootPolicy } from "#model/contract/jobs/patching.ts";
import { patchApi } from "#model/contract/routes/job.ts";
import { Field } from "../../shell/form.tsx";
import { JobDialog } from "../jobs/job-dialog.tsx";
import { ClustersField } from "./clusters-field.tsx";
import { whyTooMany } from "./use-whole-fleet.ts";

const REBOOT_CHOICES = [
  { value: "auto", label: "If the packages require it" },
  { value: "always", label: "Always" },
  { value: "never", label: "Never" },
];

interface PatchDialogProps {
  /** Without it, the user chooses the clusters. */
  readonly clusterId?: string;
  readonly onClose: () => void;
}

export function PatchDialog({ clusterId, onClose }: PatchDialogProps) {
  const navigate = useNavigate();
  const isFleet = clusterId === undefined;
  const [clusters, setClusters] = useState(isFleet ? [] : [clusterId]);
  const [reboot, setReboot] = useState<RebootPolicy>("auto");
  const tooMany = whyTooMany(clusters.length);
  return (
    <JobDialog
      title={`Patch ${clusterId ?? "clusters"}`}
      button="Patch"
      route={patchApi.start}
      params={{}}
      body={clusters.length === 0 || tooMany !== null ? null : { clusters, reboot }}
      commandLine={`mirrorfarm patch --clusters ${clusters.join(",") || "NAME"} --reboot ${reboot}`}
      onStarted={({ id }) => void navigate(`/patches/${id}`)}
      onClose={onClose}
    >
      <Box variant="p">
        Machines upgrade their packages, after a rehearsal. Then one node at a time upgrades its
        own. Mirrors switch over, which disconnects their clients. The patch stops at the first
        failure.
      </Box>
      {isFleet && (
        <ClustersField
          route={patchApi.start}
          clusters={clusters}
          description="The first that you select is patched first, alone."
          onChange={setClusters}
        />
      )}
      <Field name="reboot" label="Reboot">
        <RadioGroup
          items={REBOOT_CHOICES}
          value={reboot}
          onChange={({ detail }) => setReboot(RebootPolicy.parse(detail.value))}
        />
      </Field>
    </JobDialog>
  );
}
