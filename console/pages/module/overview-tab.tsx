import Box from "@cloudscape-design/components/box";
import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import KeyValuePairs from "@cloudscape-design/components/key-value-pairs";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { RouteLink } from "../../shell/route-link.tsx";
import { UsageTable } from "../../shell/usage-table.tsx";
import { usePolledRoute } from "../../shell/use-polled-route.ts";
import { type KeyFact, keyFacts } from "../../view/key-facts.ts";
import { leadingFacts } from "../../view/leading-facts.ts";
import { INDICATOR_OF_TONE } from "../../view/node-appearance.ts";
import { topologyOf } from "../../view/topology.ts";
import { DrillSection } from "../jobs/drill-section.tsx";
import { MoveSection } from "../jobs/move-section.tsx";
import { FailoverSection } from "./failover-section.tsx";
import { NodesTable } from "./nodes-table.tsx";
import { PreflightSection } from "./preflight-section.tsx";
import { Resync } from "./resync-progress.tsx";
import { TopologyPicture } from "./topology-picture.tsx";

const AVAILABILITY_POLL_MS = 60_000;

function Facts({ facts }: { readonly facts: readonly KeyFact[] }) {
  const { isStale } = useCluster();
  const items = facts.map(({ label, text, tone, detail, tab }) => ({
    label,
    value: (
      <>
        {tone === undefined ? (
          <span className="any-text">{text}</span>
        ) : (
          <StatusIndicator type={INDICATOR_OF_TONE[isStale ? "pending" : tone]} wrapText>
            <span className="any-text">{text}</span>
          </StatusIndicator>
        )}
        {detail !== undefined && (
          <Box variant="small" display="block">
            {tab === undefined ? (
              <span className="any-text">{detail}</span>
            ) : (
              <RouteLink href={`?tab=${tab}`} fontSize="body-s" variant="primary">
                {detail}
              </RouteLink>
            )}
          </Box>
        )}
      </>
    ),
  }));
  return <KeyValuePairs columns={4} minColumnWidth={150} items={items} />;
}

export function OverviewTab({ module }: { readonly module: ModuleView }) {
  const { clusterId, isStale, state, nowMs } = useCluster();
  const input = { c: clusterId, m: module.id };
  const availability = usePolledRoute(diagnosticApi.availability, input, AVAILABILITY_POLL_MS);
  const leading = leadingFacts(module, {
    endpoints: state?.cluster.settings.endpoints ?? [],
    availability: availability.problem === null ? availability.value : null,
    nowMs,
  });
  const nodes = (state?.nodes ?? []).filter(({ id }) => module.configuration.nodes.includes(id));
  const topology = topologyOf(module, isStale);
  return (
    <SpaceBetween size="l">
      <Container
        header={<Header variant="h2">{isStale ? "Last known status" : "Current status"}</Header>}
      >
        <SpaceBetween size="l">
          <Facts facts={leading} />
          {!isStale && <Resync module={module} />}
          <TopologyPicture topology={topology} />
          <Facts facts={keyFacts(module)} />
        </SpaceBetween>
      </Container>
      <NodesTable module={module} />
      <UsageTable nodes={nodes} moduleId={module.id} />
      {!isStale && <PreflightSection module={module} />}
      {module.configuration.mode === "mirror" && <DrillSection moduleId={module.id} />}
      {module.configuration.mode === "mirror" && (state?.nodes.length ?? 0) > 2 && (
        <MoveSection module={module} />
      )}
      {module.lastFailover !== null && module.lastFailover.kind !== "start" && (
        <FailoverSection summary={module.lastFailover} />
      )}
    </SpaceBetween>
  );
}
