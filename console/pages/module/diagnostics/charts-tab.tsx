import ColumnLayout from "@cloudscape-design/components/column-layout";
import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import SegmentedControl from "@cloudscape-design/components/segmented-control";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Spinner from "@cloudscape-design/components/spinner";
import { useEffect, useState } from "react";
import type { ReplicationHistory } from "#model/contract/diagnostics/replication-history.ts";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import type { ApiProblem } from "../../../api/client.ts";
import { useCluster } from "../../../shell/cluster-context.tsx";
import { ProblemAlert } from "../../../shell/problem-alert.tsx";
import { useSession } from "../../../shell/session.tsx";
import { bytesText } from "../../../view/format.ts";
import { Empty } from "./cells.tsx";
import { type ChartDefinition, HistoryChart } from "./history-chart.tsx";
import { MissingNodes } from "./missing-nodes.tsx";
import { poll } from "./poll.ts";

const RANGES = [
  { id: "900000", text: "15 min" },
  { id: "3600000", text: "1 h" },
  { id: "86400000", text: "24 h" },
  { id: "604800000", text: "7 d" },
] as const;
/** The refresh interval as a share of the displayed period, capped at one minute. */
const REFRESH_SHARE = 1 / 180;

const rate = (bytes: number): string => `${bytesText(bytes)}/s`;
const NO_RESYNC = "No resync was sampled in this period.";
const CHARTS: readonly ChartDefinition[] = [
  {
    title: "Write throughput",
    measures: [["", "bytesPerSecond"]],
    format: rate,
    isBytes: true,
    empty: "No primary was sampled in this period.",
  },
  {
    title: "Acknowledgement latency",
    measures: [
      ["p50", "medianMs"],
      ["p99", "p99Ms"],
    ],
    format: (ms) => `${Number(ms.toFixed(2))} ms`,
    isBytes: false,
    empty: "No write waited for the secondary in this period.",
  },
  {
    title: "Resync rate",
    measures: [["", "resyncBytesPerSecond"]],
    format: rate,
    isBytes: true,
    empty: NO_RESYNC,
  },
  {
    title: "Resync remaining",
    measures: [["", "resyncRemainingBytes"]],
    format: bytesText,
    isBytes: true,
    empty: NO_RESYNC,
  },
];

export function ChartsTab({ module }: { readonly module: ModuleView }) {
  const { api } = useSession();
  const { clusterId } = useCluster();
  const [rangeMs, setRangeMs] = useState<string>(RANGES[0].id);
  const [history, setHistory] = useState<ReplicationHistory | null>(null);
  const [problem, setProblem] = useState<ApiProblem | null>(null);
  const moduleId = module.id;
  useEffect(() => {
    setHistory(null);
    const load = async (signal: AbortSignal): Promise<void> => {
      const input = { c: clusterId, m: moduleId, query: { rangeMs: Number(rangeMs) } };
      const response = await api.call(diagnosticApi.replicationHistory, input);
      if (signal.aborted) return;
      if (response.ok) setHistory(response.value);
      setProblem(response.ok ? null : response.error);
    };
    return poll(load, Math.min(60_000, Number(rangeMs) * REFRESH_SHARE));
  }, [api, clusterId, moduleId, rangeMs]);
  return (
    <SpaceBetween size="m">
      {problem !== null && <ProblemAlert problem={problem} />}
      {history !== null && history.missing.length > 0 && (
        <MissingNodes header="Some history is missing" missing={history.missing} />
      )}
      <Container
        header={
          <Header
            variant="h2"
            description="Rates are averages; latency is the highest of each interval."
            actions={
              <SegmentedControl
                label="Period"
                options={RANGES}
                selectedId={rangeMs}
                onChange={({ detail }) => setRangeMs(detail.selectedId)}
              />
            }
          >
            Replication history
          </Header>
        }
      >
        {history === null && problem === null && (
          <Empty>
            <Spinner /> Fetching history from the nodes
          </Empty>
        )}
        {history !== null && history.nodes.length === 0 && <Empty>No node sent its history.</Empty>}
        {history !== null && history.nodes.length > 0 && (
          <ColumnLayout columns={2} minColumnWidth={340}>
            {CHARTS.map((chart) => (
              <HistoryChart key={chart.title} history={history} chart={chart} />
            ))}
          </ColumnLayout>
        )}
      </Container>
    </SpaceBetween>
  );
}
