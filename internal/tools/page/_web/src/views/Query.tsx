import { useLayoutEffect, useState } from "preact/hooks";
import type { Node } from "../api";
import { link, route, type Params } from "../route";
import { Card, Empty } from "../ui/parts";
import { Missing, Pending, type ViewProps } from "./common";
import { QueryResult } from "./QueryResult";

const time = "2026-01-31T12:00:00Z";
const key = { name: "key", label: "Key", hint: "text without quotes, or JSON" };
const range = (what: string, hint: string) => [
  { name: "from", label: `From ${what}`, hint },
  { name: "to", label: `To ${what}`, hint },
];

/** The ways to read a kind of store, each with its parameters. */
function modesOf(store: Node): Record<string, (typeof key)[]> {
  switch (store.store_kind) {
    case "window":
    case "session":
      return { key: [key, ...range("time", time)], range: range("time", time) };
    case "versioned":
      return { key: [key, { name: "at", label: "As of", hint: time }] };
    case "map":
    case "list":
    case "timers":
      return { key: [key], all: [] };
    default:
      return { key: [key], prefix: [{ name: "prefix", label: "Prefix", hint: "" }], range: range("key", "optional") };
  }
}

export function Query({ topology }: ViewProps) {
  const [runs, setRuns] = useState(0);
  if (!topology.data) return <Pending title="Query" polled={topology} />;
  const stores = topology.data.nodes.filter((node) => node.queryable);
  if (!stores.length)
    return (
      <Card title="Query">
        <Empty>The application has no store that can be queried.</Empty>
      </Card>
    );

  const { store, by, ...query } = route().params;
  const isMissing = store && !stores.some(({ name }) => name === store);
  function run(params: Params) {
    location.assign(link("query", params));
    setRuns(runs + 1);
  }
  return (
    <>
      {isMissing && <Missing what="queryable store" name={store} />}
      <Card title="Query" note="committed state, from whichever instance has it">
        <Form stores={stores} run={run} />
      </Card>
      {store && by && !isMissing && <QueryResult key={`${location.hash} ${runs}`} store={store} query={query} />}
    </>
  );
}

function Form({ stores, run }: { stores: Node[]; run: (params: Params) => void }) {
  const [draft, setDraft] = useState(route().params);
  useLayoutEffect(() => setDraft(route().params), [location.hash]);
  const store = stores.find(({ name }) => name === draft.store) ?? stores[0]!;
  const modes = Object.entries(modesOf(store));
  const [by, fields] = modes.find(([mode]) => mode === draft.by) ?? modes[0]!;
  const bind = (name: string, value = draft[name] ?? "") => ({
    value,
    onInput: (e: { currentTarget: { value: string } }) => setDraft({ ...draft, [name]: e.currentTarget.value }),
  });
  function submit(event: Event) {
    event.preventDefault();
    const params: Params = { store: store.name, by };
    for (const name of [...fields.map((field) => field.name), "max_stale"]) {
      if (draft[name] || name === "key") params[name] = draft[name] ?? ""; // a key may be empty
    }
    if (by === "all" || (by !== "key" && "prefix" in modesOf(store))) params.cursor = "";
    run(params);
  }
  return (
    <form class="body fields" onSubmit={submit}>
      <label>
        <span>Store</span>
        <select {...bind("store", store.name)}>
          {stores.map(({ name }) => (
            <option>{name}</option>
          ))}
        </select>
      </label>
      <label>
        <span>By</span>
        <select {...bind("by", by)}>
          {modes.map(([mode]) => (
            <option>{mode}</option>
          ))}
        </select>
      </label>
      {fields.map(({ name, label, hint }) => (
        <label key={name}>
          <span>{label}</span>
          <input {...bind(name)} placeholder={hint} autocapitalize="off" spellcheck={false} />
        </label>
      ))}
      <label>
        <span>Read from</span>
        <select {...bind("max_stale")}>
          <option value="">the owner</option>
          <option value="5m">owner or standby</option>
        </select>
      </label>
      <button class="primary">Run query</button>
    </form>
  );
}
