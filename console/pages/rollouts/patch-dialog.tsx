import Box from "@cloudscape-design/components/box";
import Input from "@cloudscape-design/components/input";
import RadioGroup from "@cloudscape-design/components/radio-group";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Textarea from "@cloudscape-design/components/textarea";
import { type ReactNode, useState } from "react";
import { useNavigate } from "react-router";
import { RebootPolicy } from "#model/contract/jobs/patching.ts";
import { patchApi } from "#model/contract/routes/job.ts";
import { Field } from "../../shell/form.tsx";
import {
  fleetCommandOf,
  newPatchForm,
  type PatchForm,
  patchRequestOf,
} from "../../view/fleet-job-form.ts";
import { JobDialog } from "../jobs/job-dialog.tsx";
import { FleetFields, hasClusters } from "./fleet-fields.tsx";

const REBOOT_CHOICES = [
  { value: "auto", label: "If the packages require it" },
  { value: "always", label: "Always" },
  { value: "never", label: "Never" },
];

const SCOPES = [
  { value: "all", label: "Machines and nodes" },
  { value: "nodes", label: "Only nodes" },
  { value: "machines", label: "Only machines" },
  { value: "machine", label: "One machine" },
] as const;

const IN_MACHINES = "A machine changes while it serves, and a reboot disconnects its clients.";
const ON_NODES =
  "One node at a time upgrades its packages. Mirrors switch over, which disconnects their clients.";

interface PatchDialogProps {
  /** Without it, the user chooses the clusters. */
  readonly clusterId?: string;
  /** The cluster's machines. */
  readonly machines?: readonly string[];
  /** Patches only this machine. */
  readonly machine?: string;
  readonly onClose: () => void;
}

export function PatchDialog({
  clusterId,
  machines,
  machine,
  onClose,
}: PatchDialogProps): ReactNode {
  const navigate = useNavigate();
  const [form, setForm] = useState(newPatchForm(clusterId, machine));
  const change = (fields: Partial<PatchForm>): void => setForm({ ...form, ...fields });
  const { scope } = form;
  const request = patchRequestOf(form);
  const changesMachines = scope !== "nodes" && machines?.length !== 0;
  const changesNodes = scope === "all" || scope === "nodes";
  return (
    <JobDialog
      title={`Patch ${machine ?? clusterId ?? "clusters"}`}
      button="Patch"
      route={patchApi.start}
      params={{}}
      body={hasClusters(form) && request.module !== "" ? request : null}
      commandLine={fleetCommandOf("patch", request)}
      onStarted={({ id }) => void navigate(`/patches/${id}`)}
      onClose={onClose}
    >
      <SpaceBetween size="m">
        <Box variant="p">
          {changesMachines && IN_MACHINES} {changesNodes && ON_NODES} The patch stops at the first
          failure.
        </Box>
        {machine === undefined && machines?.length !== 0 && (
          <Field name="only" label="Scope">
            <RadioGroup
              items={SCOPES}
              value={scope}
              onChange={({ detail }) =>
                change({
                  scope: SCOPES.find(({ value }) => value === detail.value)?.value ?? scope,
                })
              }
            />
          </Field>
        )}
        {machine === undefined && scope === "machine" && (
          <MachineField machines={machines} form={form} onChange={change} />
        )}
        {scope === "machine" && <DeliveryFields form={form} onChange={change} />}
        <FleetFields
          isFleet={clusterId === undefined}
          kind="patch"
          rehearsal={changesMachines ? "Rehearse the change in a copy of each machine" : null}
          form={form}
          onChange={change}
        />
        <Field name="reboot" label="Reboot">
          <RadioGroup
            items={REBOOT_CHOICES}
            value={form.reboot}
            onChange={({ detail }) => change({ reboot: RebootPolicy.parse(detail.value) })}
          />
        </Field>
      </SpaceBetween>
    </JobDialog>
  );
}

interface FieldsProps {
  readonly form: PatchForm;
  readonly onChange: (change: Partial<PatchForm>) => void;
}

function MachineField(props: FieldsProps & { machines: readonly string[] | undefined }): ReactNode {
  const { machines, form, onChange } = props;
  const control = {
    value: form.machine,
    onChange: ({ detail }: { detail: { value: string } }) => onChange({ machine: detail.value }),
  };
  return machines === undefined ? (
    <Field name="module" label="Machine" description="Every selected cluster must have it.">
      <Input {...control} />
    </Field>
  ) : (
    <Field name="module" label="Machine">
      <RadioGroup items={machines.map((id) => ({ value: id, label: id }))} {...control} />
    </Field>
  );
}

function DeliveryFields({ form, onChange }: FieldsProps): ReactNode {
  return (
    <SpaceBetween size="m">
      <Field
        name="packages"
        label="Packages"
        description="Optional. Without packages and a script, the patch installs all upgrades."
      >
        <Input
          placeholder="shop=2.1 libshop"
          spellcheck={false}
          value={form.packages}
          onChange={({ detail }) => onChange({ packages: detail.value })}
        />
      </Field>
      <Field
        name="script"
        label="Script"
        description="Optional. Runs as root in the machine, after the packages are installed."
      >
        <Textarea
          rows={4}
          spellcheck={false}
          value={form.script}
          onChange={({ detail }) => onChange({ script: detail.value })}
        />
      </Field>
    </SpaceBetween>
  );
}
