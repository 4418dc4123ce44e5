import ColumnLayout from "@cloudscape-design/components/column-layout";
import ExpandableSection from "@cloudscape-design/components/expandable-section";
import Header from "@cloudscape-design/components/header";
import Input from "@cloudscape-design/components/input";
import Select from "@cloudscape-design/components/select";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Textarea from "@cloudscape-design/components/textarea";
import { sentence } from "../../api/client.ts";
import { Field } from "../../shell/form.tsx";
import { problemAt, type Field as Setting } from "../../view/driver-form.ts";
import type { DriverForm } from "./use-driver-form.ts";

/** The driver's own settings, then those of each node and module. */
export function DriverFields({ form }: { readonly form: DriverForm }) {
  const isAdvanced = ({ group, isRequired }: Setting) => group === "" && !isRequired;
  const advanced = form.fields.filter(isAdvanced);
  const groups = Map.groupBy(
    form.fields.filter((field) => !isAdvanced(field)),
    ({ group }) => group,
  );
  const grid = (fields: readonly Setting[]) => (
    <ColumnLayout columns={Math.min(2, fields.length)} minColumnWidth={280}>
      {fields.map((field) => (
        <DriverField key={field.id} field={field} form={form} />
      ))}
    </ColumnLayout>
  );
  return (
    <SpaceBetween size="l">
      {[...groups].map(([group, fields]) => (
        <div key={group}>
          {group !== "" && (
            <Header
              variant="h3"
              description={group.startsWith("Module") && "Leave empty if it has no virtual IP."}
            >
              {group}
            </Header>
          )}
          {grid(fields)}
        </div>
      ))}
      {advanced.length > 0 && (
        <ExpandableSection
          headerText="Identity and endpoint"
          defaultExpanded={advanced.some(({ id }) => form.texts.get(id))}
        >
          {grid(advanced)}
        </ExpandableSection>
      )}
    </SpaceBetween>
  );
}

const FORMATS = { text: "", integer: "", list: "Separate entries with commas.", json: "JSON." };

function DriverField({ field, form }: { readonly field: Setting; readonly form: DriverForm }) {
  const { id, group, label, kind, isRequired, choices, hint, fallback } = field;
  const value = form.texts.get(id) ?? "";
  const error = problemAt(field, form.preflight?.problems ?? []);
  const common = { ariaLabel: group && `${label}, ${group}`, readOnly: form.isReadOnly };
  const input = {
    ...common,
    value,
    placeholder: fallback,
    spellcheck: false,
    onChange: ({ detail }: { detail: { value: string } }) => form.setText(id, detail.value),
  };
  const options = choices.map((choice) => ({ value: choice }));
  return (
    <Field
      name={`addressSettings.${id}`}
      label={isRequired ? label : `${label} (optional)`}
      constraintText={error === undefined && `${hint && `${hint}.`} ${FORMATS[kind]}`}
      error={error !== undefined && sentence(error)}
      stretch
    >
      {choices.length > 0 ? (
        <Select
          {...common}
          options={options}
          selectedOption={{ value: value || fallback }}
          onChange={({ detail }) => form.setText(id, detail.selectedOption.value ?? "")}
        />
      ) : kind === "json" ? (
        <Textarea {...input} rows={6} />
      ) : (
        <Input {...input} />
      )}
    </Field>
  );
}
