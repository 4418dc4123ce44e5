/** Brings back the files from before a restore, which its set holds. */
import Alert from "@cloudscape-design/components/alert";
import type { ButtonProps } from "@cloudscape-design/components/button";
import Input from "@cloudscape-design/components/input";
import { type ReactNode, useState } from "react";
import { useSearchParams } from "react-router";
import { type SetOnNode, setToUndo, undoArguments } from "#model/backup/undo-restore.ts";
import { backupApi } from "#model/contract/routes/backup.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { Age } from "../../shell/badges.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { CommandLine } from "../../shell/command-line.tsx";
import { Dialog } from "../../shell/dialog.tsx";
import { Field } from "../../shell/form.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { useSession } from "../../shell/session.tsx";
import { useRequest } from "../../shell/use-request.ts";
import { momentText } from "../../view/format.ts";

interface UndoProps {
  readonly module: ModuleView;
  readonly set: SetOnNode;
  /** By default opens the Backups tab, which shows the job. */
  readonly onStarted?: (() => void) | undefined;
}

/** Names the last change of primary while it is a restore that can be undone. */
export function RestoreNotice({ module, onStarted }: Omit<UndoProps, "set">): ReactNode {
  const { lastFailover: last, job } = module;
  const set = setToUndo(module, last);
  if (last?.restore === undefined || set === undefined || job !== undefined) return null;
  return (
    <Alert action={<UndoButton module={module} set={set} onStarted={onStarted} />}>
      <div className="any-text">
        {last.restore.text}, <Age atMs={last.startedAtMs} />. The previous files are set aside on{" "}
        {set.nodeId} until you purge them.
      </div>
    </Alert>
  );
}

export function UndoButton({
  module,
  set,
  onStarted,
  ...button
}: UndoProps & Pick<ButtonProps, "variant" | "ariaLabel">): ReactNode {
  const [isOpen, setIsOpen] = useState(false);
  const [, setSearch] = useSearchParams();
  return (
    <>
      <GatedButton {...button} requires={backupApi.restore} onClick={() => setIsOpen(true)}>
        Undo restore
      </GatedButton>
      {isOpen && (
        <UndoDialog
          module={module}
          set={set}
          onStarted={onStarted ?? (() => setSearch({ tab: "backups" }))}
          onClose={() => setIsOpen(false)}
        />
      )}
    </>
  );
}

function UndoDialog({
  module: { id },
  set,
  onStarted,
  onClose,
}: UndoProps & { readonly onClose: () => void }): ReactNode {
  const { clusterId } = useCluster();
  const request = useRequest(useSession().api);
  const [confirm, setConfirm] = useState("");
  const send = async () => {
    const body = { undo: set.id, node: set.nodeId, confirm };
    if ((await request.send(backupApi.restore, { c: clusterId, m: id, body })) === null) return;
    onClose();
    onStarted?.();
  };
  return (
    <Dialog
      title={`Undo the restore of ${momentText(set.atMs)}`}
      button="Undo restore"
      request={request}
      isIncomplete={confirm !== id}
      onSend={() => void send()}
      onClose={onClose}
    >
      <Alert type="warning">
        This stops {id} and replaces its data on both nodes with the files from before that restore.
        All changes since then leave the service, and are set aside until you purge them.
      </Alert>
      <Field name="confirm" label={`Type ${id} to confirm`}>
        <Input
          value={confirm}
          autoComplete={false}
          spellcheck={false}
          onChange={({ detail }) => setConfirm(detail.value)}
        />
      </Field>
      <CommandLine line={`mirrorfarm --cluster ${clusterId} ${undoArguments(id, set)}`} />
    </Dialog>
  );
}
