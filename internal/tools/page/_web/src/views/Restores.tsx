import type { Restore, Status, Task } from "../api";
import { count, duration, rate } from "../format";
import { Badge, Card, Meter } from "../ui/parts";
import { Table } from "../ui/Table";
import { instanceName, TaskLink } from "./common";

type Row = Restore & { task?: Task };

export function Restores({ status, tasks }: { status: Status; tasks: Task[] }) {
  const rows: Row[] = [
    ...status.stores.flatMap((store) => store.restores),
    ...tasks.flatMap((task) => task.restores.map((restore) => ({ ...restore, task }))),
  ];
  if (!rows.length) return null;
  return (
    <Card title="Restores" note="a task takes no records until its stores are restored">
      <Table<Row>
        name="restores"
        id={(r) => [r.task?.id, r.store, r.partition]}
        rows={rows}
        limit={10}
        columns={[
          {
            title: "Task",
            value: (r) => r.task?.id,
            cell: (r) => (r.task ? <TaskLink id={r.task.id} /> : `global, partition ${r.partition}`),
          },
          { title: "Instance", value: (r) => instanceName(status, r.task?.instance) },
          { title: "Store", value: (r) => r.store },
          { title: "Progress", value: (r) => r.share, cell: (r) => <Meter share={r.share} /> },
          { title: "Records left", value: (r) => r.remaining, format: count },
          { title: "Rate", value: (r) => r.rate, format: rate },
          { title: "Time left", value: (r) => r.left_seconds, format: duration, cell: timeLeft },
        ]}
      />
    </Card>
  );
}

const timeLeft = (r: Row) =>
  r.stalled_seconds ? (
    <Badge tone="warning">stalled for {duration(r.stalled_seconds)}</Badge>
  ) : (
    duration(r.left_seconds)
  );
