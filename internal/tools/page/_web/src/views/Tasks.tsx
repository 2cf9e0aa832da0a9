import type { Input, Status, Task } from "../api";
import { atLeast, byReason, bytes, count, duration, eventTime, rate, sum, unknown, visible } from "../format";
import { link, route, setParam } from "../route";
import { useEscape } from "../ui/focus";
import { Card, Facts, matcher, Search } from "../ui/parts";
import { Table } from "../ui/Table";
import {
  aboutForecast,
  forecast,
  instanceName,
  isMeasured,
  lostIn,
  Missing,
  NodeLink,
  runs,
  State,
  taskColumns,
  TaskLink,
  type ViewProps,
} from "./common";
import { Instances } from "./Instances";
import { Copies } from "./Copies";
import { Restores } from "./Restores";

type Props = { status: Status; tasks: Task[] };

const timeLag = (task: Task) => task.lag_seconds || (isMeasured(task) && !task.lag_unknown ? 0 : null);

/** A sorting topic goes by the input that it sorts, which is the name that users know. */
function partitionOf({ sorting }: Status, { topic, partition }: Input) {
  const input = sorting?.[topic];
  return input ? `${input}/${partition} (sorted)` : `${topic}/${partition}`;
}

const inputs = (status: Status, task: Task) => task.inputs.map((input) => partitionOf(status, input)).join(", ");

export function Tasks({ status }: ViewProps) {
  const { instance, task: id } = route().params;
  const chosen = status.tasks.find((task) => task.id === id);
  if (chosen) return <TaskDetails status={status} task={chosen} />;

  const matches = matcher();
  const found = status.tasks.filter((task) =>
    matches(
      task.id,
      task.state,
      instanceName(status, task.instance),
      inputs(status, task),
      ...task.inputs.map(({ topic }) => topic),
    ),
  );
  const owned = found.filter((task) => !instance || task.instance === instance);
  return (
    <>
      {id && <Missing what="task" name={id} />}
      {instance && !status.instances.some((each) => each.id === instance) && (
        <Missing what="instance" name={instance} />
      )}
      <Instances status={status} />
      <Restores status={status} tasks={owned} />
      <Copies status={status} tasks={owned} />
      <Card
        title={instance ? `Tasks of ${instanceName(status, instance)}` : "Tasks"}
        tools={
          <>
            {instance && <button onClick={() => setParam("instance", "")}>All instances</button>}
            <Search label="Find task, state or topic" />
          </>
        }
      >
        <TaskTable status={status} tasks={owned} />
        {owned.some(forecast) && <footer class="muted">{aboutForecast}</footer>}
      </Card>
      <HeldClocks status={status} tasks={owned} />
      <Standbys status={status} tasks={found} instance={instance} />
    </>
  );
}

const TaskTable = ({ status, tasks }: Props) => (
  <Table<{ task: Task }>
    name="tasks"
    id={({ task }) => task.id}
    // Those that do not run come first, so that they are never below the fold.
    rows={tasks.toSorted((a, b) => Number(runs(a)) - Number(runs(b))).map((task) => ({ task }))}
    empty={status.tasks.length ? "No task matches." : "The group has assigned no tasks yet."}
    columns={[
      ...taskColumns(status),
      { title: "State", value: ({ task }) => task.state, cell: ({ task }) => <State state={task.state} /> },
      { title: "Rate", value: ({ task }) => (isMeasured(task) ? task.rate : null), format: rate },
      {
        title: "Lag",
        value: ({ task }) => task.lag,
        cell: ({ task }) => atLeast(task.lag, task.lag_unknown),
        format: count,
      },
      {
        title: "Event-time lag",
        value: ({ task }) => timeLag(task),
        format: duration,
      },
      { title: "Stream time", value: ({ task }) => task.stream_time && eventTime(task.stream_time) },
      {
        title: "Size",
        value: ({ task }) => (isMeasured(task) ? sum(task.stores, (store) => store.bytes) : null),
        format: bytes,
      },
      {
        title: "Restore forecast",
        value: ({ task }) => task.restore_forecast_seconds,
        cell: ({ task }) => forecast(task) || unknown,
        format: duration,
      },
      {
        title: "Inputs",
        wrap: true,
        cell: ({ task }) => (
          <>
            <span class="muted">{inputs(status, task)}</span>
            {task.waiting && <p>Waiting: {visible(task.waiting)}</p>}
          </>
        ),
      },
    ]}
  />
);

function HeldClocks({ status, tasks }: Props) {
  const rows = tasks.flatMap((task) => (task.held ?? []).map((clock) => ({ ...clock, task: task.id })));
  if (!rows.length) return null;
  return (
    <Card title="Clocks that are held back" note="they wait for earlier records that may still come">
      <Table
        name="held"
        id={(c) => [c.task, c.node]}
        rows={rows.sort((a, b) => (a.time ?? "").localeCompare(b.time ?? ""))}
        limit={20}
        empty="None."
        columns={[
          { title: "Task", value: (c) => c.task, cell: (c) => <TaskLink id={c.task} /> },
          { title: "Node", value: (c) => c.node, cell: (c) => <NodeLink status={status} name={c.node} /> },
          { title: "Stream time", value: (c) => c.time && eventTime(c.time) },
          { title: "Behind", value: (c) => c.behind_seconds, format: duration },
          { title: "Held back by", wrap: true, cell: (c) => visible(c.by) },
        ]}
      />
    </Card>
  );
}

function Standbys({ status, tasks, instance }: Props & { instance?: string }) {
  const rows = tasks
    .flatMap((task) => task.standbys.map((standby) => ({ ...standby, task: task.id })))
    .filter((standby) => !instance || standby.instance === instance);
  return (
    <Card title={instance ? `Standbys on ${instanceName(status, instance)}` : "Standbys"}>
      <Table
        name="standbys"
        id={(s) => [s.task, s.instance]}
        rows={rows}
        limit={20}
        empty="None. With Config.Standbys, another instance can take a task over without a restore."
        columns={[
          { title: "Task", value: (s) => s.task, cell: (s) => <TaskLink id={s.task} /> },
          { title: "Instance", value: (s) => instanceName(status, s.instance) },
          { title: "State", value: (s) => s.state, cell: (s) => <State state={s.state} /> },
          { title: "Role", value: (s) => (s.warm_up ? "warm-up for a move" : "standby") },
          { title: "Changelog lag", value: (s) => s.lag, format: count },
          { title: "Age", value: (s) => s.age_seconds, format: duration },
        ]}
      />
    </Card>
  );
}

function TaskDetails({ status, task }: { status: Status; task: Task }) {
  useEscape(() => location.assign(link("tasks")));
  return (
    <>
      <Card
        title={`Task ${task.id}`}
        note={`sub-topology ${task.sub}, partition ${task.partition}`}
        tools={<a href="#/tasks">All tasks</a>}
      >
        <div class="body">
          <Facts
            facts={{
              State: <State state={task.state} />,
              Instance: instanceName(status, task.instance),
              Rate: isMeasured(task) && rate(task.rate),
              Lag: atLeast(task.lag, task.lag_unknown) + (task.lag_growth ? `, grows by ${rate(task.lag_growth)}` : ""),
              "Event-time lag": duration(timeLag(task)),
              "Stream time": task.stream_time,
              "On disk": task.disk_bytes && bytes(task.disk_bytes),
              "Restore forecast": forecast(task),
              Waiting: visible(task.waiting ?? ""),
              "Failed or dropped, in all": byReason(lostIn([task])) || (status.lost_unknown ? "not known" : "none"),
              "Dropped since it opened": isMeasured(task) && (byReason(task.dropped) || "none"),
            }}
          />
          {forecast(task) && <p class="muted">{aboutForecast}</p>}
        </div>
      </Card>
      <Restores status={status} tasks={[task]} />
      <Copies status={status} tasks={[task]} />
      <HeldClocks status={status} tasks={[task]} />
      <div class="pair">
        <Card title="Inputs">
          <Table
            name="inputs"
            id={(input) => input.topic}
            rows={task.inputs}
            empty="No input is known."
            columns={[
              {
                title: "Partition",
                value: (input) => partitionOf(status, input),
                cell: (input) => (
                  <>
                    {partitionOf(status, input)}
                    {status.sorting?.[input.topic] && (
                      <p class="muted">
                        Its records wait in topic {input.topic} for their turn by event time, and count as lag.
                      </p>
                    )}
                  </>
                ),
                wrap: true,
              },
              { title: "Committed offset", value: (input) => input.committed, format: count },
              {
                title: "Lag",
                value: (input) => input.lag,
                cell: (input) => atLeast(input.lag, task.lag_unknown),
                format: count,
              },
            ]}
          />
        </Card>
        <Card title="Stores">
          <Table
            name="stores"
            id={(store) => store.name}
            rows={task.stores}
            empty="The task reports no stores."
            columns={[
              { title: "Store", value: (store) => store.name },
              { title: "Entries", value: (store) => store.entries, format: count },
              { title: "Size", value: (store) => store.bytes, format: bytes },
            ]}
          />
        </Card>
      </div>
      <Standbys status={status} tasks={[task]} />
    </>
  );
}
