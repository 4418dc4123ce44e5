import Box from "@cloudscape-design/components/box";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ReactNode } from "react";
import { commandPermission, inEachCluster } from "#model/contract/access/permissions.ts";
import { upgradeApi } from "#model/contract/routes/job.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { standbyApi } from "#model/contract/routes/standby.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import type { LocatedProblem } from "#model/states/problems.ts";
import { whyUnsupported, whyUnsupportedFor } from "#model/states/supported-actions.ts";
import { useCluster } from "../../../shell/cluster-context.tsx";
import { GatedButton } from "../../../shell/permissions.tsx";
import { advisedRemedies, type Remedy, type RemedyKind } from "../../../view/advised-remedies.ts";

const BUTTONS = {
  rehearse: { label: "Rehearse", requires: standbyApi.rehearse },
  dismiss: { label: "Dismiss error", requires: commandPermission({ kind: "start" }) },
  sync: { label: "Sync standby", requires: standbyApi.sync },
  add: { label: "Replicate path", requires: moduleApi.changePaths },
  ignore: { label: "Ignore path", requires: moduleApi.changePaths },
  upgrade: { label: "Upgrade cluster", requires: inEachCluster(upgradeApi.start) },
} as const;

interface RemedyButtonsProps {
  readonly module: ModuleView;
  readonly problem?: LocatedProblem;
  /** By default those that the problem advises. */
  readonly kinds?: readonly RemedyKind[];
  readonly onOpen: (remedy: Remedy) => void;
}

/** Leaves out what the module or its nodes do not support. */
export function RemedyButtons({
  module,
  problem,
  kinds = advisedRemedies(problem?.actions),
  onOpen,
}: RemedyButtonsProps): ReactNode {
  const nodes = useCluster().state?.nodes ?? [];
  const supported = kinds.filter(
    (kind) =>
      kind === "dismiss" ||
      (kind === "upgrade"
        ? whyUnsupported(kind, nodes)
        : whyUnsupportedFor(kind, nodes, module)) === null,
  );
  if (supported.length === 0) return null;
  return (
    <Box margin={{ top: "xs" }}>
      <SpaceBetween direction="horizontal" size="xs">
        {supported.map((kind) => (
          <GatedButton
            key={kind}
            requires={BUTTONS[kind].requires}
            onClick={() => onOpen({ kind, problem })}
          >
            {BUTTONS[kind].label}
          </GatedButton>
        ))}
      </SpaceBetween>
    </Box>
  );
}
