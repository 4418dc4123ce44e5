import RadioGroup from "@cloudscape-design/components/radio-group";
import Textarea from "@cloudscape-design/components/textarea";
import { type ReactNode, useState } from "react";
import { REPAIR_PATHS_MAX, RepairPaths } from "#model/contract/status/comparison.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { OperationResult, useFollowedAction } from "../../actions/use-followed-action.tsx";
import { Dialog } from "../../shell/dialog.tsx";
import { Field } from "../../shell/form.tsx";
import { differingPaths } from "../../view/comparison-view.ts";

interface RepairDialogProps {
  readonly module: ModuleView;
  readonly onClose: () => void;
}

export function RepairDialog({ module, onClose }: RepairDialogProps): ReactNode {
  const { operation, request, send } = useFollowedAction();
  const [text, setText] = useState(differingPaths(module).join("\n"));
  const [dataFrom, setDataFrom] = useState("");
  const paths = text.split("\n").filter((line) => line.trim() !== "");
  const isDone = operation?.state === "done";
  return (
    <Dialog
      title={`Repair files of ${module.id}`}
      button={isDone ? "Done" : "Repair"}
      request={request}
      isIncomplete={dataFrom === "" || !RepairPaths.safeParse(paths).success}
      onSend={isDone ? onClose : () => void send(module.id, { kind: "repair", dataFrom, paths })}
      onClose={onClose}
    >
      <Field
        name="paths"
        label="Paths"
        constraintText={`Up to ${REPAIR_PATHS_MAX} absolute paths, one per line. A directory stands for everything below it.`}
      >
        <Textarea
          value={text}
          spellcheck={false}
          onChange={({ detail }) => setText(detail.value)}
        />
      </Field>
      <Field
        name="dataFrom"
        label="Node with the correct version"
        description="The application keeps running. The other node's version is set aside."
      >
        <RadioGroup
          value={dataFrom}
          items={module.nodes.map(({ nodeId }) => ({ value: nodeId, label: nodeId }))}
          onChange={({ detail }) => setDataFrom(detail.value)}
        />
      </Field>
      <OperationResult operation={operation} />
    </Dialog>
  );
}
