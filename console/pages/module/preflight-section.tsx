/** Failover readiness: problems first, passed checks collapsed. */
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import ExpandableSection from "@cloudscape-design/components/expandable-section";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator, {
  type StatusIndicatorProps,
} from "@cloudscape-design/components/status-indicator";
import type { PreflightFinding, PreflightOutcome } from "#model/contract/diagnostics/preflight.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { describeProblem } from "../../api/client.ts";
import { byPosition } from "../../shell/by-position.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { advisedRemedies, type RemedyKind } from "../../view/advised-remedies.ts";
import { momentText } from "../../view/format.ts";
import { ProblemButtons } from "./remedies/remedy-context.tsx";
import { usePreflight } from "./use-preflight.ts";

const INDICATORS: Readonly<Record<PreflightOutcome, StatusIndicatorProps.Type>> = {
  green: "success",
  red: "error",
  unknown: "warning",
};

/** Offered even without advice. */
const STANDBY_REMEDIES: readonly RemedyKind[] = ["rehearse", "sync", "add", "ignore"];

export function PreflightSection({ module }: { readonly module: ModuleView }) {
  const { clusterId, isStale } = useCluster();
  const { preflight, problem, isChecking, refresh } = usePreflight(clusterId, module);
  if (isStale) return null;
  const advised = preflight?.findings.flatMap(({ actions }) => advisedRemedies(actions)) ?? [];
  const kinds = [...new Set([...STANDBY_REMEDIES, ...advised])];
  return (
    <Container
      header={
        <Header
          variant="h2"
          description={preflight === null ? "" : `As of ${momentText(preflight.atMs)}.`}
          actions={
            <Button onClick={refresh} loading={isChecking} loadingText="Checking">
              Refresh
            </Button>
          }
        >
          Failover readiness
        </Header>
      }
    >
      <SpaceBetween size="s">
        {problem !== null && (
          <StatusIndicator type="pending" wrapText>
            {describeProblem(problem)}
          </StatusIndicator>
        )}
        {preflight !== null && (
          <StatusIndicator type={INDICATORS[preflight.outcome]} wrapText>
            <span className="any-text">{preflight.text}</span>
          </StatusIndicator>
        )}
        {preflight !== null && <Findings findings={preflight.findings} />}
        <ProblemButtons kinds={kinds} />
      </SpaceBetween>
    </Container>
  );
}

function Findings({ findings }: { readonly findings: readonly PreflightFinding[] }) {
  const notable = findings.filter(({ outcome }) => outcome !== "green");
  const passed = findings.filter(({ outcome }) => outcome === "green");
  return (
    <>
      <Lines findings={notable} />
      {passed.length > 0 && (
        <ExpandableSection headerText={`Passed checks (${passed.length})`}>
          <Lines findings={passed} />
        </ExpandableSection>
      )}
    </>
  );
}

function Lines({ findings }: { readonly findings: readonly PreflightFinding[] }) {
  return (
    <SpaceBetween size="xs">
      {byPosition(findings, ({ subject, outcome, text, remedy }) => (
        <div className="any-text">
          <StatusIndicator type={INDICATORS[outcome]} wrapText>
            {subject}: {text}
          </StatusIndicator>
          {remedy !== undefined && (
            <Box variant="small" display="block">
              {remedy}
            </Box>
          )}
        </div>
      ))}
    </SpaceBetween>
  );
}
