import Alert from "@cloudscape-design/components/alert";
import Checkbox from "@cloudscape-design/components/checkbox";
import FormField from "@cloudscape-design/components/form-field";
import Input from "@cloudscape-design/components/input";
import RadioGroup from "@cloudscape-design/components/radio-group";
import { useState } from "react";
import type { ListedBackup } from "#model/contract/jobs/backup-lists.ts";
import type { RestoreRequest } from "#model/contract/jobs/backups.ts";
import { backupApi } from "#model/contract/routes/backup.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { Dialog } from "../../shell/dialog.tsx";
import { Field } from "../../shell/form.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { useSession } from "../../shell/session.tsx";
import { useRequest } from "../../shell/use-request.ts";
import { momentText } from "../../view/format.ts";
import { isMachine } from "../../view/machine-facts.ts";
import { useBackups } from "./use-backups.ts";

interface RestoreDialogProps {
  readonly module: ModuleView;
  readonly backup: ListedBackup;
  /** A time in the backup's window. */
  readonly atMs?: number;
  readonly onStarted: () => void;
  readonly onClose: () => void;
}

function PathNotes({
  module,
  backupId,
}: {
  readonly module: ModuleView;
  readonly backupId: string;
}) {
  const list = useBackups(module, backupId);
  if (list?.ok === false)
    return <ProblemAlert header="Could not check the backup's paths" problem={list.error} />;
  return list?.ok ? (list.value.notes ?? []).join(" ") : null;
}

export function RestoreDialog({ module, backup, atMs, onStarted, onClose }: RestoreDialogProps) {
  const { clusterId } = useCluster();
  const request = useRequest(useSession().api);
  const [destination, setDestination] = useState("directory");
  const [typed, setTyped] = useState("");
  const [path, setPath] = useState("");
  const [discard, setDiscard] = useState(false);
  const isInPlace = destination === "module";
  const node = backup.nodes.find((id) => id === module.witness?.primary) ?? backup.nodes[0];
  const send = async () => {
    const body: RestoreRequest = {
      backupId: backup.id,
      atMs,
      node,
      discard: (isInPlace && discard) || undefined,
      path: (!isInPlace && path.trim()) || undefined,
      [isInPlace ? "confirm" : "to"]: typed,
    };
    const input = { c: clusterId, m: module.id, body };
    if ((await request.send(backupApi.restore, input)) === null) return;
    onStarted();
    onClose();
  };
  return (
    <Dialog
      title={
        atMs === undefined
          ? `Restore the backup of ${momentText(backup.atMs)}`
          : `Restore to ${momentText(atMs)}`
      }
      button="Restore"
      request={request}
      isIncomplete={isInPlace ? typed !== module.id : typed === ""}
      onSend={() => void send()}
      onClose={onClose}
    >
      <FormField label="Destination">
        <RadioGroup
          value={destination}
          items={[
            { value: "directory", label: "To a directory" },
            { value: "module", label: "In place" },
          ]}
          onChange={({ detail }) => {
            setDestination(detail.value);
            setTyped("");
          }}
        />
      </FormField>
      {isInPlace && (
        <>
          <Alert type="warning">
            This stops {module.id} and replaces its data on both nodes.{" "}
            {discard
              ? "The present files are given up, so an undo may be impossible."
              : "The present files are set aside until you purge them."}{" "}
            <PathNotes module={module} backupId={backup.id} />
          </Alert>
          <Checkbox checked={discard} onChange={({ detail }) => setDiscard(detail.checked)}>
            Give up the present files if the disks are too small for both versions
          </Checkbox>
        </>
      )}
      <Field
        name={isInPlace ? "confirm" : "to"}
        label={isInPlace ? `Type ${module.id} to confirm` : `New directory on ${node}`}
      >
        <Input
          value={typed}
          autoComplete={false}
          spellcheck={false}
          onChange={({ detail }) => setTyped(detail.value)}
        />
      </Field>
      {!isInPlace && (
        <Field
          name="path"
          label="File or folder - optional"
          description={`Restores only this path${isMachine(module) ? " inside the machine" : ""}.`}
        >
          <Input
            value={path}
            autoComplete={false}
            spellcheck={false}
            onChange={({ detail }) => setPath(detail.value)}
          />
        </Field>
      )}
    </Dialog>
  );
}
