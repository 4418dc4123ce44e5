/** The result of the last replica verification, and the button that starts one. */
import Box from "@cloudscape-design/components/box";
import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import ProgressBar from "@cloudscape-design/components/progress-bar";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { useState } from "react";
import { commandPermission } from "#model/contract/access/permissions.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { ActionButton } from "../../actions/action-button.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { comparisonOf } from "../../view/comparison-view.ts";
import { INDICATOR_OF_TONE } from "../../view/node-appearance.ts";
import { RepairDialog } from "./repair-dialog.tsx";

export function ComparisonSection({ module }: { readonly module: ModuleView }) {
  const { nowMs } = useCluster();
  const [isRepairing, setIsRepairing] = useState(false);
  const entry = comparisonOf(module, nowMs);
  if (entry === null) return null;
  const { last, next, running } = entry;
  const kind = running === null ? "verify" : "verify-cancel";
  return (
    <Container
      header={
        <Header
          variant="h2"
          description={`Next run: ${next}.`}
          actions={
            <SpaceBetween direction="horizontal" size="xs">
              {last.tone === "error" && (
                <GatedButton
                  requires={commandPermission({ kind: "repair" })}
                  onClick={() => setIsRepairing(true)}
                >
                  Repair files…
                </GatedButton>
              )}
              <ActionButton intent={{ moduleId: module.id, kind, node: null }}>
                {running === null ? "Verify now…" : "Cancel verification"}
              </ActionButton>
            </SpaceBetween>
          }
        >
          Replica verification
        </Header>
      }
    >
      <SpaceBetween size="m">
        <div className="any-text">
          <StatusIndicator type={INDICATOR_OF_TONE[last.tone]} wrapText>
            {last.text}
          </StatusIndicator>
          {last.when !== "" && (
            <Box variant="small" display="block">
              {last.when}
            </Box>
          )}
        </div>
        {running !== null && (
          <ProgressBar
            value={running.percent}
            label="Verification"
            description={running.left}
            additionalInfo={running.amount}
          />
        )}
      </SpaceBetween>
      {isRepairing && <RepairDialog module={module} onClose={() => setIsRepairing(false)} />}
    </Container>
  );
}
