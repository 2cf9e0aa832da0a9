import type { ComponentChildren } from "preact";
import type { Status, Task } from "../api";
import { atLeast, bytes, compact, count, duration, entryCount, rate, sum, unknown } from "../format";
import { link } from "../route";
import { Attention } from "./Attention";
import { incomplete, runs, type ViewProps } from "./common";
import { Instances } from "./Instances";
import { LagPlot, RatePlot } from "./Plots";
import { Copies } from "./Copies";
import { Restores } from "./Restores";

export const Overview = ({ status, history }: ViewProps) => (
  <>
    <Attention status={status} />
    <Tiles status={status} />
    <Restores status={status} tasks={status.tasks} />
    <Copies status={status} tasks={status.tasks} />
    {history.data && (
      <div class="pair">
        <RatePlot history={history.data} />
        <LagPlot history={history.data} />
      </div>
    )}
    <Instances status={status} />
  </>
);

const Tile = (props: { title: string; value: string; href: string; children: ComponentChildren }) => (
  <a class="card" href={props.href}>
    {props.title} <b>{props.value}</b> <span>{props.children}</span>
  </a>
);

function Tiles({ status }: { status: Status }) {
  const { tasks, stores } = status;
  const standbys = tasks.flatMap((task) => task.standbys);
  const running = tasks.filter(runs).length;
  const size = sum(stores, (store) => store.bytes);
  const warm = standbys.filter(({ state }) => state === "warm").length;
  const gap = incomplete(status);
  return (
    <div class="tiles">
      <Tile title="Throughput" value={atLeast(status.rate, Boolean(gap), rate)} href={link("topology")}>
        {gap ?? "records, in all tasks"}
      </Tile>
      <Tile
        title="Lag"
        value={atLeast(status.lag, status.lag_unknown, compact)}
        href={link("tasks", { tasks: "-Lag" })}
      >
        {status.lag_unknown ? "not known for all tasks" : "records, in all tasks"}
      </Tile>
      <Tile
        title="Event-time lag"
        value={atLeast(status.lag_seconds, status.lag_unknown, duration)}
        href={link("tasks", { tasks: "-Event-time lag" })}
      >
        of the slowest task
      </Tile>
      <Tile title="Tasks running" value={`${count(running)} of ${count(tasks.length)}`} href={link("tasks")}>
        {standbys.length ? `${warm} of ${standbys.length} standbys warm` : "no standbys"}
      </Tile>
      <Tile title="State" value={atLeast(size, Boolean(gap), bytes)} href={link("stores")}>
        {gap ?? entryCount(sum(stores, (store) => store.entries))}
      </Tile>
      <RestoreTile status={status} />
      <LostTile status={status} />
    </div>
  );
}

function RestoreTile({ status }: { status: Status }) {
  const seconds = (task?: Task) => task?.restore_forecast_seconds ?? 0;
  const [slowest] = status.tasks.filter(seconds).sort((a, b) => seconds(b) - seconds(a));
  const gap = incomplete(status);
  const note = `of the slowest task, to an empty disk${slowest?.restore_speed_measured ? "" : "; a guess"}`;
  const isIdle = !slowest && !gap && status.tasks.length > 0;
  return (
    <Tile
      title="Restore forecast"
      value={slowest || isIdle ? duration(Math.ceil(seconds(slowest))) : unknown}
      href={link("tasks", { tasks: "-Restore forecast" })}
    >
      {gap ?? (slowest ? note : "no task has state")}
    </Tile>
  );
}

function LostTile({ status }: { status: Status }) {
  const totals = Object.values(status.lost ?? {});
  const last = Math.max(...totals.map((total) => Date.parse(total.last)));
  const age = duration(Math.max(1, Math.round((Date.parse(status.at) - last) / 1000)));
  const live = status.lost_unknown ? sum(Object.values(status.nodes), (node) => node.lost ?? 0) : 0;
  const records = Math.max(
    live,
    sum(totals, (total) => total.records),
  );
  return (
    <Tile title="Failed or dropped" value={atLeast(records, status.lost_unknown, compact)} href={link("dead-letters")}>
      {status.lost_unknown ? "not known in full" : records ? `in all, the last ${age} ago` : "records, in all"}
    </Tile>
  );
}
