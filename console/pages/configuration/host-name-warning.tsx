import Alert from "@cloudscape-design/components/alert";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { hostNameIn, hostNameLoss } from "#model/module/host-name-loss.ts";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { useSource } from "./use-source.ts";

/** A module that cannot be read must still be removable. */
export function HostNameWarning({ module }: { readonly module: ModuleView }) {
  const { value, problem } = useSource(
    module.id,
    module.versions?.active ?? module.configuration.version,
  );
  if (problem !== null)
    return (
      <ProblemAlert header="Could not check whether the host name is lost" problem={problem} />
    );
  const loss = value === null ? null : hostNameLoss(module, hostNameIn(value));
  return loss === null ? null : (
    <Alert type="warning">
      Without {module.id}, {loss}.
    </Alert>
  );
}
