import Multiselect from "@cloudscape-design/components/multiselect";
import type { ReactNode } from "react";
import { clusterHealthLabel } from "#model/states/module-health.ts";
import { Field } from "../../shell/form.tsx";
import { unavailableText } from "../../shell/support.tsx";
import { useWholeFleet, whyTooMany } from "./use-whole-fleet.ts";

interface ClustersFieldProps {
  /** In the order of their selection. */
  readonly clusters: readonly string[];
  readonly description: string;
  readonly onChange: (clusters: string[]) => void;
}

export function ClustersField({ clusters, description, onChange }: ClustersFieldProps): ReactNode {
  const options = (useWholeFleet(true) ?? []).map((row) => ({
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
    </Field>
  );
}
