import type { Status } from "../api";
import { compact, plural, rate, sum } from "../format";
import { route } from "../route";
import { heldOf, matches, nodeLink, statsOf, storeOf } from "./Details";
import { label, nodeHeight, type Layout, type Placed } from "./layout";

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
            · {plural(tasks.length, "task")}, lag {compact(sum(tasks, (task) => task.lag))}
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
  const { node, x, y, width } = placed;
  const stats = statsOf(status, node);
  const middle = width / 2 + (node.kind === "store" ? 6 : 0);
  const hasNotice = node.kind === "database" && status.attention.some((item) => item.node === node.name);
  const mark = stats?.recent_failures || hasNotice ? "failing" : heldOf(status, node) ? "held" : "";
  const found = matches(node);
  return (
    <a
      class={`node ${node.kind} ${mark} ${found ? "" : "faded"}`}
      href={nodeLink(node)}
      aria-current={node.id === route().params.node ? "true" : undefined}
    >
      <g transform={`translate(${x - width / 2} ${y - nodeHeight / 2})`}>
        <title>{node.name}</title>
        {node.kind === "store" ? (
          <path class="shape" d={`M7 0H${width - 7}a7 21 0 0 1 0 42H7a7 21 0 0 1 0-42a7 21 0 0 1 0 42`} />
        ) : (
          <rect class="shape" width={width} height={nodeHeight} rx={node.kind === "topic" ? nodeHeight / 2 : 5} />
        )}
        <text x={middle} y="18">
          {label(node)}
        </text>{" "}
        <text x={middle} y="33" class="caption">
          {caption(status, placed)}
        </text>
      </g>
    </a>
  );
}

function caption(status: Status, { node, writers, readers }: Placed) {
  if (node.kind === "store") return `store · ${compact(storeOf(status, node)?.entries)} entries`;
  if (node.kind === "topic") {
    const [way, subs] = writers.length ? ["from", writers] : ["to", readers];
    if (!subs.length) return "topic";
    return `${way} ${subs.length > 1 ? `${subs.length} sub-topologies` : `sub-topology ${subs[0]}`}`;
  }
  const stats = statsOf(status, node);
  if (!stats) return node.kind;
  if (node.kind === "database") return `${rate(stats.rate)} · lag ${compact(stats.lag ?? 0)}`;
  if (stats.recent_failures) return `${rate(stats.rate)} · ${compact(stats.recent_failures)} failed`;
  if (!stats.drop_rate && heldOf(status, node)) return `${rate(stats.rate)} · held back`;
  return rate(stats.rate) + (stats.drop_rate ? ` · drops ${rate(stats.drop_rate)}` : "");
}
