import Header from "@cloudscape-design/components/header";
import type { ReactNode } from "react";
import type { ServiceList } from "#model/contract/protect/protect.ts";
import { inspectionApi } from "#model/contract/routes/inspection.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { EmptyTable } from "../../shell/empty-table.tsx";
import { Table } from "../../shell/table.tsx";
import { useLoaded } from "../../shell/use-loaded.ts";

type Service = ServiceList["services"][number];

interface ServicesTableProps {
  readonly node: string;
  /** In the order of their selection, which is the start order. */
  readonly selected: readonly string[];
  readonly onSelect: (units: readonly string[]) => void;
}

const isUnavailable = ({ module, refusal }: Service): boolean => (module ?? refusal) !== null;

function stateOf({ module, refusal, isRunning }: Service): string {
  if (module !== null) return `Protected by ${module}`;
  return refusal ?? (isRunning ? "Running" : "Not running");
}

const portsOf = ({ ports }: Service): string =>
  ports.map(({ protocol, port }) => `${protocol.toUpperCase()} ${port}`).join(", ");

/** Running servers come first, because they are the likely choice. */
const rankOf = (service: Service): number =>
  isUnavailable(service) ? 3 : !service.isRunning ? 2 : service.ports.length === 0 ? 1 : 0;

export function ServicesTable({ node, selected, onSelect }: ServicesTableProps): ReactNode {
  const { value, problem } = useLoaded(inspectionApi.services, {
    c: useCluster().clusterId,
    n: node,
  });
  const services = (value?.services ?? []).toSorted((a, b) => rankOf(a) - rankOf(b));
  const select = (items: readonly Service[]): void => {
    const units = items.map(({ unit }) => unit);
    onSelect([...new Set([...selected.filter((unit) => units.includes(unit)), ...units])]);
  };
  return (
    <Table
      header={
        <Header variant="h2" description="Select the application's services, in start order.">
          Services on {node}
        </Header>
      }
      items={services}
      trackBy="unit"
      wrapLines
      source={{ value, problem }}
      loadingText="Reading the services"
      selectionType="multi"
      selectedItems={services.filter(({ unit }) => selected.includes(unit))}
      isItemDisabled={isUnavailable}
      onSelectionChange={({ detail }) => select(detail.selectedItems)}
      ariaLabels={{
        tableLabel: `Services on ${node}`,
        selectionGroupLabel: "Services",
        allItemsSelectionLabel: () => "All services",
        itemSelectionLabel: (_selection, { unit }) => unit,
      }}
      columnDefinitions={[
        { header: "Unit", cell: ({ unit }) => unit, isRowHeader: true },
        { header: "Description", cell: ({ description }) => description },
        { header: "Ports", cell: portsOf },
        { header: "State", cell: stateOf },
      ]}
      empty={<EmptyTable title="No services">Install and start the application first.</EmptyTable>}
    />
  );
}
