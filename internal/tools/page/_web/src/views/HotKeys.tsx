import type { Status } from "../api";
import { bytes, count, rate } from "../format";
import { Card, Data, Meter } from "../ui/parts";
import { Table, type Column } from "../ui/Table";
import { incomplete, taskColumns, type ViewProps } from "./common";

const key: Column<{ key: string }> = {
  title: "Key",
  value: (r) => r.key,
  cell: (r) => <Data text={r.key} />,
  wrap: true,
};

export const HotKeys = ({ status }: ViewProps) => (
  <>
    <FrequentKeys status={status} />
    <Skew status={status} />
    <LargeEntries status={status} />
    <LargeKeys status={status} />
  </>
);

function FrequentKeys({ status }: { status: Status }) {
  const rows = status.tasks
    .flatMap((task) => task.hot_keys.map((hot) => ({ ...hot, task })))
    .sort((a, b) => b.share * b.task.rate - a.share * a.task.rate || b.share - a.share);
  return (
    <Card title="Hot keys" note={incomplete(status) ?? "estimated from a sample of the last two minutes"}>
      <Table
        name="keys"
        rows={rows}
        limit={10}
        empty="No key has even 1% of the records of its task."
        columns={[
          key,
          { title: "Share of its task", value: (r) => r.share, cell: (r) => <Meter share={r.share} /> },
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

function LargeEntries({ status }: { status: Status }) {
  const rows = status.tasks
    .flatMap((task) => task.large_entries.map((entry) => ({ ...entry, task })))
    .sort((a, b) => b.bytes - a.bytes);
  return (
    <Card title="Large entries" note="written in the last ten minutes">
      <Table
        name="entries"
        rows={rows}
        limit={10}
        empty="None had more than a kilobyte."
        columns={[
          key,
          { title: "Size", value: (r) => r.bytes, format: bytes },
          { title: "Store", value: (r) => r.store },
          ...taskColumns(status),
        ]}
      />
    </Card>
  );
}

function LargeKeys({ status }: { status: Status }) {
  const rows = status.tasks
    .flatMap((task) => (task.large_keys ?? []).map((large) => ({ ...large, task })))
    .sort((a, b) => b.bytes - a.bytes);
  return (
    <Card title="Large keys" note="estimated from a sample of the rows written since their task opened">
      <Table
        name="large keys"
        rows={rows}
        limit={10}
        empty="No key stands out in a store of maps, lists, windows or joins."
        columns={[
          key,
          { title: "Size of all rows", value: (r) => r.bytes, format: bytes },
          { title: "Rows", value: (r) => r.rows, format: count },
          { title: "Store", value: (r) => r.store },
          ...taskColumns(status),
        ]}
      />
    </Card>
  );
}
