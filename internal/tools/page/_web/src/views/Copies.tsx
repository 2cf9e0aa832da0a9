import type { Copy, Status, Task } from "../api";
import { bytes, prose } from "../format";
import { Card, Meter } from "../ui/parts";
import { Table } from "../ui/Table";
import { instanceName, TaskLink } from "./common";

type Row = Copy & { task: string };

const share = (r: Row) => (r.total ? r.bytes / r.total : 0);

export function Copies({ status, tasks }: { status: Status; tasks: Task[] }) {
  const rows: Row[] = tasks.flatMap((task) => (task.copies ?? []).map((copy) => ({ ...copy, task: task.id })));
  if (!rows.length) return null;
  return (
    <Card title="Copies from peers" note="after a copy, only the tail of the changelog is read">
      <Table<Row>
        name="copies"
        id={(r) => [r.task, r.instance]}
        rows={rows}
        limit={10}
        columns={[
          { title: "Task", value: (r) => r.task, cell: (r) => <TaskLink id={r.task} /> },
          { title: "From", value: (r) => instanceName(status, r.from) },
          { title: "To", value: (r) => instanceName(status, r.instance) },
          { title: "Progress", value: share, cell: (r) => <Meter share={share(r)} /> },
          { title: "Size", value: (r) => r.total || undefined, format: bytes },
          { title: "State", value: (r) => (r.failure ? `${r.state}: ${prose(r.failure)}` : r.state) },
        ]}
      />
    </Card>
  );
}
