import Alert from "@cloudscape-design/components/alert";
import Input from "@cloudscape-design/components/input";
import { type ReactNode, useState } from "react";
import { type SetOnNode, shortSetId } from "#model/backup/undo-restore.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { OperationResult, useFollowedAction } from "../../../actions/use-followed-action.tsx";
import { useCluster } from "../../../shell/cluster-context.tsx";
import { CommandLine } from "../../../shell/command-line.tsx";
import { Dialog } from "../../../shell/dialog.tsx";
import { Field } from "../../../shell/form.tsx";

/** Without `set`, all sets of the node. */
export interface Purged {
  readonly nodeId: string;
  readonly set?: SetOnNode;
}

interface PurgeDialogProps extends Purged {
  readonly module: ModuleView;
  readonly onClose: () => void;
}

/** `replication aside purge`. */
export function PurgeDialog({ module: { id }, nodeId, set, onClose }: PurgeDialogProps): ReactNode {
  const { clusterId } = useCluster();
  const { operation, request, send } = useFollowedAction();
  const [confirm, setConfirm] = useState("");
  const isDone = operation?.state === "done";
  const purge = () =>
    void send(id, { kind: "aside-purge", node: nodeId, aside: { set: set?.id }, confirm });
  const subject = set === undefined ? "all sets" : `set ${shortSetId(set)}`;
  const mayEndUndo = set === undefined || set.restoreJobId !== undefined;
  return (
    <Dialog
      title={`Purge ${subject} on ${nodeId}`}
      button={isDone ? "Done" : "Purge"}
      request={request}
      isIncomplete={confirm !== id}
      onSend={isDone ? onClose : purge}
      onClose={onClose}
    >
      <Alert type="warning">
        This permanently deletes {subject} of {id} on {nodeId}, possibly the only copy of these
        files. {mayEndUndo && "A restore cannot be undone without its set."}
      </Alert>
      <Field name="confirm" label={`Type ${id} to confirm`}>
        <Input
          value={confirm}
          autoComplete={false}
          spellcheck={false}
          onChange={({ detail }) => setConfirm(detail.value)}
        />
      </Field>
      <OperationResult operation={operation} />
      <CommandLine
        line={`mirrorfarm --cluster ${clusterId} replication aside purge ${id} --node ${nodeId}${set === undefined ? "" : ` --set ${shortSetId(set)}`}`}
      />
    </Dialog>
  );
}
