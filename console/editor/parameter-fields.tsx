import Box from "@cloudscape-design/components/box";
import ColumnLayout from "@cloudscape-design/components/column-layout";
import Input from "@cloudscape-design/components/input";
import Select from "@cloudscape-design/components/select";
import type { ModuleParameter } from "#model/contract/cluster/drafts.ts";
import { newModuleValues } from "#model/health/probe-setting.ts";
import { sentence } from "../api/client.ts";
import { Field } from "../shell/form.tsx";
import { type Draft, parameterValue, withValue } from "./draft.ts";
import { SecretField } from "./secret-field.tsx";
import type { Validation } from "./use-validation.ts";

interface ParameterFieldsProps {
  readonly draft: Draft;
  readonly validation: Validation;
  /** False until the user has tried to continue: an empty required field is no error yet. */
  readonly showsMissing?: boolean;
  /** Null: read-only. */
  readonly onChange: ((draft: Draft) => void) | null;
}

function constraintOf({ type, isList, default: fallback }: ModuleParameter): string {
  const kind = `Type: ${type}${isList ? " list, separated by commas" : ""}.`;
  if (fallback === null) return `Required. ${kind}`;
  return fallback === "" ? `Optional. ${kind}` : `${kind} Default: ${fallback}`;
}

export function ParameterFields(props: ParameterFieldsProps) {
  const { draft, validation, showsMissing = true, onChange } = props;
  if (validation.parameters.length === 0) {
    return <Box color="text-body-secondary">This module declares no parameters.</Box>;
  }
  const initial = new Map("template" in draft.base ? newModuleValues(validation.parameters) : []);
  return (
    <ColumnLayout columns={2} minColumnWidth={280}>
      {validation.parameters.map((declared) => {
        const { name, description } = declared;
        const found = validation.discovery?.values[name] ?? initial.get(name);
        const parameter = { ...declared, default: found ?? declared.default };
        const value = parameterValue(draft, name);
        const [error, warning] = ["error", "warning"].map(
          (severity) =>
            validation.problems.find(
              (problem) => problem.parameter === name && problem.severity === severity,
            )?.message,
        );
        return (
          <Field
            name={`values.${name}`}
            key={name}
            label={name}
            description={description}
            constraintText={constraintOf(parameter)}
            error={error !== undefined && (showsMissing || value !== "") && sentence(error)}
            warningText={warning && sentence(warning)}
          >
            {parameter.type === "secret" ? (
              <SecretField parameter={parameter} draft={draft} onChange={onChange} />
            ) : (
              <Control
                parameter={parameter}
                value={value}
                isReadOnly={onChange === null}
                onChange={(text) => onChange?.(withValue(draft, name, text))}
              />
            )}
          </Field>
        );
      })}
    </ColumnLayout>
  );
}

interface ControlProps {
  readonly parameter: ModuleParameter;
  readonly value: string;
  readonly isReadOnly: boolean;
  readonly onChange: (text: string) => void;
}

function Control({ parameter, value, isReadOnly, onChange }: ControlProps) {
  const choices = parameter.type === "switch" ? ["on", "off"] : parameter.choices;
  if (choices.length === 0 || parameter.isList) {
    return (
      <Input
        value={value}
        readOnly={isReadOnly}
        placeholder={parameter.default ?? ""}
        inputMode={
          /^(port|integer)$/.test(parameter.type) && !parameter.isList ? "numeric" : "text"
        }
        autoComplete={false}
        spellcheck={false}
        onChange={({ detail }) => onChange(detail.value)}
      />
    );
  }
  const options = [
    ...(parameter.default === null ? [] : [{ value: "", label: "Default" }]),
    ...choices.map((choice) => ({ value: choice, label: choice })),
  ];
  return (
    <Select
      options={options}
      readOnly={isReadOnly}
      selectedOption={options.find((option) => option.value === value) ?? null}
      onChange={({ detail }) => onChange(detail.selectedOption.value ?? "")}
    />
  );
}
