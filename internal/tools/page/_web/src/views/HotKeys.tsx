import type { Node, Status, Topology } from "../api";
import { bytes, count, rate, unknown } from "../format";
import { link } from "../route";
import { Card, Data, Meter } from "../ui/parts";
import { Table, type Column } from "../ui/Table";
import { incomplete, taskColumns, type ViewProps } from "./common";

const key: Column<{ key: string }> = {
  title: "Key",
  value: (r) => r.key,
  cell: (r) => <Data text={r.key} />,
  wrap: true,
};

/** Links to the rows of a key, in the stores that can be queried. */
function rowsIn<Row extends { key: string }>(
  topology: Topology | undefined,
  has: (store: Node, row: Row) => unknown,
): Column<Row> {
  function cell(row: Row) {
    const isCut = row.key.endsWith("…");
    const stores = isCut ? [] : (topology?.nodes.filter((node) => node.queryable && has(node, row)) ?? []);
    if (!stores.length) return unknown;
    return stores.map(({ name }, i) => (
      <>
        {i > 0 && ", "}
        <a href={link("query", { store: name, by: "key", key: row.key })}>{name}</a>
      </>
    ));
  }
  return { title: "Look up in", cell };
}

type Props = { status: Status; topology?: Topology };

export const HotKeys = ({ status, topology }: ViewProps) => (
  <>
    <FrequentKeys status={status} topology={topology.data} />
    <Skew status={status} />
    <LargeEntries status={status} topology={topology.data} />
    <LargeKeys status={status} topology={topology.data} />
  </>
);

function FrequentKeys({ status, topology }: Props) {
  const rows = status.tasks
    .flatMap((task) => task.hot_keys.map((hot) => ({ ...hot, task })))
    .sort((a, b) => b.share * b.task.rate - a.share * a.task.rate || b.share - a.share);
  return (
    <Card title="Hot keys" note={incomplete(status) ?? "estimated from a sample of the last two minutes"}>
      <Table
        name="keys"
        id={(r) => [r.task.id, r.topic, r.key]}
        rows={rows}
        limit={10}
        empty="No key has even 1% of the records of its task."
        columns={[
          key,
          { title: "Share of its task", value: (r) => r.share, cell: (r) => <Meter share={r.share} /> },
          rowsIn<(typeof rows)[number]>(topology, (store, r) => store.keyed_by?.includes(r.topic)),
          { title: "Rate of the task", value: (r) => r.task.rate, format: rate },
          { title: "Topic", value: (r) => r.topic },
          ...taskColumns(status),
        ]}
      />
    </Card>
  );
}

function Skew({ status }: { status: Status }) {
  const rows = status.tasks
    .flatMap((task) => (task.skew ? [{ task, skew: task.skew }] : []))
    .sort((a, b) => b.skew - a.skew);
  const scale = Math.max(2, rows[0]?.skew ?? 0);
  return (
    <Card title="Skew" note="each task against the average of its sub-topology">
      <Table
        name="tasks"
        id={(r) => r.task.id}
        rows={rows}
        limit={10}
        empty="Nothing to compare: that takes records, and several partitions."
        columns={[
          ...taskColumns(status),
          {
            title: "Skew",
            value: (r) => r.skew,
            cell: (r) => <Meter share={r.skew / scale}>{r.skew.toFixed(1)}× average</Meter>,
          },
          { title: "Rate", value: (r) => r.task.rate, format: rate },
          { title: "Lag", value: (r) => r.task.lag, format: count },
        ]}
      />
    </Card>
  );
}

function LargeEntries({ status, topology }: Props) {
  const rows = status.tasks
    .flatMap((task) => task.large_entries.map((entry) => ({ ...entry, task })))
    .sort((a, b) => b.bytes - a.bytes);
  return (
    <Card title="Large entries" note="written in the last ten minutes">
      <Table
        name="entries"
        id={(r) => [r.task.id, r.store, r.key, r.bytes]}
        rows={rows}
        limit={10}
        empty="None had more than a kilobyte."
        columns={[
          key,
          { title: "Size", value: (r) => r.bytes, format: bytes },
          { title: "Store", value: (r) => r.store },
          rowsIn<(typeof rows)[number]>(topology, (store, r) => store.name === r.store),
          ...taskColumns(status),
        ]}
      />
    </Card>
  );
}

function LargeKeys({ status, topology }: Props) {
  const rows = status.tasks
    .flatMap((task) => (task.large_keys ?? []).map((large) => ({ ...large, task })))
    .sort((a, b) => b.bytes - a.bytes);
  return (
    <Card title="Large keys" note="estimated from a sample of the rows written since their task opened">
      <Table
        name="large keys"
        id={(r) => [r.task.id, r.store, r.key]}
        rows={rows}
        limit={10}
        empty="No key stands out in a store of maps, lists, windows or joins."
        columns={[
          key,
          { title: "Size of all rows", value: (r) => r.bytes, format: bytes },
          { title: "Rows", value: (r) => r.rows, format: count },
          { title: "Store", value: (r) => r.store },
          rowsIn<(typeof rows)[number]>(topology, (store, r) => store.name === r.store),
          ...taskColumns(status),
        ]}
      />
    </Card>
  );
}
