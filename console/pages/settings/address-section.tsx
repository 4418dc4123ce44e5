import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import ExpandableSection from "@cloudscape-design/components/expandable-section";
import FormField from "@cloudscape-design/components/form-field";
import Header from "@cloudscape-design/components/header";
import Input from "@cloudscape-design/components/input";
import Select, { type SelectProps } from "@cloudscape-design/components/select";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState } from "react";
import type { AddressDrivers } from "#model/contract/cluster/address-drivers.ts";
import { ModuleName } from "#model/contract/common.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import type { ClusterState } from "../../api/cluster-state.ts";
import { CodeBlock } from "../../shell/code-block.tsx";
import { CommandLine } from "../../shell/command-line.tsx";
import { Dialog } from "../../shell/dialog.tsx";
import { Field, RequestForm } from "../../shell/form.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { useSession } from "../../shell/session.tsx";
import { useRequest } from "../../shell/use-request.ts";
import { fieldError } from "../../view/form-text.ts";
import { DriverFields } from "./driver-fields.tsx";
import { driverOptions } from "./driver-options.ts";
import { PreflightResult } from "./preflight-result.tsx";
import { type DriverForm, useDriverForm } from "./use-driver-form.ts";

interface AddressSectionProps {
  readonly state: ClusterState;
  readonly drivers: AddressDrivers["drivers"];
}

export function AddressSection({ state, drivers }: AddressSectionProps) {
  const form = useDriverForm(state, drivers);
  const [isSaving, setSaving] = useState(false);
  const { preflight, request } = form;
  const groups = driverOptions(drivers.map(({ name }) => name));
  const options = groups.flatMap((group): SelectProps.Option[] => [...group.options]);
  const button = { loading: request.isSending, loadingText: "Checking" };
  const selected = options.find(({ value }) => value === form.driver) ?? null;
  return (
    <Container
      header={
        <Header
          variant="h2"
          description={`Directs clients to the serving node. In use: ${state.cluster.settings.addressDriver}.`}
        >
          Address driver
        </Header>
      }
    >
      <SpaceBetween size="l">
        <RequestForm size="l" problem={request.problem}>
          <Field name="addressDriver" label="Driver" constraintText={selected?.description}>
            <Select
              options={groups}
              selectedOption={selected}
              onChange={({ detail }) => form.setDriver(detail.selectedOption.value ?? form.driver)}
            />
          </Field>
          {form.hasSettings && <DriverFields key={form.driver} form={form} />}
          {form.hasSettings && !form.isReadOnly && <PlannedModule onAdd={form.addModule} />}
          {preflight !== null && <PreflightResult preflight={preflight} />}
          {preflight?.permissions != null && (
            <ExpandableSection headerText="Permissions that the control plane needs">
              <CodeBlock name="policy" text={JSON.stringify(preflight.permissions, null, 2)} />
            </ExpandableSection>
          )}
        </RequestForm>
        <SpaceBetween direction="horizontal" size="xs">
          {form.hasSettings && (
            <GatedButton requires={form.permission} {...button} onClick={() => void form.check()}>
              Run preflight
            </GatedButton>
          )}
          <GatedButton
            requires={form.permission}
            {...button}
            variant="primary"
            onClick={() => void form.check().then(setSaving)}
          >
            Save
          </GatedButton>
        </SpaceBetween>
      </SpaceBetween>
      {isSaving && <SaveDialog state={state} form={form} onClose={() => setSaving(false)} />}
    </Container>
  );
}

function PlannedModule({ onAdd }: { readonly onAdd: (moduleId: string) => void }) {
  const [name, setName] = useState("");
  const error = fieldError(ModuleName, name);
  const add = () => {
    onAdd(name);
    setName("");
  };
  return (
    <FormField
      label="Module that is not installed yet"
      errorText={name !== "" && error}
      secondaryControl={
        <Button disabled={error !== null} onClick={add}>
          Add its settings
        </Button>
      }
    >
      <Input
        value={name}
        placeholder="Module name"
        onChange={(e) => setName(e.detail.value.trim())}
      />
    </FormField>
  );
}

interface SaveDialogProps {
  readonly state: ClusterState;
  readonly form: DriverForm;
  readonly onClose: () => void;
}

function SaveDialog({ state: { clusterId, cluster }, form, onClose }: SaveDialogProps) {
  const request = useRequest(useSession().api);
  const { driver, proposal, preflight } = form;
  const hasFailure = preflight?.findings.some(({ outcome }) => outcome === "red");
  const save = async () => {
    const body = { ...proposal, seenVersion: cluster.version };
    if (await request.send(clusterApi.configure, { c: clusterId, body })) onClose();
  };
  const use = `mirrorfarm --cluster ${clusterId} address use ${driver}`;
  const settings = shellWord(JSON.stringify(proposal.addressSettings ?? {}));
  return (
    <Dialog
      title={`Use ${driver} in ${clusterId}`}
      button={hasFailure ? "Save anyway" : "Save"}
      request={request}
      onSend={() => void save()}
      onClose={onClose}
    >
      <Alert type={hasFailure ? "error" : "info"}>
        {hasFailure && "The preflight failed, so clients may not follow a failover. "}
        The change applies at once, also to running modules.
      </Alert>
      {preflight !== null && form.hasSettings && <PreflightResult preflight={preflight} />}
      <CommandLine line={form.hasSettings ? `echo ${settings} | ${use} --settings -` : use} />
    </Dialog>
  );
}
