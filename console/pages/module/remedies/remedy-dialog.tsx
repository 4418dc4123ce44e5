import type { ReactNode } from "react";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { useCluster } from "../../../shell/cluster-context.tsx";
import type { Remedy } from "../../../view/advised-remedies.ts";
import { UpgradeDialog } from "../../rollouts/upgrade-dialog.tsx";
import { DismissDialog } from "./dismiss-dialog.tsx";
import { PathDialog } from "./path-dialog.tsx";
import { RehearseDialog, SyncDialog } from "./standby-dialogs.tsx";

interface RemedyDialogProps {
  readonly module: ModuleView;
  readonly remedy: Remedy;
  readonly onClose: () => void;
}

export function RemedyDialog({
  remedy: { kind, problem },
  ...props
}: RemedyDialogProps): ReactNode {
  const { clusterId } = useCluster();
  if (kind === "upgrade") return <UpgradeDialog clusterId={clusterId} onClose={props.onClose} />;
  if (kind === "rehearse") return <RehearseDialog {...props} />;
  if (kind === "dismiss") return <DismissDialog {...props} />;
  if (kind === "sync") return <SyncDialog {...props} />;
  return <PathDialog {...props} action={kind} problem={problem} />;
}
