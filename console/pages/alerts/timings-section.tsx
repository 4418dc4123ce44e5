import ColumnLayout from "@cloudscape-design/components/column-layout";
import Container from "@cloudscape-design/components/container";
import FormField from "@cloudscape-design/components/form-field";
import Header from "@cloudscape-design/components/header";
import Select from "@cloudscape-design/components/select";
import { alertApi } from "#model/contract/routes/alert.ts";
import type { AlertTimings } from "#model/contract/status/alerts.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { useDenial } from "../../shell/permissions.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { useSession } from "../../shell/session.tsx";
import { useRequest } from "../../shell/use-request.ts";
import { durationText } from "../../view/format.ts";

const FIELDS = [
  {
    name: "unprotectedAfterMs",
    label: "Alert when Unprotected for",
    description: "A resync counts as Unprotected.",
    seconds: [30, 60, 300, 900, 3_600, 14_400],
  },
  {
    name: "groupWindowMs",
    label: "Grouping window",
    description: "Collects warnings and recoveries. Critical alerts never wait.",
    seconds: [0, 30, 60, 300, 900],
  },
] as const;

const optionOf = (ms: number) => ({ value: `${ms}`, label: ms === 0 ? "0 s" : durationText(ms) });

export function TimingsSection({
  timings,
  onSaved,
}: {
  readonly timings: AlertTimings;
  readonly onSaved: () => Promise<void>;
}) {
  const { clusterId } = useCluster();
  const { api } = useSession();
  const isReadOnly = useDenial()(alertApi.setTimings) !== null;
  const request = useRequest(api);
  const save = async (changed: AlertTimings) => {
    await request.send(alertApi.setTimings, { c: clusterId, body: changed });
    await onSaved();
  };
  return (
    <Container
      header={
        <Header variant="h2" description="Changes by an admin apply immediately.">
          Timing
        </Header>
      }
      footer={request.problem !== null && <ProblemAlert problem={request.problem} />}
    >
      <ColumnLayout columns={2}>
        {FIELDS.map(({ name, label, description, seconds }) => (
          <FormField key={name} label={label} description={description}>
            <Select
              readOnly={isReadOnly}
              options={seconds.map((value) => optionOf(value * 1000))}
              selectedOption={optionOf(timings[name])}
              onChange={({ detail }) =>
                void save({ ...timings, [name]: Number(detail.selectedOption.value) })
              }
            />
          </FormField>
        ))}
      </ColumnLayout>
    </Container>
  );
}
