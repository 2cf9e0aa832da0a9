import type { Status } from "../api";
import { atLeast, compact, plural, rate, sum } from "../format";
import { route } from "../route";
import { heldOf, matches, nodeLink, statsOf, storeOf, troubleOf } from "./Details";
import { kindOf, label, nodeHeight, type Layout, type Placed } from "./layout";

export function Picture({ status, layout, zoom }: { status: Status; layout: Layout; zoom: number }) {
  const { sub, width, height } = layout;
  const tasks = status.tasks.filter((task) => task.sub === sub);
  const has = (kind: string) => layout.nodes.some(({ node }) => node.kind === kind);
  const outside = [has("store") && "Global tables", has("database") && "SQL sinks"].filter(Boolean).join(" and ");
  const title = sub === undefined ? outside : `Sub-topology ${sub}`;
  return (
    <figure style={{ flex: `${width} 1 ${0.85 * width * zoom}px` }}>
      <figcaption>
        <b>{title}</b>{" "}
        {tasks.length > 0 && (
          <span class="muted">
            {plural(tasks.length, "task")}, lag{" "}
            {atLeast(
              sum(tasks, (task) => task.lag),
              tasks.some((task) => task.lag_unknown),
              compact,
            )}
          </span>
        )}
      </figcaption>
      <div class="scroll" role="group" aria-label={title} tabIndex={0}>
        <svg viewBox={`0 0 ${width} ${height}`} width={width * zoom} style={{ minWidth: `${0.8 * width * zoom}px` }}>
          <marker id={`arrow-${sub}`} refX="5" refY="2.5" markerWidth="5" markerHeight="5" orient="auto">
            <path d="M0 0l5 2.5L0 5z" />
          </marker>
          {layout.edges.map(({ path, store }) => (
            <path class={store ? "edge dashed" : "edge"} d={path} marker-end={`url(#arrow-${sub})`} />
          ))}
          {layout.nodes.map((placed) => (
            <Box status={status} placed={placed} />
          ))}
        </svg>
      </div>
    </figure>
  );
}

function Box({ status, placed }: { status: Status; placed: Placed }) {
  const { node, parts, x, y, width } = placed;
  const middle = width / 2 + (node.kind === "store" ? 6 : 0);
  const trouble = troubleOf(status, node);
  const held = [node, ...parts].some((each) => heldOf(status, each));
  const flag = trouble?.text ?? (held && "held back");
  const classes = [
    node.kind,
    trouble?.tone ?? (held && "held"),
    parts.some(({ kind }) => kind === "store") && "stateful",
    ![node, ...parts].some(matches) && "faded",
  ];
  const lines = [kindOf(node), flow(status, placed), caption(status, placed)].filter(Boolean);
  const top = nodeHeight / 2 + 3 - 6.5 * lines.length;
  const arc = (down: number) => `a7 ${nodeHeight / 2} 0 0 1 0 ${down * nodeHeight}`;
  return (
    <a
      class={`node ${classes.filter(Boolean).join(" ")}`}
      href={nodeLink(node)}
      aria-current={node.id === route().params.node ? "true" : undefined}
    >
      <g transform={`translate(${x - width / 2} ${y - nodeHeight / 2})`}>
        <title>{node.alias ?? node.name}</title>
        {node.kind === "store" ? (
          <path class="shape" d={`M7 0H${width - 7}${arc(1)}H7${arc(-1)}${arc(1)}`} />
        ) : (
          <rect class="shape" width={width} height={nodeHeight} rx={node.kind === "topic" ? 22 : 5} />
        )}
        <text x={middle} y={top} class="name">
          {label(node)}
        </text>
        {lines.map((line, i) => (
          <>
            {" "}
            <text x={middle} y={top + 14 + 13 * i} class="caption">
              {line}
            </text>
          </>
        ))}{" "}
        {flag && (
          <g class="flag" transform={`translate(${width / 2} ${nodeHeight - 5})`}>
            <rect x={-8 - 3.7 * flag.length} width={16 + 7.4 * flag.length} height="17" rx="8.5" />
            <text y="12.5">{flag}</text>
          </g>
        )}
      </g>
    </a>
  );
}

/** A topic has the numbers of its sources or sinks. */
function flow(status: Status, { node, parts }: Placed) {
  const counted = node.kind === "topic" ? parts.filter(({ kind }) => kind === "source" || kind === "sink") : [node];
  const all = counted.flatMap((each) => statsOf(status, each) ?? []);
  return all.length > 0 && `${rate(sum(all, (s) => s.rate))} · ${compact(sum(all, (s) => s.records))} total`;
}

function caption(status: Status, { node, parts, writers, readers }: Placed) {
  if (node.kind === "store") return `${compact(storeOf(status, node)?.entries)} entries`;
  if (node.kind === "topic") {
    const [way, subs] = writers.length ? ["from", writers] : ["to", readers];
    if (!subs.length) return false;
    return `${way} ${subs.length > 1 ? `${subs.length} sub-topologies` : `sub-topology ${subs[0]}`}`;
  }
  const stats = statsOf(status, node);
  if (!stats) return false;
  if (node.kind === "database")
    return `lag ${atLeast(stats.lag ?? 0, stats.lag_unknown || status.lag_unknown, compact)}`;
  if (stats.watermark) {
    const day = stats.watermark.slice(0, 10);
    return `watermark ${status.at.startsWith(day) ? `${stats.watermark.slice(11, 19)}Z` : day}`;
  }
  const stores = parts.flatMap((part) => storeOf(status, part) ?? []);
  return stores.length > 0 && `${compact(sum(stores, (store) => store.entries))} entries`;
}
