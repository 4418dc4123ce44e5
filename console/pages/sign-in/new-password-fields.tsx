import FormField from "@cloudscape-design/components/form-field";
import Input from "@cloudscape-design/components/input";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState } from "react";
import { Field } from "../../shell/form.tsx";

/** A new password and its confirmation. Reports null while it is too short or the two differ. */
export function NewPasswordFields({
  name,
  lengthMin,
  onChange,
}: {
  /** The password's field in the request. */
  readonly name: string;
  readonly lengthMin: number;
  readonly onChange: (password: string | null) => void;
}) {
  const [first, setFirst] = useState("");
  const [second, setSecond] = useState("");
  const update = (password: string, confirmation: string) => {
    setFirst(password);
    setSecond(confirmation);
    onChange(password === confirmation && password.length >= lengthMin ? password : null);
  };
  const isDifferent = second !== "" && !first.startsWith(second);
  return (
    <SpaceBetween size="m">
      <Field
        name={name}
        label="New password"
        constraintText={`At least ${lengthMin} characters. A passphrase of random words works well.`}
      >
        <Input
          type="password"
          value={first}
          autoComplete="new-password"
          onChange={({ detail }) => update(detail.value, second)}
        />
      </Field>
      <FormField
        label="Confirm password"
        {...(isDifferent ? { errorText: "The passwords do not match." } : {})}
      >
        <Input
          type="password"
          value={second}
          autoComplete="new-password"
          onChange={({ detail }) => update(first, detail.value)}
        />
      </FormField>
    </SpaceBetween>
  );
}
