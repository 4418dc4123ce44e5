/** How to run a machine after its uninstall. The history entry holds the machine, so a reload keeps it. */
import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Container from "@cloudscape-design/components/container";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { type ReactNode, useEffect, useState } from "react";
import { Navigate, useLocation } from "react-router";
import { statusApi } from "#model/contract/routes/status.ts";
import {
  AGAIN_TEXT,
  removalEventsQuery,
  UNIT_EVENT_MS_MAX,
  UninstalledMachine,
  type WayOut,
  wayOut,
} from "#model/machine/standalone/way-out.ts";
import { byPosition } from "../../shell/by-position.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { CommandLine } from "../../shell/command-line.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { RouteLink } from "../../shell/route-link.tsx";
import { usePage } from "../../shell/use-page.ts";
import { usePolledRoute } from "../../shell/use-polled-route.ts";
import { capitalized } from "../../view/form-text.ts";

const POLL_MS = 2_000;

export function UninstalledPage(): ReactNode {
  const machine = UninstalledMachine.safeParse(useLocation().state).data;
  return machine === undefined ? <Navigate to=".." replace /> : <Machine machine={machine} />;
}

function Machine({ machine }: { readonly machine: UninstalledMachine }): ReactNode {
  const { clusterId: c, state } = useCluster();
  const title = `${machine.moduleId} is uninstalled`;
  usePage(title);
  const query = removalEventsQuery(machine);
  const { value, problem } = usePolledRoute(statusApi.events, query && { c, query }, POLL_MS);
  const isLoaded = state !== null && (query === null || value !== null);
  const found = useSettled(isLoaded ? wayOut(machine, state.nodes, value?.events ?? []) : null);
  return (
    <ContentLayout header={<Header variant="h1">{title}</Header>}>
      <Container header={<Header variant="h2">Run the machine without Mirrorfarm</Header>}>
        <SpaceBetween size="m">
          <Box>{machine.primary} was the last primary: use its copy of the data.</Box>
          {problem !== null && <ProblemAlert problem={problem} />}
          {found === null ? (
            <StatusIndicator type="loading">Waiting for {machine.primary}</StatusIndicator>
          ) : (
            <Instructions {...found} />
          )}
          <RouteLink href={`/c/${c}`}>All modules of {c}</RouteLink>
        </SpaceBetween>
      </Container>
    </ContentLayout>
  );
}

/** Withholds a provisional result while a late event may still replace it. */
function useSettled(found: WayOut | null): WayOut | null {
  const isProvisional = found?.isProvisional === true;
  const [hasWaited, setWaited] = useState(false);
  useEffect(() => {
    if (!isProvisional) return;
    const timer = setTimeout(() => setWaited(true), UNIT_EVENT_MS_MAX + POLL_MS);
    return () => clearTimeout(timer);
  }, [isProvisional]);
  return isProvisional && !hasWaited ? null : found;
}

function Instructions({ warnings, text, unit, commands, again }: WayOut): ReactNode {
  return (
    <SpaceBetween size="s">
      {byPosition(warnings, (warning) => (
        <Alert type="warning">{warning}</Alert>
      ))}
      <div role="status">{text}</div>
      {unit !== undefined && <div className="any-text">The unit is {unit}.</div>}
      {commands.map(({ label, line }) => (
        <div key={line} className="any-text">
          {label !== undefined && `${capitalized(label)}: `}
          <CommandLine line={line} />
        </div>
      ))}
      {again !== undefined && (
        <div className="any-text">
          {AGAIN_TEXT} <CommandLine line={again} />
        </div>
      )}
    </SpaceBetween>
  );
}
