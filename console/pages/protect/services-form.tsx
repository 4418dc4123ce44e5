import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import ColumnLayout from "@cloudscape-design/components/column-layout";
import Container from "@cloudscape-design/components/container";
import Form from "@cloudscape-design/components/form";
import FormField from "@cloudscape-design/components/form-field";
import Header from "@cloudscape-design/components/header";
import Input from "@cloudscape-design/components/input";
import RadioGroup from "@cloudscape-design/components/radio-group";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import Textarea from "@cloudscape-design/components/textarea";
import Tiles from "@cloudscape-design/components/tiles";
import type { ReactNode } from "react";
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { jobApi } from "#model/contract/routes/job.ts";
import { jobTitle } from "#model/jobs/job-text.ts";
import { isSyncMode, SYNC_MODE_TEXTS, SYNC_MODES } from "#model/replication/sync-modes.ts";
import { Field, RequestForm } from "../../shell/form.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import type { Request } from "../../shell/use-request.ts";
import { obstacleOf, type ProtectForm, sizeError, withNode } from "../../view/protect-form.ts";
import { CloudAddressCommand, CloudVmCommand } from "./cloud-commands.tsx";
import { ServicesTable } from "./services-table.tsx";

interface ServicesFormProps {
  readonly nodes: readonly string[];
  readonly form: ProtectForm;
  readonly request: Request;
  readonly runningJob: ReceivedJob | undefined;
  readonly onChange: (form: ProtectForm) => void;
  readonly onSubmit: () => void;
}

type TextName = "from" | "vip" | "vip6" | "name" | "add" | "exclude" | "size" | "data" | "keep";

const choices = (nodes: readonly string[]) => nodes.map((id) => ({ value: id, label: id }));

const SCOPES = [
  {
    value: "server",
    label: "A server (recommended)",
    description:
      "The whole server moves onto the nodes, with its addresses. Its clients stay as they are.",
  },
  {
    value: "machine",
    label: "A node's own system",
    description:
      "All services, files and settings of a node move into a machine with a new address.",
  },
  {
    value: "services",
    label: "Selected services",
    description: "Mirrorfarm finds the data of the services that you select, and replicates it.",
  },
] as const;

const NODE_DESCRIPTIONS = {
  server: "The server is copied to this node.",
  machine: "Its system moves into the machine.",
  services: "Its files are copied to the standby.",
};

const MODES = SYNC_MODES.toReversed().map((mode) => ({
  value: mode,
  label: mode === "disk" ? "disk (recommended)" : mode,
  description: SYNC_MODE_TEXTS[mode],
}));

export function ServicesForm(props: ServicesFormProps): ReactNode {
  const { nodes, form, request, runningJob, onChange, onSubmit } = props;
  const [isMachine, isServer] = [form.scope !== "services", form.scope === "server"];
  const obstacle = obstacleOf(form);
  const text = (name: TextName) => ({
    value: form[name],
    onChange: ({ detail }: { detail: { value: string } }) =>
      onChange({ ...form, [name]: detail.value }),
  });
  const submit = (
    <Button
      variant="primary"
      loading={request.isSending}
      loadingText="Inspecting"
      disabled={obstacle !== null}
      disabledReason={obstacle ?? ""}
      onClick={onSubmit}
    >
      {isServer ? "Next" : "Inspect"}
    </Button>
  );
  return (
    <Form actions={submit}>
      <RequestForm size="l" problem={request.problem}>
        {runningJob && (
          <Alert
            action={
              <GatedButton requires={jobApi.get} href={`?job=${runningJob.id}`}>
                Show
              </GatedButton>
            }
          >
            {jobTitle(runningJob)} is running.
          </Alert>
        )}
        <FormField
          label="Scope"
          description="Choose a server unless only some services should fail over, or the application cannot run in a container."
          stretch
        >
          <Tiles
            columns={3}
            value={form.scope}
            items={SCOPES.map((one) => ({
              ...one,
              disabled: one.value === "services" && nodes.length < 2,
            }))}
            onChange={({ detail }) => {
              const scope = SCOPES.find(({ value }) => value === detail.value)?.value;
              onChange({ ...form, scope: scope ?? form.scope });
            }}
          />
        </FormField>
        {isServer && (
          <Field
            name="address"
            label="Server address"
            description="Its IPv4 address, in the nodes' subnet."
          >
            <Input placeholder="10.0.0.5" {...text("from")} />
          </Field>
        )}
        {isServer && <CloudVmCommand />}
        <Container header={<Header variant="h2">Nodes</Header>}>
          <ColumnLayout columns={2}>
            <Field
              name={isServer ? "node" : "dataFrom"}
              label={isServer ? "Primary" : "Node with the data"}
              description={NODE_DESCRIPTIONS[form.scope]}
            >
              <RadioGroup
                value={form.node}
                items={choices(nodes)}
                onChange={({ detail }) => onChange(withNode(form, detail.value, nodes))}
              />
            </Field>
            {form.node !== null && nodes.length > 1 && (
              <Field
                name="nodes"
                label="Standby"
                description="It gets the application, and may be empty."
              >
                <RadioGroup
                  value={form.standby}
                  items={choices(nodes.filter((id) => id !== form.node))}
                  onChange={({ detail }) => onChange({ ...form, standby: detail.value })}
                />
              </Field>
            )}
          </ColumnLayout>
        </Container>
        {form.node !== null && !isMachine && (
          <ServicesTable
            key={form.node}
            node={form.node}
            selected={form.units}
            onSelect={(units) => onChange({ ...form, units })}
          />
        )}
        <Container header={<Header variant="h2">Settings</Header>}>
          <ColumnLayout columns={2}>
            {!isServer && (
              <Field name="vip" label="Virtual IP" description="Not needed behind a load balancer.">
                <Input {...text("vip")} />
              </Field>
            )}
            {form.scope === "machine" && (
              <Field
                name="machine.vip6"
                label="IPv6 address"
                description="Optional, beside the virtual IP."
              >
                <Input {...text("vip6")} />
              </Field>
            )}
            <Field
              name="name"
              label="Module name"
              description={`By default, ${isMachine ? "the host name" : "the first service's name"}.`}
            >
              <Input {...text("name")} />
            </Field>
            {isMachine && (
              <Field
                name="machine.sizeBytes"
                label="Disk size in GiB"
                description="By default, the used space with room to grow."
                error={sizeError(form)}
              >
                <Input inputMode="numeric" {...text("size")} />
              </Field>
            )}
            {isMachine && (
              <Field
                name="machine.data"
                label="Data directory"
                description="Holds the machine's disk. By default, /srv/machines/NAME."
              >
                <Input {...text("data")} />
              </Field>
            )}
            {isMachine && (
              <Field
                name="machine.keep"
                label="Units that stay"
                description="Optional, one per line. They do not move into the machine."
              >
                <Textarea rows={2} {...text("keep")} />
              </Field>
            )}
            {!isMachine && (
              <Field name="add" label="Additional paths" description="Optional, one path per line.">
                <Textarea rows={2} {...text("add")} />
              </Field>
            )}
            <Field name="exclude" label="Excluded paths" description="Optional, one path per line.">
              <Textarea rows={2} {...text("exclude")} />
            </Field>
            {!isMachine && (
              <Field name="sync" label="Replication mode">
                <RadioGroup
                  value={form.sync}
                  items={MODES}
                  onChange={({ detail: { value } }) =>
                    isSyncMode(value) && onChange({ ...form, sync: value })
                  }
                />
              </Field>
            )}
          </ColumnLayout>
        </Container>
        {!isServer && <CloudAddressCommand form={form} />}
        {request.progress !== null && (
          <StatusIndicator type="loading">{request.progress}</StatusIndicator>
        )}
      </RequestForm>
    </Form>
  );
}
