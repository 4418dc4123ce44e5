import Alert from "@cloudscape-design/components/alert";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { hostNameIn, hostNameLoss } from "#model/module/host-name-loss.ts";
import { useSource } from "./use-source.ts";

/** Shows nothing for a module that cannot be read, which must still be removable. */
export function HostNameWarning({ module }: { readonly module: ModuleView }) {
  const { value } = useSource(module.id, module.versions?.active ?? module.configuration.version);
  const loss = value === null ? null : hostNameLoss(module, hostNameIn(value));
  return loss === null ? null : (
    <Alert type="warning">
      Without {module.id}, {loss}.
    </Alert>
  );
}
