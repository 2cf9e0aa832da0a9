import type { Instance, Status } from "../api";
import { atLeast, count, duration, rate, visible } from "../format";
import { link } from "../route";
import { Card } from "../ui/parts";
import { Table } from "../ui/Table";
import { answers, State } from "./common";

export const Instances = ({ status }: { status: Status }) => (
  <Card title="Instances">
    <Table<Instance>
      name="instances"
      id={(i) => i.id}
      rows={status.instances}
      limit={10}
      empty="The group has no members."
      columns={[
        {
          title: "Instance",
          value: (i) => i.name,
          cell: (i) => <a href={link("tasks", { instance: i.id })}>{i.name}</a>,
        },
        { title: "State", value: (i) => i.state, cell: (i) => <State state={i.state} /> },
        {
          title: "For",
          value: (i) =>
            i.since ? Math.max(0, Math.round((Date.parse(status.at) - Date.parse(i.since)) / 1000)) : null,
          format: duration,
        },
        { title: "Tasks", value: (i) => i.tasks, format: count },
        { title: "Standbys", value: (i) => (answers(i) ? i.standbys : null), format: count },
        { title: "Rate", value: (i) => (i.detail === "full" ? i.rate : null), format: rate },
        {
          title: "Lag",
          value: (i) => (i.state === "gone" ? null : i.lag),
          cell: (i) => atLeast(i.lag, i.lag_unknown || i.state === "gone"),
          format: count,
        },
        { title: "Version", value: (i) => i.version },
        { title: "Reason", cell: (i) => <span class="muted">{visible(i.reason ?? "")}</span>, wrap: true },
      ]}
    />
  </Card>
);
