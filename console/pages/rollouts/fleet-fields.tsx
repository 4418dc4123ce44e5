import Checkbox from "@cloudscape-design/components/checkbox";
import Input from "@cloudscape-design/components/input";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ReactNode } from "react";
import { ROLLOUT_BATCH } from "#model/contract/jobs/jobs.ts";
import { FLEET_APIS } from "#model/contract/routes/job.ts";
import { Field } from "../../shell/form.tsx";
import type { FleetForm } from "../../view/fleet-job-form.ts";
import { ClustersField } from "./clusters-field.tsx";
import { whyTooMany } from "./use-whole-fleet.ts";

const PARTICIPLES = { patch: "patched", upgrade: "upgraded" } as const;

interface FleetFieldsProps {
  /** False: the cluster is given. */
  readonly isFleet: boolean;
  readonly kind: keyof typeof PARTICIPLES;
  /** The checkbox's label; null if there is nothing to rehearse. */
  readonly rehearsal: string | null;
  readonly form: FleetForm;
  readonly onChange: (change: Partial<FleetForm>) => void;
}

export const hasClusters = ({ clusters }: FleetForm): boolean =>
  clusters.length > 0 && whyTooMany(clusters.length) === null;

/** The fields that a patch and an upgrade share. */
export function FleetFields(props: FleetFieldsProps): ReactNode {
  const { isFleet, kind, rehearsal, form, onChange } = props;
  return (
    <SpaceBetween size="m">
      {isFleet && (
        <ClustersField
          route={FLEET_APIS[kind].start}
          clusters={form.clusters}
          description={`The first that you select is ${PARTICIPLES[kind]} first, alone.`}
          onChange={(clusters) => onChange({ clusters })}
        />
      )}
      {isFleet && (
        <Field name="batch" label="Clusters per wave" description="After the first cluster.">
          <Input
            inputMode="numeric"
            placeholder={`${ROLLOUT_BATCH}`}
            value={form.batch}
            onChange={({ detail }) => onChange({ batch: detail.value })}
          />
        </Field>
      )}
      <div>
        {rehearsal !== null && (
          <Checkbox
            checked={form.rehearse}
            onChange={({ detail }) => onChange({ rehearse: detail.checked })}
          >
            {rehearsal}
          </Checkbox>
        )}
        <Checkbox
          checked={form.ignoreWindows}
          onChange={({ detail }) => onChange({ ignoreWindows: detail.checked })}
        >
          Do not wait for a maintenance window
        </Checkbox>
      </div>
    </SpaceBetween>
  );
}
