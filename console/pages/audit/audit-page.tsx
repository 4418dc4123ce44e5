/** Changes made by users, newest first. */

import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { TableProps } from "@cloudscape-design/components/table";
import { useState } from "react";
import { useParams } from "react-router";
import type { AuditEntry, AuditPage as Page } from "#model/contract/access/users.ts";
import { accessApi } from "#model/contract/routes/access.ts";
import type { ApiProblem } from "../../api/client.ts";
import { gatedPage } from "../../shell/permissions.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { useSession } from "../../shell/session.tsx";
import { Table } from "../../shell/table.tsx";
import { useLoaded } from "../../shell/use-loaded.ts";
import { usePage } from "../../shell/use-page.ts";
import { momentText } from "../../view/format.ts";
import { userText } from "../../view/user-text.ts";

export function AuditPage() {
  const { cluster } = useParams();
  return cluster === undefined ? <WholeLog /> : <ClusterLog key={cluster} />;
}

const WholeLog = gatedPage("Audit log", accessApi.audit, AuditTable);
const ClusterLog = gatedPage("Audit log", accessApi.clusterAudit, AuditTable);

/** Without a cluster, shows the whole log. */
function AuditTable() {
  const { cluster } = useParams();
  usePage(cluster === undefined ? "Audit log" : `Audit log · ${cluster}`);
  const route = cluster === undefined ? accessApi.audit : accessApi.clusterAudit;
  const params = { c: cluster ?? "" };
  const { api } = useSession();
  const { value, problem } = useLoaded(route, params);
  const [older, setOlder] = useState<readonly Page[]>([]);
  const [olderProblem, setOlderProblem] = useState<ApiProblem | null>(null);
  const pages = value === null ? [] : [value, ...older];
  const before = pages.at(-1)?.before ?? null;
  const loadOlder = async () => {
    const response = await api.call(route, { ...params, query: { before: before ?? undefined } });
    if (response.ok) setOlder([...older, response.value]);
    setOlderProblem(response.ok ? null : response.error);
  };
  return (
    <ContentLayout header={<Header variant="h1">Audit log</Header>}>
      <Table
        items={pages.flatMap(({ entries }) => entries)}
        trackBy={({ seq }) => `${seq}`}
        source={{ value, problem }}
        loadingText="Loading"
        columnDefinitions={COLUMNS}
        wrapLines
        contentDensity="compact"
        enableKeyboardNavigation
        ariaLabels={{ tableLabel: "Changes" }}
        header={
          <Header variant="h2" description="Each change is shown as the equivalent CLI command.">
            Change history
          </Header>
        }
        footer={
          <Box textAlign="center">
            <ProblemAlert problem={olderProblem} />
            {before !== null && (
              <Button onClick={() => void loadOlder()}>Load older entries</Button>
            )}
          </Box>
        }
        empty={
          <Box textAlign="center" padding="m" color="text-body-secondary">
            No changes recorded.
          </Box>
        }
      />
    </ContentLayout>
  );
}

const COLUMNS: readonly TableProps.ColumnDefinition<AuditEntry>[] = [
  {
    id: "time",
    header: "Time",
    width: 170,
    cell: ({ atMs }) => (
      <time dateTime={new Date(atMs).toISOString()} className="figures">
        {momentText(atMs)}
      </time>
    ),
  },
  {
    id: "actor",
    header: "User",
    minWidth: 140,
    cell: ({ actor, isActorRemoved, address }) => (
      <span className="any-text">
        {userText(actor, isActorRemoved)}
        <Box variant="small" display="block">
          {address}
        </Box>
      </span>
    ),
  },
  {
    id: "command",
    header: "Change",
    isRowHeader: true,
    minWidth: 260,
    cell: ({ command, outcome }) => (
      <span className="any-text">
        <Box variant="code">{command}</Box>
        {outcome === "unknown" && <StatusIndicator type="warning">outcome unknown</StatusIndicator>}
      </span>
    ),
  },
  {
    id: "changes",
    header: "Before and after",
    minWidth: 220,
    cell: ({ changes }) =>
      changes.length === 0
        ? "–"
        : changes.map(({ path, before, after }) => (
            <div key={path} className="any-text">
              {path}: {before ?? "(none)"} → {after ?? "(none)"}
            </div>
          )),
  },
];
