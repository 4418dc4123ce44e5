/** A module on one screen. Each fact links to the tab with its details. */
import Container from "@cloudscape-design/components/container";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { ReactNode } from "react";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { byPosition } from "../../shell/by-position.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { Facts } from "../../shell/facts.tsx";
import { lazy, Suspense } from "../../shell/lazy.tsx";
import { ReadFailure } from "../../shell/read-failure.tsx";
import { usePolledRoute } from "../../shell/use-polled-route.ts";
import { keyFacts } from "../../view/key-facts.ts";
import { leadingFacts } from "../../view/leading-facts.ts";
import { isMachine, machineFacts } from "../../view/machine-facts.ts";
import { moduleProblems } from "../../view/module-problems.ts";
import { topologyOf } from "../../view/topology.ts";
import { useDrains } from "../jobs/use-jobs.ts";
import { NextStep } from "./problem-alerts.tsx";
import { ProblemButtons } from "./remedies/remedy-context.tsx";
import { TopologyPicture } from "./topology-picture.tsx";
import { usePreflight } from "./use-preflight.ts";

const AVAILABILITY_POLL_MS = 60_000;

const MachineSection = lazy(async () => ({
  default: (await import("./machine-section.tsx")).MachineSection,
}));
const RestoreNotice = lazy(async () => ({
  default: (await import("../backups/undo-restore.tsx")).RestoreNotice,
}));

export function OverviewTab({ module }: { readonly module: ModuleView }): ReactNode {
  return (
    <SpaceBetween size="l">
      <Summary module={module} />
      {isMachine(module) && (
        <Suspense>
          <MachineSection module={module} />
        </Suspense>
      )}
    </SpaceBetween>
  );
}

function Summary({ module }: { readonly module: ModuleView }): ReactNode {
  const { clusterId, isStale, state, nowMs } = useCluster();
  const input = { c: clusterId, m: module.id };
  const availability = usePolledRoute(diagnosticApi.availability, input, AVAILABILITY_POLL_MS);
  const { preflight, problem } = usePreflight(clusterId, module);
  const jobs = useDrains();
  const facts = [
    ...leadingFacts(module, {
      endpoints: state?.cluster.settings.endpoints ?? [],
      availability: availability.problem === null ? availability.value : null,
      nowMs,
    }),
    ...keyFacts(module, {
      readiness: isStale || problem !== null ? "unknown" : (preflight ?? "checking"),
      nowMs,
    }),
    ...machineFacts(module, nowMs),
  ];
  const warnings = module.nodes.flatMap(({ nodeId, report }) =>
    (report?.warnings ?? []).map((text) => `${nodeId}: ${text}`),
  );
  const notices = isStale ? [] : moduleProblems(module).notices;
  return (
    <Container>
      <div className="overview">
        <TopologyPicture
          topology={topologyOf(module, { nodes: state?.nodes ?? [], isStale, nowMs })}
          jobs={jobs.value}
        />
        <Facts facts={facts} />
        <Suspense>{module.lastFailover?.restore && <RestoreNotice module={module} />}</Suspense>
        {warnings.length + notices.length > 0 && (
          <SpaceBetween size="xxs">
            {byPosition(warnings, (text) => (
              <StatusIndicator type="warning" wrapText>
                <span className="any-text">{text}</span>
              </StatusIndicator>
            ))}
            {byPosition(notices, (notice) => (
              <div>
                <StatusIndicator type="info" wrapText>
                  <span className="any-text">
                    {notice.nodeId}: {notice.text}
                    {notice.remedy !== undefined && (
                      <>
                        . <NextStep remedy={notice.remedy} />
                      </>
                    )}
                  </span>
                </StatusIndicator>
                <ProblemButtons problem={notice} />
              </div>
            ))}
          </SpaceBetween>
        )}
        <ReadFailure
          subject="all details"
          problem={problem ?? availability.problem ?? jobs.problem}
        />
      </div>
    </Container>
  );
}
