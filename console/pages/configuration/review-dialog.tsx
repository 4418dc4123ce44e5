import Box from "@cloudscape-design/components/box";
import type { ModuleUploadAnswer } from "#model/contract/cluster/configuration.ts";
import type { ModuleSource } from "#model/contract/cluster/drafts.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { ProblemList } from "../../editor/problem-list.tsx";
import { SourceDiff } from "../../editor/source-diff.tsx";
import type { Validation } from "../../editor/use-validation.ts";
import { byPosition } from "../../shell/by-position.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { Dialog } from "../../shell/dialog.tsx";
import { useSession } from "../../shell/session.tsx";
import { useRequest } from "../../shell/use-request.ts";

interface ReviewDialogProps {
  readonly moduleId: string;
  /** The newest stored version. */
  readonly before: ModuleSource;
  readonly validation: Validation;
  readonly onSaved: (response: ModuleUploadAnswer) => void;
  readonly onClose: () => void;
}

/** The diff of a draft, before it is saved as the next version. */
export function ReviewDialog({
  moduleId,
  before,
  validation,
  onSaved,
  onClose,
}: ReviewDialogProps) {
  const request = useRequest(useSession().api);
  const { clusterId } = useCluster();
  const { result } = validation;
  const save = async () => {
    if (validation.request === null) return;
    const input = { c: clusterId, m: moduleId, body: validation.request };
    const response = await request.send(moduleApi.installDraft, input);
    if (response !== null) onSaved(response);
  };
  return (
    <Dialog
      title={`Review changes to ${moduleId}`}
      button="Save version"
      request={request}
      isIncomplete={result?.valid !== true}
      onSend={() => void save()}
      onClose={onClose}
    >
      <ProblemList validation={validation} />
      {byPosition(result?.changes, (line) => (
        <div className="any-text">{line}</div>
      ))}
      {result !== null && <SourceDiff before={before} after={result.source} />}
      <Box color="text-body-secondary">
        Saving restarts nothing. A started module keeps its active version until you apply the new
        one.
      </Box>
    </Dialog>
  );
}
