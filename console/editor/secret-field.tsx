import Button from "@cloudscape-design/components/button";
import Input from "@cloudscape-design/components/input";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ModuleParameter } from "#model/contract/cluster/drafts.ts";
import { type Draft, originalValue, parameterValue, withValue } from "./draft.ts";

interface SecretFieldProps {
  readonly parameter: ModuleParameter;
  readonly draft: Draft;
  /** Null: read-only. */
  readonly onChange: ((draft: Draft) => void) | null;
}

/** The console never has the stored value, so an empty field keeps it. */
export function SecretField({ parameter, draft, onChange }: SecretFieldProps) {
  const { name } = parameter;
  const isSet = parameterValue(draft, name) !== "";
  return (
    <SpaceBetween size="xxs">
      <Input
        type="password"
        value={draft.values.get(name) ?? ""}
        readOnly={onChange === null}
        placeholder={isSet ? "Set (hidden)" : "Not set"}
        autoComplete="new-password"
        onChange={({ detail }) =>
          onChange?.(withValue(draft, name, detail.value || originalValue(draft, name)))
        }
      />
      {isSet && parameter.default === "" && onChange !== null && (
        <Button
          variant="inline-link"
          formAction="none"
          onClick={() => onChange(withValue(draft, name, ""))}
        >
          Clear {name}
        </Button>
      )}
    </SpaceBetween>
  );
}
