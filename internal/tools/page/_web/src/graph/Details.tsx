import type { Node, Status, Topology } from "../api";
import { atLeast, byReason, bytes, compact, count, duration, eventTime, prose, sum, rate, visible } from "../format";
import { link, route, setParam } from "../route";
import { useEscape } from "../ui/focus";
import { Card, Facts, matcher } from "../ui/parts";
import { Table } from "../ui/Table";
import { countsRestart, lostIn, State } from "../views/common";
import { kindOf, label } from "./label";

type Props = { status: Status; topology: Topology };

export const statsOf = (status: Status, node: Node) =>
  node.id.startsWith("node:") ? status.nodes[node.name] : undefined;

export const storeOf = (status: Status, node: Node) => status.stores.find(({ name }) => `store:${name}` === node.id);

/** The clock of a node in the task in which it is held back furthest. */
export const heldOf = (status: Status, node: Node) =>
  status.tasks
    .filter((task) => task.held && task.sub === node.sub)
    .flatMap((task) => task.held!.filter((clock) => `node:${clock.node}` === node.id))
    .sort((a, b) => (b.behind_seconds ?? Number.MAX_VALUE) - (a.behind_seconds ?? Number.MAX_VALUE))[0];

/** The worst comes first. */
const problemsOf = (status: Status, { id }: Node) =>
  status.attention.filter(
    ({ severity, node, store }) => severity !== "info" && id === (node ? `node:${node}` : `store:${store ?? ""}`),
  );

/** A loss has no tone if it is too small or too old for a notice. */
export function troubleOf(status: Status, node: Node): { tone?: "bad" | "warning"; text: string } | undefined {
  const [worst] = problemsOf(status, node);
  const { recent_failures: failed = 0, lost = 0 } = statsOf(status, node) ?? {};
  if (worst?.severity === "critical") return { tone: "bad", text: "blocked" };
  if (lost > failed) return { tone: worst && "warning", text: `${compact(lost)} dropped` };
  if (failed) return { tone: "warning", text: `${compact(failed)} failed` };
  return worst && { tone: "warning", text: "warning" };
}

export const matches = (node: Node) => matcher()(node.name, label(node), node.kind, kindOf(node));

export const nodeLink = (node: Node) => link("topology", { ...route().params, node: node.id });

const busyShare = (share?: number | null) => (share == null ? "" : `${(share * 100).toFixed(1)}%`);

export function Details({ status, topology, node }: Props & { node: Node }) {
  const stats = statsOf(status, node);
  const store = storeOf(status, node);
  const held = heldOf(status, node);
  const isSink = node.kind === "database";
  // Kafka has the totals only by task, so they may be of any node of the sub-topology.
  const lost = stats && !isSink && byReason(lostIn(status.tasks.filter((task) => task.sub === node.sub)));
  function close() {
    document.querySelector<SVGElement>(".node[aria-current]")?.focus({ preventScroll: true });
    setParam("node", "");
  }
  useEscape(close);
  const inputs = status.tasks.flatMap((task) => task.inputs).filter(({ topic }) => `topic:${topic}` === node.id);
  function neighbours(here: "from" | "to", there: "from" | "to") {
    const ids = new Set(topology.edges.filter((edge) => edge[here] === node.id).map((edge) => edge[there]));
    const nodes = topology.nodes.filter(({ id }) => ids.has(id));
    return (
      nodes.length > 0 && (
        <ul>
          {nodes.map((each) => (
            <li key={each.id}>
              <a href={nodeLink(each)}>{label(each)}</a> {each.kind === "store" && <span class="muted">store</span>}
            </li>
          ))}
        </ul>
      )
    );
  }
  return (
    <Card title={node.alias ?? node.name} tools={<button onClick={close}>Close</button>}>
      <div class="body">
        {problemsOf(status, node).map((item) => (
          <div>
            <State state={item.severity} /> {prose(item.problem)}
            {item.remedy && (
              <details>
                <summary>What to do</summary>
                {visible(item.remedy)}
              </details>
            )}
          </div>
        ))}
        <Facts
          facts={{
            Kind: `${node.store_kind ?? ""} ${kindOf(node)}`,
            Sorts: node.sorts && `${node.sorts}, by event time`,
            "Declared at": node.place && <code>{node.place}</code>,
            "In metrics": node.alias && <code>{node.name}</code>,
            Rate: stats && rate(stats.rate),
            Busy: !isSink && busyShare(stats?.busy),
            Retries: stats?.retries && count(stats.retries),
            Watermark: stats?.watermark && eventTime(stats.watermark),
            "Clock behind": held?.behind_seconds && duration(held.behind_seconds),
            "Held back by": held && visible(held.by),
            "Dropped since the tasks opened": stats && !isSink && (byReason(stats.dropped) || "none"),
            "Dead letters": stats?.dead_letters && <a href={link("dead-letters")}>{count(stats.dead_letters)}</a>,
            Lag: isSink
              ? stats && atLeast(stats.lag ?? 0, stats.lag_unknown || status.lag_unknown)
              : inputs.length &&
                atLeast(
                  sum(inputs, (input) => input.lag),
                  status.lag_unknown,
                ),
            Entries: store && count(store.entries),
            Size: store && bytes(store.bytes),
            Retention: node.retention_seconds && duration(node.retention_seconds),
          }}
        />
        {stats && <p class="muted">{countsRestart}</p>}
        {lost && <Facts facts={{ "Dropped in all, in its sub-topology": <a href={link("dead-letters")}>{lost}</a> }} />}
        <Facts facts={{ Upstream: neighbours("to", "from"), Downstream: neighbours("from", "to") }} />
        {node.kind === "topic" && (
          <a href={link("records", node.pattern ? {} : { topic: node.name })}>Latest records</a>
        )}
        {node.queryable && <a href={link("query", { store: node.name })}>Query this store</a>}
      </div>
    </Card>
  );
}

/** Lists what the search finds, or else the nodes that take most time. */
export function NodeList({ status, topology }: Props) {
  const searching = route().params.find;

  const busy = (node: Node) => statsOf(status, node)?.busy;
  const rows = searching
    ? topology.nodes.filter(matches)
    : topology.nodes
        .filter(busy)
        .sort((a, b) => busy(b)! - busy(a)!)
        .slice(0, 5);
  return (
    <Card title={searching ? "Found" : "Busiest nodes"}>
      <Table
        name="nodes"
        id={(node) => node.id}
        rows={rows}
        limit={10}
        empty={searching ? "Nothing matches." : "No node is busy."}
        columns={[
          {
            title: "Node",
            cell: (node) => (
              <>
                <a href={nodeLink(node)}>{label(node)}</a> {searching && <span class="muted">{kindOf(node)}</span>}
              </>
            ),
            wrap: true,
          },
          { title: "Busy", value: busy, format: busyShare },
        ]}
      />
    </Card>
  );
}
