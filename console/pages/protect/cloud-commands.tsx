/** These protections create cloud resources with the user's own credentials, which only the CLI has. */
import Box from "@cloudscape-design/components/box";
import ExpandableSection from "@cloudscape-design/components/expandable-section";
import FormField from "@cloudscape-design/components/form-field";
import Input from "@cloudscape-design/components/input";
import RadioGroup from "@cloudscape-design/components/radio-group";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { type ReactNode, useState } from "react";
import { useCluster } from "../../shell/cluster-context.tsx";
import { CommandLine } from "../../shell/command-line.tsx";
import {
  CLOUD_VMS,
  type Cloud,
  cloudVmCommandOf,
  commandLineOf,
  obstacleOf,
  type ProtectForm,
} from "../../view/protect-form.ts";

const CLOUDS = Object.keys(CLOUD_VMS) as readonly Cloud[];

/** Needs no node, because the command creates a cluster. */
export function CloudVmCommand(): ReactNode {
  const [cloud, setCloud] = useState<Cloud>("aws");
  const [vm, setVm] = useState("");
  return (
    <ExpandableSection variant="container" headerText="The server is a cloud VM">
      <SpaceBetween size="m">
        <Box>
          This command creates a new cluster of two VMs, which take over the VM's system and public
          address. Run it where you are signed in to the cloud. It shows its plan first.
        </Box>
        <FormField label="Cloud">
          <RadioGroup
            value={cloud}
            items={CLOUDS.map((value) => ({ value, label: CLOUD_VMS[value].label }))}
            onChange={({ detail }) => setCloud(CLOUDS.find((one) => one === detail.value) ?? cloud)}
          />
        </FormField>
        <FormField label="VM">
          <Input
            placeholder={CLOUD_VMS[cloud].form}
            value={vm}
            onChange={({ detail }) => setVm(detail.value)}
          />
        </FormField>
        <CommandLine line={cloudVmCommandOf(cloud, vm)} />
      </SpaceBetween>
    </ExpandableSection>
  );
}

export function CloudAddressCommand({ form }: { readonly form: ProtectForm }): ReactNode {
  const { clusterId } = useCluster();
  return (
    <ExpandableSection variant="container" headerText="The nodes are cloud VMs">
      <SpaceBetween size="m">
        <Box>
          A cloud network ignores a virtual IP. This command protects your selection, and creates an
          internal load balancer for it. Run it where you are signed in to the cloud.
        </Box>
        {obstacleOf(form) ?? <CommandLine line={commandLineOf(clusterId, form, true)} />}
      </SpaceBetween>
    </ExpandableSection>
  );
}
