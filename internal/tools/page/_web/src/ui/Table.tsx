import type { ComponentChildren } from "preact";
import { useRef, useState } from "preact/hooks";
import { count, natural, unknown } from "../format";
import { route, setParam } from "../route";
import { useKeptFocus } from "./focus";
import { Empty } from "./parts";

type Value = string | number | null | undefined;

export interface Column<Row> {
  title: string;
  /** What the column is sorted by. It is also shown, unless there is a cell. */
  value?: (row: Row) => Value;
  cell?: (row: Row) => ComponentChildren;
  /** Makes it a column of numbers. */
  format?: (value: number) => string;
  wrap?: boolean;
}

function content<Row>({ cell, value, format }: Column<Row>, row: Row) {
  if (cell) return cell(row);
  const v = value?.(row);
  return format && typeof v === "number" ? format(v) : (v ?? unknown);
}

const classOf = (column: Column<never>) => (column.format ? "number" : column.wrap ? "prose" : undefined);

const compare = (a: Value, b: Value) =>
  typeof a === "string" || typeof b === "string"
    ? natural(`${a ?? ""}`, `${b ?? ""}`)
    : (a ?? -Infinity) - (b ?? -Infinity) || 0;

interface Props<Row> {
  /** Names the table for screen readers, and its order in the URL. */
  name: string;
  rows: Row[];
  /** Tells a row from the others, so that it keeps its focus and its open details when the order changes. */
  id: (row: Row) => string | unknown[];
  columns: Column<Row>[];
  empty?: string;
  limit?: number;
}

export function Table<Row>({ name, rows, id, columns, empty, limit = 50 }: Props<Row>) {
  const [all, setAll] = useState(false);
  const body = useRef<HTMLTableSectionElement>(null);
  useKeptFocus();
  if (!rows.length) return <Empty>{empty}</Empty>;

  const order = route().params[name] ?? "";
  const descending = order.startsWith("-");
  const by = columns.find((column) => column.title === order.replace(/^-/, ""));
  const value = by?.value;
  const sorted = value ? rows.toSorted((a, b) => compare(value(a), value(b)) * (descending ? -1 : 1)) : rows;
  const keyOf = (row: Row) => JSON.stringify(id(row));
  // The row with the focus stays, even if it falls below the limit.
  const focused = body.current?.querySelector<HTMLElement>("tr:focus-within")?.dataset.key;
  const shown = sorted.filter((row, i) => all || i < limit || (focused && keyOf(row) === focused));
  function sort(column: Column<Row>) {
    const down = column === by ? !descending : column.format;
    setParam(name, (down ? "-" : "") + column.title);
  }
  return (
    <>
      <div class="scroll" role="group" aria-label={name} tabIndex={0}>
        <table aria-label={name}>
          <thead>
            <tr>
              {columns.map((column) => (
                <th
                  class={classOf(column)}
                  aria-sort={column !== by ? undefined : descending ? "descending" : "ascending"}
                >
                  {column.value ? <button onClick={() => sort(column)}>{column.title}</button> : column.title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody ref={body}>
            {shown.map((row) => (
              <tr key={keyOf(row)} data-key={keyOf(row)}>
                {columns.map((column) => (
                  <td class={classOf(column)}>{content(column, row)}</td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {rows.length > limit && (
        <footer>
          <span class="muted">
            {count(shown.length)} of {count(rows.length)} {name}
          </span>
          <button onClick={() => setAll(!all)}>{all ? "Show fewer" : "Show all"}</button>
        </footer>
      )}
    </>
  );
}
