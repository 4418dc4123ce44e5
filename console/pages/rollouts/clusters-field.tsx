import Multiselect from "@cloudscape-design/components/multiselect";
import type { ReactNode } from "react";
import type { Permission } from "#model/contract/access/permissions.ts";
import { clusterHealthLabel } from "#model/states/module-health.ts";
import { Field } from "../../shell/form.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { unavailableText } from "../../shell/support.tsx";
import { useWholeFleet, whyTooMany } from "./use-whole-fleet.ts";

interface ClustersFieldProps {
  /** The route that starts the job. */
  readonly route: Permission;
  /** In the order of their selection. */
  readonly clusters: readonly string[];
  readonly description: string;
  readonly onChange: (clusters: string[]) => void;
}

export function ClustersField({
  route,
  clusters,
  description,
  onChange,
}: ClustersFieldProps): ReactNode {
  const { rows, problem } = useWholeFleet(route, true);
  const options = (rows ?? []).map((row) => ({
    value: row.id,
    label: row.id,
    labelTag: clusterHealthLabel(row),
    ...(row.whyNoPatch && { disabled: true, description: unavailableText(row.whyNoPatch) }),
  }));
  const select = (chosen: readonly string[]): void =>
    onChange([...new Set([...clusters.filter((id) => chosen.includes(id)), ...chosen])]);
  return (
    <Field
      name="clusters"
      label="Clusters"
      error={whyTooMany(clusters.length)}
      description={description}
    >
      <Multiselect
        filteringType="auto"
        filteringAriaLabel="Find clusters"
        placeholder={`${clusters.length} of ${options.length} selected`}
        enableSelectAll
        hideTokens
        i18nStrings={{ selectAllText: "Select all" }}
        options={options}
        selectedOptions={options.filter(({ value }) => clusters.includes(value))}
        onChange={({ detail }) => select(detail.selectedOptions.map(({ value = "" }) => value))}
      />
      <ProblemAlert problem={problem} />
    </Field>
  );
}
