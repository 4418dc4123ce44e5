import Input from "@cloudscape-design/components/input";
import SegmentedControl from "@cloudscape-design/components/segmented-control";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { type ReactNode, useState } from "react";
import { JournalUnit } from "#model/contract/agent/node-queries.ts";

interface LogSourceProps {
  /** Undefined: the module's log. Empty: the machine's whole journal. */
  readonly unit: string | undefined;
  readonly onChange: (unit: string | undefined) => void;
}

/** Chooses between a machine's module log and its journal. */
export function LogSource({ unit, onChange }: LogSourceProps): ReactNode {
  const [text, setText] = useState("");
  const name = text.trim();
  const isValid = name === "" || JournalUnit.safeParse(name).success;
  const apply = (): void => onChange(isValid ? name : (unit ?? ""));
  return (
    <SpaceBetween direction="horizontal" size="s">
      <SegmentedControl
        label="Log source"
        selectedId={unit === undefined ? "module" : "journal"}
        options={[
          { id: "module", text: "Module log" },
          { id: "journal", text: "Machine's journal" },
        ]}
        onChange={({ detail }) => (detail.selectedId === "module" ? onChange(undefined) : apply())}
      />
      {unit !== undefined && (
        <Input
          value={text}
          invalid={!isValid}
          ariaLabel="Unit"
          placeholder="Unit, such as nginx"
          onChange={({ detail }) => setText(detail.value)}
          onBlur={apply}
          onKeyDown={({ detail }) => detail.key === "Enter" && apply()}
        />
      )}
    </SpaceBetween>
  );
}
