import { useState } from "preact/hooks";
import type { Attention as Item, Status } from "../api";
import { plural, prose, visible } from "../format";
import { link } from "../route";
import { Command } from "../ui/Command";
import { useKeptFocus } from "../ui/focus";
import { Badge, Card } from "../ui/parts";
import { State, toneOf } from "./common";

const limit = 6;

export function Attention({ status: { attention, state, tasks } }: { status: Status }) {
  const [all, setAll] = useState(false);
  useKeptFocus();
  if (!attention.length) {
    const note =
      state === "running" ? <Badge tone="good">{plural(tasks.length, "task")} running</Badge> : <State state={state} />;
    return <Card title="Nothing needs attention" note={note} />;
  }
  return (
    <Card title="Needs attention" note="worst first">
      <ul>
        {attention.slice(0, all ? undefined : limit).map((item) => (
          <Problem key={item.kind + item.subject.replace(/ \(and \d+ more\)$/, "")} item={item} />
        ))}
      </ul>
      {attention.length > limit && (
        <footer>
          <button onClick={() => setAll(!all)}>{all ? "Show fewer" : `Show ${attention.length - limit} more`}</button>
        </footer>
      )}
    </Card>
  );
}

function Problem({ item }: { item: Item }) {
  const [view, href] = details(item) ?? [];
  return (
    <li class={`problem ${toneOf(item.severity)}`}>
      <State state={item.severity} />
      <div>
        <div>
          <h3>{visible(item.subject)}:</h3> {prose(item.problem)}
        </div>
        <p class="muted">
          {item.remedy && (
            <>
              <b>What to do:</b> {visible(item.remedy)}.{" "}
            </>
          )}
          {href && <a href={href}>Show {view}</a>}
        </p>
      </div>
      {item.command && <Command key={item.command} text={item.command} />}
    </li>
  );
}

function details({ kind, store, node, tasks, instances }: Item) {
  if (kind === "hot-key") return ["hot keys", link("hot-keys")];
  if (kind === "records" || kind === "lost-records") return ["dropped records", link("dead-letters")];
  if (node) return ["node", link("topology", { node: `node:${node}` })];
  if (tasks.length === 1) return ["task", link("tasks", { task: tasks[0]! })];
  if (store) return ["store", link("stores", { find: store })];
  if (instances.length === 1) return ["instance", link("tasks", { instance: instances[0]! })];
  if (tasks.length) return ["tasks", link("tasks")];
}
