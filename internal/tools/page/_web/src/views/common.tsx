import type { History, Instance, Status, Task, Topology } from "../api";
import { duration, visible } from "../format";
import { link } from "../route";
import type { Polled } from "../server";
import { Badge, Card, Empty, type Tone } from "../ui/parts";
import type { Column } from "../ui/Table";

export interface ViewProps {
  status: Status;
  history: Polled<History>;
  topology: Polled<Topology>;
}

const states: [Tone, string[]][] = [
  ["good", ["running", "warm", "replayed"]],
  ["busy", ["joining", "restoring", "rebalancing", "stopping", "loading"]],
  ["warning", ["warning", "paused", "retired", "closed", "unknown", "risky"]],
  ["bad", ["critical", "degraded", "down", "failed", "stalled", "unreachable", "unowned", "no contact"]],
];

export const toneOf = (state: string) => states.find(([, words]) => words.includes(state))?.[0] ?? "quiet";

export const State = ({ state }: { state: string }) => <Badge tone={toneOf(state)}>{state}</Badge>;

export const answers = (instance: Instance) => instance.detail !== "none";

export const runs = (task: Task) => task.state === "running";

/** Rates and sizes of other tasks are zero in the JSON, but not known. */
export const isMeasured = (task: Task) => runs(task) || task.state === "stalled";

export const instanceName = (status: Status, id?: string) =>
  status.instances.find((each) => each.id === id)?.name ?? id;

/** The current view on another instance. Its URL comes from the group, so the scheme is checked. */
export const pageOf = ({ url = "", detail }: Instance) =>
  detail === "full" && /^https?:\/\//.test(url) ? `${url.replace(/\/$/, "")}/kolk/${location.hash}` : undefined;

export const TaskLink = ({ id }: { id: string }) => <a href={link("tasks", { task: id })}>{id}</a>;

export const NodeLink = ({ status, name }: { status: Status; name: string }) => (
  <a href={link("topology", { node: `node:${name}` })}>{status.nodes[name]?.alias ?? name}</a>
);

export const taskColumns = (status: Status): Column<{ task: Task }>[] => [
  { title: "Task", value: ({ task }) => task.id, cell: ({ task }) => <TaskLink id={task.id} /> },
  { title: "Instance", value: ({ task }) => instanceName(status, task.instance) },
];

/** Stands beside counts of drops, dead letters and retries, which must not be taken for totals. */
export const countsRestart = "Counts restart when a task moves, or its instance restarts.";

/** The totals of dropped records in some tasks, by reason. They outlast moves and restarts. */
export function lostIn(tasks: Task[]) {
  const totals: Record<string, number> = {};
  for (const [reason, { records }] of tasks.flatMap((task) => Object.entries(task.lost ?? {})))
    totals[reason] = (totals[reason] ?? 0) + records;
  return totals;
}

/** The time to restore a task into an empty directory. */
export const forecast = ({ restore_forecast_seconds: seconds, restore_speed_measured: isKnown }: Task) =>
  seconds ? duration(Math.ceil(seconds)) + (isKnown ? "" : " (guess)") : "";

export const aboutForecast =
  "The restore forecast is for an empty disk. It is a guess until the instance has measured a restore of such stores.";

/** Says that a link has led to something that is not there. */
export const Missing = ({ what, name }: { what: string; name: string }) => (
  <p class="missing warning" role="alert">
    <Badge tone="warning">Not found:</Badge> there is no {what} <code class="data">{visible(name)}</code>.
  </p>
);

/** Says that sums lack the tasks that do not run. */
export function incomplete({ tasks }: Status) {
  const missing = tasks.filter((task) => !isMeasured(task)).length;
  return missing ? (
    <Badge tone="warning">
      without {missing} of {tasks.length} tasks
    </Badge>
  ) : undefined;
}

export const Pending = ({ title, polled: { failure } }: { title: string; polled: Polled<unknown> }) => (
  <Card title={title}>
    <Empty>{failure ? `Cannot load this: ${failure.text}. Trying again.` : "Loading…"}</Empty>
  </Card>
);
