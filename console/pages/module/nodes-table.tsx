import Box from "@cloudscape-design/components/box";
import Header from "@cloudscape-design/components/header";
import type { TableProps } from "@cloudscape-design/components/table";
import type { ModuleOnNode, ModuleView } from "#model/contract/status/snapshot.ts";
import { versionText } from "#model/states/reported-health.ts";
import { Age, Elapsed, NodeStateBadge } from "../../shell/badges.tsx";
import { ReadFailure } from "../../shell/read-failure.tsx";
import { Table } from "../../shell/table.tsx";
import { shareText } from "../../view/farm-view.ts";
import { listText } from "../../view/format.ts";
import { NodeName } from "../jobs/node-name.tsx";
import { useDrains } from "../jobs/use-jobs.ts";

type Column = TableProps.ColumnDefinition<ModuleOnNode>;

const COLUMNS: readonly Column[] = [
  {
    id: "state",
    header: "State",
    cell: (node) => (
      <>
        <NodeStateBadge node={node} />
        {node.report !== null && !node.silent && (
          <Box variant="small" display="block">
            <Elapsed sinceMs={node.report.sinceMs} />
          </Box>
        )}
        {node.report !== null && (
          <Box variant="small" display="block">
            version {versionText(node)}
          </Box>
        )}
      </>
    ),
  },
  {
    id: "why",
    header: "Reason",
    minWidth: 160,
    cell: ({ report, silent }) => (
      <span className="any-text">{silent ? "no recent report" : report?.why || "–"}</span>
    ),
  },
  { id: "address", header: "Address", cell: (node) => <Addresses node={node} /> },
  {
    id: "report",
    header: "Last report",
    cell: ({ receivedAtMs }) => (receivedAtMs === null ? "none" : <Age atMs={receivedAtMs} />),
  },
];

const QUORUM_COLUMN: Column = {
  id: "quorum",
  header: "Quorum state",
  minWidth: 150,
  cell: ({ report, silent }) => {
    if (silent || report === null || report.quorum === null) return "–";
    const { epoch, inSync, outdated } = report.quorum;
    const set = `in sync: ${listText(inSync) || "none"}`;
    return `epoch ${epoch}, ${set}${outdated ? ", outdated" : ""}`;
  },
};

const clientsColumn = (module: ModuleView): Column => ({
  id: "clients",
  header: "New connections",
  minWidth: 150,
  cell: (node) => shareText(module, node),
});

/** The mode-specific column follows "Reason". */
function columnsOf(module: ModuleView): readonly Column[] {
  const modeColumn = module.configuration.mode === "mirror" ? QUORUM_COLUMN : clientsColumn(module);
  return COLUMNS.flatMap((column) => (column.id === "why" ? [column, modeColumn] : [column]));
}

function Addresses({ node: { report, silent } }: { readonly node: ModuleOnNode }) {
  const present = (report?.vips ?? []).filter((vip) => vip.present);
  const text = present.map((vip) => `${vip.address} (${vip.interface ?? "?"})`).join(", ");
  if (text === "") return "–";
  return silent ? `was ${text}` : text;
}

export function NodesTable({ module }: { readonly module: ModuleView }) {
  const { value: jobs, problem } = useDrains();
  const name: Column = {
    id: "node",
    header: "Node",
    isRowHeader: true,
    cell: ({ nodeId }) => <NodeName nodeId={nodeId} jobs={jobs} />,
  };
  return (
    <Table
      items={module.nodes}
      trackBy="nodeId"
      columnDefinitions={[name, ...columnsOf(module)]}
      wrapLines
      enableKeyboardNavigation
      footer={problem && <ReadFailure subject="the jobs" problem={problem} />}
      ariaLabels={{ tableLabel: `${module.id} on its nodes` }}
      header={<Header variant="h2">Node status</Header>}
    />
  );
}
