import type { ComponentChildren } from "preact";
import type { Status } from "../api";
import { atLeast, bytes, compact, count, duration, rate, sum } from "../format";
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
  const nodes = Object.values(status.nodes);
  const standbys = tasks.flatMap((task) => task.standbys);
  const running = tasks.filter(runs).length;
  const warm = standbys.filter(({ state }) => state === "warm").length;
  const gap = incomplete(status);
  return (
    <div class="tiles">
      <Tile title="Throughput" value={rate(status.rate)} href={link("topology")}>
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
      <Tile title="State" value={bytes(sum(stores, (store) => store.bytes))} href={link("stores")}>
        {gap ?? `${compact(sum(stores, (store) => store.entries))} entries`}
      </Tile>
      <Tile
        title="Failed or dropped, since the tasks opened"
        value={compact(sum(nodes, (node) => Math.max(node.lost ?? 0, node.recent_failures)))}
        href={link("dead-letters")}
      >
        {gap ?? `${compact(sum(nodes, (node) => node.recent_failures))} failed in ten minutes`}
      </Tile>
    </div>
  );
}
