import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Spinner from "@cloudscape-design/components/spinner";
import Tabs from "@cloudscape-design/components/tabs";
import { lazy, Suspense } from "react";
import { useParams, useSearchParams } from "react-router";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { problemFinding } from "#model/states/findings.ts";
import { healthLabel } from "#model/states/module-health.ts";
import { type LocatedProblem, problemsOf } from "#model/states/problems.ts";
import { ActionButton } from "../../actions/action-button.tsx";
import { ActionMenu } from "../../actions/action-menu.tsx";
import { describeProblem } from "../../api/client.ts";
import { Elapsed, HealthBadge, MaintenanceBadge } from "../../shell/badges.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { EventLog } from "../../shell/event-log.tsx";
import { RouteLink } from "../../shell/route-link.tsx";
import { usePage } from "../../shell/use-page.ts";
import { adviceFor, suggestedAction } from "../../view/attention.ts";
import { DIAGNOSTIC_TAB_IDS, diagnosticTabs } from "./diagnostics/tabs.tsx";
import { OverviewTab } from "./overview-tab.tsx";
import { ReplicationTab } from "./replication-tab.tsx";

const ConfigurationTab = lazy(async () => ({
  default: (await import("../configuration/configuration-tab.tsx")).ConfigurationTab,
}));

/** Values of the URL's `tab` parameter. */
const TABS = ["overview", "replication", ...DIAGNOSTIC_TAB_IDS, "events", "configuration"] as const;

/** With the class `tab-label`, this makes a mirror's ten tabs fit a window of 1280 px. */
const TAB_STYLE = { tab: { fontSize: "14px", paddingInline: "0" } };

export function ModulePage() {
  const { module: moduleId = "" } = useParams();
  const { clusterId, state, link } = useCluster();
  const module = state?.modules.find(({ id }) => id === moduleId) ?? null;
  usePage(module === null ? moduleId : `${moduleId} · ${healthLabel(module)}`);
  if (module !== null) return <Module key={moduleId} module={module} />;
  return (
    <ContentLayout header={<Header variant="h1">{moduleId}</Header>}>
      {state === null ? (
        <Box padding="l">
          <Spinner /> {link.problem === null ? "Loading…" : describeProblem(link.problem)}
        </Box>
      ) : (
        <Alert type="info" header="Module not found">
          It may have been removed.{" "}
          <RouteLink href={`/c/${clusterId}`}>All modules of {clusterId}</RouteLink>
        </Alert>
      )}
    </ContentLayout>
  );
}

function problemAlert(problem: LocatedProblem) {
  const { nodeId, code, impact, path, text, remedy } = problem;
  const isNotice = path === undefined && problemFinding(problem).outcome === "green";
  return (
    <Alert
      key={`${nodeId}/${code}/${path}`}
      type={impact === "service" ? "error" : isNotice ? "info" : "warning"}
      header={`Problem on ${nodeId}`}
    >
      <div className="any-text">{text}</div>
      {remedy !== undefined && <div className="any-text">Next step: {remedy}</div>}
    </Alert>
  );
}

function Module({ module }: { readonly module: ModuleView }) {
  const { isStale } = useCluster();
  const [search, setSearch] = useSearchParams();
  const action = suggestedAction(module);
  const advice = adviceFor(module);
  return (
    <ContentLayout
      header={
        <Header
          variant="h1"
          actions={
            <SpaceBetween direction="horizontal" size="xs">
              <ActionMenu module={module} />
              {action !== null && (
                <ActionButton
                  variant="primary"
                  intent={{ moduleId: module.id, kind: action.kind, node: action.node }}
                >
                  {action.label}
                </ActionButton>
              )}
            </SpaceBetween>
          }
        >
          {module.id}
        </Header>
      }
    >
      <SpaceBetween size="m">
        <div className="any-text">
          <SpaceBetween direction="horizontal" size="s">
            <Box fontSize="heading-m">
              <HealthBadge health={module.health} starting={module.starting} isStale={isStale} />
            </Box>
            <MaintenanceBadge module={module} />
            {!isStale && (
              <Box color="text-body-secondary" padding={{ top: "xxxs" }}>
                <Elapsed sinceMs={module.sinceMs} />
              </Box>
            )}
          </SpaceBetween>
          <Box variant="p">{isStale ? `Last known status: ${module.why}` : module.why}</Box>
          {advice !== null && !isStale && <Box variant="p">{advice}</Box>}
        </div>
        {!isStale && problemsOf(module.nodes).map(problemAlert)}
        <Tabs
          style={TAB_STYLE}
          ariaLabel={`Views of ${module.id}`}
          i18nStrings={{
            scrollLeftAriaLabel: "Previous views",
            scrollRightAriaLabel: "More views",
          }}
          activeTabId={TABS.find((tab) => tab === search.get("tab")) ?? "overview"}
          onChange={({ detail }) =>
            setSearch(detail.activeTabId === "overview" ? {} : { tab: detail.activeTabId })
          }
          tabs={[
            { id: "overview", label: "Overview", content: <OverviewTab module={module} /> },
            ...(module.configuration.mode === "mirror"
              ? [
                  {
                    id: "replication",
                    label: "Replication",
                    content: <ReplicationTab module={module} />,
                  },
                ]
              : []),
            ...diagnosticTabs(module),
            {
              id: "events",
              label: "Events",
              content: <EventLog moduleId={module.id} title={`Events of ${module.id}`} />,
            },
            {
              id: "configuration",
              label: "Configuration",
              content: (
                <Suspense fallback={<Spinner />}>
                  <ConfigurationTab module={module} />
                </Suspense>
              ),
            },
          ].map((tab) => ({ ...tab, label: <span className="tab-label">{tab.label}</span> }))}
        />
      </SpaceBetween>
    </ContentLayout>
  );
}
