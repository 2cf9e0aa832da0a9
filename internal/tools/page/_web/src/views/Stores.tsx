import type { Node, Store } from "../api";
import { atLeast, bytes, compact, count, duration, percent, unknown } from "../format";
import { link } from "../route";
import { Badge, Card, matcher, Meter, Search } from "../ui/parts";
import { Plot } from "../ui/Plot";
import { type Column, Table } from "../ui/Table";
import { incomplete, type ViewProps } from "./common";

type Row = Store & { node?: Node };

const perMinute = (n?: number | null) => (n ? `${n > 0 ? "+" : "−"}${compact(Math.abs(n) * 60)}/min` : "steady");

const lag: Column<Row> = {
  title: "Lag",
  value: (s) => s.lag,
  format: count,
  cell: (s) => (!s.global ? "" : s.lag_unknown && !s.lag ? "unknown" : atLeast(s.lag ?? 0, s.lag_unknown)),
};

export function Stores({ status, topology, history: { data: history } }: ViewProps) {
  const matches = matcher();
  const rows = status.stores
    .filter((store) => matches(store.name))
    .map((store) => ({ ...store, node: topology.data?.nodes.find(({ id }) => id === `store:${store.name}`) }));
  return (
    <>
      <Card
        title="Stores"
        note={
          incomplete(status) ?? "summed over all tasks; growth is the mean of ten minutes, and each window is an entry"
        }
        tools={<Search label="Find store" />}
      >
        <Table<Row>
          name="stores"
          id={(s) => s.name}
          rows={rows}
          empty={status.stores.length ? "No store matches." : "No task reports a store."}
          columns={[
            {
              title: "Store",
              value: (s) => s.name,
              cell: (s) => <a href={link("topology", { node: `store:${s.name}` })}>{s.name}</a>,
            },
            { title: "Kind", value: (s) => (s.global ? "global" : s.node?.store_kind) },
            { title: "Entries", value: (s) => s.entries, format: count },
            { title: "Size", value: (s) => s.bytes, format: bytes },
            { title: "Growth", value: (s) => s.growth, format: perMinute },
            ...(status.stores.some((s) => s.global) ? [lag] : []),
            { title: "Bound", value: (s) => s.bound && s.entries / s.bound, cell: bound },
            { title: "Retention", value: (s) => s.node?.retention_seconds, format: duration },
            {
              title: "Rows",
              cell: (s) =>
                s.node?.queryable ? (
                  <a href={link("query", { store: s.name })} aria-label={`Query ${s.name}`}>
                    Query
                  </a>
                ) : (
                  unknown
                ),
            },
          ]}
        />
      </Card>
      {history && rows.length > 0 && (
        <Plot
          title="Entries"
          note="by store"
          times={history.times}
          format={compact}
          lines={rows.map(({ name }) => ({ name, values: history.entries[name] ?? [] }))}
        />
      )}
    </>
  );
}

function bound({ entries, bound }: Row) {
  if (!bound) return unknown;
  const over = entries > bound;
  return (
    <Meter share={entries / bound} tone={over ? "warning" : "busy"}>
      {percent(entries / bound)} of {count(bound)} {over && <Badge tone="warning">exceeded</Badge>}
    </Meter>
  );
}
