import Box from "@cloudscape-design/components/box";
import type { ReactNode } from "react";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { hasCode } from "#model/problems/problem.ts";
import { problemsOf } from "#model/states/problems.ts";
import { useAction } from "../../../actions/use-action.ts";
import { useCluster } from "../../../shell/cluster-context.tsx";
import { CommandLine } from "../../../shell/command-line.tsx";
import { Dialog } from "../../../shell/dialog.tsx";

interface DismissDialogProps {
  readonly module: ModuleView;
  readonly onClose: () => void;
}

/** A start of a running secondary only dismisses the error of its failed start. */
export function DismissDialog({ module: { id, nodes }, onClose }: DismissDialogProps): ReactNode {
  const { clusterId } = useCluster();
  const request = useAction(clusterId);
  const node = problemsOf(nodes).find(hasCode("standbyStartFailed"))?.nodeId;
  const dismiss = async (): Promise<void> => {
    if (node === undefined || (await request.send(id, { kind: "start", node }))) onClose();
  };
  return (
    <Dialog
      title={`Dismiss the failed start of ${id}`}
      button={node === undefined ? "Done" : "Dismiss"}
      request={request}
      onSend={() => void dismiss()}
      onClose={onClose}
    >
      <Box variant="p">
        {node === undefined
          ? "No secondary reports a failed start any more."
          : `This does not test whether the application now starts on ${node}. A rehearsal does, and then also dismisses the error.`}
      </Box>
      {node !== undefined && (
        <CommandLine line={`mirrorfarm --cluster ${clusterId} module start ${id} --node ${node}`} />
      )}
    </Dialog>
  );
}
