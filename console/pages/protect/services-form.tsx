import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import ColumnLayout from "@cloudscape-design/components/column-layout";
import Container from "@cloudscape-design/components/container";
import Form from "@cloudscape-design/components/form";
import FormField from "@cloudscape-design/components/form-field";
import Header from "@cloudscape-design/components/header";
import Input from "@cloudscape-design/components/input";
import RadioGroup from "@cloudscape-design/components/radio-group";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import Textarea from "@cloudscape-design/components/textarea";
import type { ReactNode } from "react";
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { jobTitle } from "#model/jobs/job-text.ts";
import { isSyncMode, SYNC_MODE_TEXTS, SYNC_MODES } from "#model/replication/sync-modes.ts";
import { AdminButton } from "../../shell/admin-button.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import type { Request } from "../../shell/use-request.ts";
import { type ProtectForm, withNode } from "../../view/protect-form.ts";
import { ServicesTable } from "./services-table.tsx";

interface ServicesFormProps {
  readonly nodes: readonly string[];
  readonly form: ProtectForm;
  readonly request: Request;
  readonly runningJob: ReceivedJob | undefined;
  readonly onChange: (form: ProtectForm) => void;
  readonly onSubmit: () => void;
}

const choices = (nodes: readonly string[]) => nodes.map((id) => ({ value: id, label: id }));

const MODES = SYNC_MODES.toReversed().map((mode) => ({
  value: mode,
  label: mode === "disk" ? "disk (recommended)" : mode,
  description: SYNC_MODE_TEXTS[mode],
}));

export function ServicesForm(props: ServicesFormProps): ReactNode {
  const { nodes, form, request, runningJob, onChange, onSubmit } = props;
  const text = (name: "vip" | "name" | "add" | "exclude") => ({
    value: form[name],
    onChange: ({ detail }: { detail: { value: string } }) =>
      onChange({ ...form, [name]: detail.value }),
  });
  const submit = (
    <Button
      variant="primary"
      loading={request.isSending}
      loadingText="Inspecting"
      disabled={form.units.length === 0}
      disabledReason="Select a node and a service."
      onClick={onSubmit}
    >
      Inspect
    </Button>
  );
  return (
    <Form actions={submit}>
      <SpaceBetween size="l">
        {runningJob && (
          <Alert action={<AdminButton href={`?job=${runningJob.id}`}>Show</AdminButton>}>
            {jobTitle(runningJob)} is running.
          </Alert>
        )}
        <Container header={<Header variant="h2">Nodes</Header>}>
          <ColumnLayout columns={2}>
            <FormField
              label="Node with the data"
              description="Its files are copied to the standby."
            >
              <RadioGroup
                value={form.node}
                items={choices(nodes)}
                onChange={({ detail }) => onChange(withNode(form, detail.value, nodes))}
              />
            </FormField>
            {form.node !== null && (
              <FormField label="Standby" description="It gets the application, and may be empty.">
                <RadioGroup
                  value={form.standby}
                  items={choices(nodes.filter((id) => id !== form.node))}
                  onChange={({ detail }) => onChange({ ...form, standby: detail.value })}
                />
              </FormField>
            )}
          </ColumnLayout>
        </Container>
        {form.node !== null && (
          <ServicesTable
            key={form.node}
            node={form.node}
            selected={form.units}
            onSelect={(units) => onChange({ ...form, units })}
          />
        )}
        <Container header={<Header variant="h2">Settings</Header>}>
          <ColumnLayout columns={2}>
            <FormField label="Virtual IP" description="Not needed behind a load balancer.">
              <Input {...text("vip")} />
            </FormField>
            <FormField label="Module name" description="By default, the first service's name.">
              <Input {...text("name")} />
            </FormField>
            <FormField label="Additional paths" description="Optional, one path per line.">
              <Textarea rows={2} {...text("add")} />
            </FormField>
            <FormField label="Excluded paths" description="Optional, one path per line.">
              <Textarea rows={2} {...text("exclude")} />
            </FormField>
            <FormField label="Replication mode">
              <RadioGroup
                value={form.sync}
                items={MODES}
                onChange={({ detail: { value } }) =>
                  isSyncMode(value) && onChange({ ...form, sync: value })
                }
              />
            </FormField>
          </ColumnLayout>
        </Container>
        {request.progress !== null && (
          <StatusIndicator type="loading">{request.progress}</StatusIndicator>
        )}
        <ProblemAlert problem={request.problem} />
      </SpaceBetween>
    </Form>
  );
}
