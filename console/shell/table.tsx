import Header, { type HeaderProps } from "@cloudscape-design/components/header";
import CloudscapeTable, { type TableProps } from "@cloudscape-design/components/table";
import { cloneElement, isValidElement, type ReactNode } from "react";
import type { ApiProblem } from "../api/client.ts";
import { ProblemAlert } from "./problem-alert.tsx";
import { useIsPhone } from "./use-is-phone.ts";

interface Source {
  readonly value: unknown;
  readonly problem: ApiProblem | null;
}

interface Props<T> extends Omit<TableProps<T>, "loading"> {
  /** The request that loads the items. The table shows its error, and is `empty` only after a response. */
  readonly source?: Source;
  /** A row's content on a phone. By default, its cells are listed below its row header. */
  readonly phoneCell?: (item: T) => ReactNode;
}

/** Cloudscape's table. On a phone, each row is one cell, so that nothing scrolls out of view. */
export function Table<T>({ phoneCell, source, ...given }: Props<T>): ReactNode {
  const props: TableProps<T> = { ...given, ...(source && sourceProps(source, given.header)) };
  if (!useIsPhone()) return <CloudscapeTable {...props} />;
  const columns = props.columnDefinitions;
  const stacked: TableProps.ColumnDefinition<T> = {
    id: "stacked",
    header: props.ariaLabels?.tableLabel ?? "Rows",
    isRowHeader: true,
    cell: phoneCell ?? ((item) => <StackedRow columns={columns} item={item} />),
  };
  // "Select all" is in the header row.
  const className = props.selectionType === "multi" ? "stacked" : "stacked without-header-row";
  return (
    <div className={className}>
      <CloudscapeTable {...props} columnDefinitions={[stacked]} wrapLines />
    </div>
  );
}

function sourceProps(
  { value, problem }: Source,
  header: ReactNode,
): Pick<TableProps, "loading" | "header" | "empty"> {
  const isUnknown = value === null;
  const title =
    isUnknown && isValidElement<HeaderProps>(header) && header.type === Header
      ? cloneElement(header, { counter: "" })
      : header;
  return {
    loading: isUnknown && problem === null,
    header: (title || problem) && (
      <>
        {title}
        <ProblemAlert problem={problem} />
      </>
    ),
    ...(isUnknown && { empty: "Not loaded" }),
  };
}

function StackedRow<T>({
  columns,
  item,
}: {
  readonly columns: readonly TableProps.ColumnDefinition<T>[];
  readonly item: T;
}): ReactNode {
  const title = columns.find(({ isRowHeader }) => isRowHeader) ?? columns[0];
  const name = title?.cell(item);
  return (
    <>
      <div className="stacked-title">
        {typeof name === "number" && <>{title?.header} </>}
        {name}
      </div>
      <dl className="stacked-cells">
        {columns.map((column) => {
          const content = column === title ? null : column.cell(item);
          if (content == null || content === "" || content === "–") return null;
          return (
            <div key={column.id ?? String(column.header)}>
              <dt>{column.header}</dt>
              <dd>{content}</dd>
            </div>
          );
        })}
      </dl>
    </>
  );
}
