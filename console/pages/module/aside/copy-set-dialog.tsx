import FormField from "@cloudscape-design/components/form-field";
import Input from "@cloudscape-design/components/input";
import RadioGroup from "@cloudscape-design/components/radio-group";
import { type ReactNode, useState } from "react";
import { type SetOnNode, shortSetId } from "#model/backup/undo-restore.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { OperationResult, useFollowedAction } from "../../../actions/use-followed-action.tsx";
import { useCluster } from "../../../shell/cluster-context.tsx";
import { CommandLine } from "../../../shell/command-line.tsx";
import { Dialog } from "../../../shell/dialog.tsx";
import { Field } from "../../../shell/form.tsx";
import { whyNotInPlace } from "../../../view/aside-view.ts";

interface CopySetDialogProps {
  readonly module: ModuleView;
  readonly set: SetOnNode;
  readonly onClose: () => void;
}

/** `replication aside restore`. */
export function CopySetDialog({ module, set, onClose }: CopySetDialogProps): ReactNode {
  const { clusterId } = useCluster();
  const { operation, request, send } = useFollowedAction();
  const [name, node] = [shortSetId(set), set.nodeId];
  const [destination, setDestination] = useState("directory");
  const [typed, setTyped] = useState(`/root/${module.id}-${name}`);
  const to = destination === "directory" ? typed.trim() : undefined;
  const error = to?.startsWith("/") === false ? "Enter an absolute path." : null;
  const obstacle = whyNotInPlace(module, set);
  const isDone = operation?.state === "done";
  const copy = () =>
    void send(module.id, { kind: "aside-restore", node, aside: { set: set.id, to } });
  return (
    <Dialog
      title={`Restore the files of set ${name}`}
      button={isDone ? "Done" : "Restore"}
      request={request}
      isIncomplete={error !== null}
      onSend={isDone ? onClose : copy}
      onClose={onClose}
    >
      <FormField
        label="Destination"
        description={`The set stays, and no file is overwritten. If a name is taken, the copy is named NAME.aside-${name}.`}
      >
        <RadioGroup
          value={destination}
          items={[
            { value: "directory", label: "To a directory" },
            {
              value: "original",
              label: "To the original paths",
              description: obstacle,
              disabled: obstacle !== null,
            },
          ]}
          onChange={({ detail }) => setDestination(detail.value)}
        />
      </FormField>
      {to !== undefined && (
        <Field name="aside.to" label={`Directory on ${node}`} error={error}>
          <Input
            value={typed}
            autoComplete={false}
            spellcheck={false}
            onChange={({ detail }) => setTyped(detail.value)}
          />
        </Field>
      )}
      <OperationResult operation={operation} />
      <CommandLine
        line={`mirrorfarm --cluster ${clusterId} replication aside restore ${module.id} --node ${node} --set ${name}${to === undefined ? "" : ` --to ${shellWord(to)}`}`}
      />
    </Dialog>
  );
}
