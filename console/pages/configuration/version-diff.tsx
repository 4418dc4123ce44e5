import Modal from "@cloudscape-design/components/modal";
import Spinner from "@cloudscape-design/components/spinner";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { SourceDiff } from "../../editor/source-diff.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { useSource } from "./use-source.ts";

interface VersionDiffProps {
  readonly moduleId: string;
  readonly from: number;
  readonly to: number;
}

export function VersionDiff({ moduleId, from, to }: VersionDiffProps) {
  const before = useSource(moduleId, from);
  const after = useSource(moduleId, to);
  const problem = before.problem ?? after.problem;
  if (problem !== null) return <ProblemAlert problem={problem} />;
  if (before.value === null || after.value === null) return <Spinner />;
  return <SourceDiff before={before.value} after={after.value} />;
}

interface CompareDialogProps {
  readonly module: ModuleView;
  readonly version: number;
  readonly onClose: () => void;
}

/** Compares a version with the active one, from the older to the newer. */
export function CompareDialog({ module, version, onClose }: CompareDialogProps) {
  const active = module.versions?.active ?? version;
  const [from, to] = [Math.min(active, version), Math.max(active, version)];
  const title = `Changes from version ${from} to version ${to}`;
  return (
    <Modal visible size="large" closeAriaLabel="Close" header={title} onDismiss={onClose}>
      <VersionDiff key={title} moduleId={module.id} from={from} to={to} />
    </Modal>
  );
}
