import { useLayoutEffect, useRef } from "preact/hooks";
import type { Node, Status, Topology } from "../api";
import { atLeast, compact, entryCount, plural, rate, sum } from "../format";
import { route } from "../route";
import { heldOf, matches, nodeLink, statsOf, storeOf, troubleOf } from "./Details";
import type { Edge } from "./fold";
import { groupTitle, kindOf, labelLines } from "./label";
import type { Group, Layout, Placed } from "./layout";
import { lineHeight } from "./size";

type Props = { status: Status; topology: Topology };

/** A picture shrinks to this share of its size before it scrolls sideways. */
const leastScale = 0.75;

/** Draws one connected part of the topology. `index` tells the parts apart. */
export function Picture({ layout, index, zoom, ...props }: Props & { layout: Layout; index: number; zoom: number }) {
  const { left, top, width, height } = layout;
  const leastWidth = `${leastScale * width * zoom}px`;
  const scroller = useRef<HTMLDivElement>(null);
  // The top left corner of a wide picture is often empty, so start at the first input.
  useLayoutEffect(() => {
    const view = scroller.current!;
    view.scrollLeft = ((layout.nodes[0]!.x - left) / width) * view.scrollWidth - view.clientWidth / 2;
  }, [props.topology.id]);
  return (
    <div
      class="picture scroll"
      ref={scroller}
      style={{ flex: `${width} 1 ${leastWidth}` }}
      role="group"
      aria-label={`Graph ${index + 1}`}
      tabIndex={0}
    >
      <svg viewBox={`${left} ${top} ${width} ${height}`} width={width * zoom} style={{ minWidth: leastWidth }}>
        <marker
          id={`arrow-${index}`}
          refX="7"
          refY="3.5"
          markerWidth="7"
          markerHeight="7"
          markerUnits="userSpaceOnUse"
          orient="auto"
        >
          <path d="M0 0l7 3.5L0 7z" />
        </marker>
        {layout.groups.map((group) => (
          <Frame key={group.sub} status={props.status} group={group} />
        ))}
        {layout.edges.map((edge) => (
          <path class={edgeClass(edge)} d={edge.path} marker-end={`url(#arrow-${index})`} />
        ))}
        {layout.nodes.map((placed) => (
          <Box key={placed.node.id} {...props} placed={placed} />
        ))}
      </svg>
    </div>
  );
}

/** The edges of the chosen node stand out, so that the eye can follow them where edges cross. */
function edgeClass({ from, to, store }: Edge) {
  const isChosen = [from.id, to.id].includes(route().params.node ?? "");
  return ["edge", store && "dashed", isChosen && "chosen"].filter(Boolean).join(" ");
}

function Frame({ status, group }: { status: Status; group: Group }) {
  const { sub, x, y, width, height, title } = group;
  const tasks = status.tasks.filter((task) => task.sub === sub);
  const isLagUnknown = tasks.some((task) => task.lag_unknown);
  const lag = sum(tasks, (task) => task.lag);
  const lines = tasks.length > 0 ? [plural(tasks.length, "task"), `lag ${atLeast(lag, isLagUnknown, compact)}`] : [];
  return (
    <g class="group">
      <rect x={x - width / 2} y={y - height / 2} width={width} height={height} rx="10" />
      <g transform={`translate(${title.x - title.width / 2} ${title.y - title.height / 2})`}>
        <text y="10" class="title">
          {groupTitle(sub)}
        </text>
        {lines.map((line, i) => (
          <text y={25 + lineHeight * i}>{line}</text>
        ))}
      </g>
    </g>
  );
}

function Box({ status, topology, placed }: Props & { placed: Placed }) {
  const { node, parts, x, y, width, height } = placed;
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
  const kindAndRate = [kindOf(node), flow(status, topology, node)].filter(Boolean).join(" · ");
  const lines = [kindAndRate, caption(status, placed)].filter(Boolean);
  const names = labelLines(node);
  const baseline = (line: number) => height / 2 + 4 + lineHeight * (line - (names.length + lines.length - 1) / 2);
  const arc = (down: number) => `a7 ${height / 2} 0 0 1 0 ${down * height}`;
  return (
    <a
      class={`node ${classes.filter(Boolean).join(" ")}`}
      href={nodeLink(node)}
      aria-current={node.id === route().params.node ? "true" : undefined}
    >
      <g transform={`translate(${x - width / 2} ${y - height / 2})`}>
        <title>{node.alias ?? node.name}</title>
        {node.kind === "store" ? (
          <path class="shape" d={`M7 0H${width - 7}${arc(1)}H7${arc(-1)}${arc(1)}`} />
        ) : (
          <rect class="shape" width={width} height={height} rx={node.kind === "topic" ? height / 2 : 5} />
        )}
        <text class="name">
          {names.map((name, i) => (
            <tspan x={middle} y={baseline(i)}>
              {name}
            </tspan>
          ))}
        </text>
        {lines.map((line, i) => (
          <>
            {" "}
            <text x={middle} y={baseline(names.length + i)} class="caption">
              {line}
            </text>
          </>
        ))}{" "}
        {flag && (
          <g class="flag" transform={`translate(${width / 2} ${height - 2})`}>
            <rect x={-8 - 3.7 * flag.length} width={16 + 7.4 * flag.length} height="17" rx="8.5" />
            <text y="12.5">{flag}</text>
          </g>
        )}
      </g>
    </a>
  );
}

/** Only rates are shown. A node's count of records restarts when a task moves, and would look like a loss. */
function flow(status: Status, topology: Topology, node: Node) {
  if (node.kind === "topic") return topicFlow(status, topology, node);
  const stats = statsOf(status, node);
  return stats && rate(stats.rate);
}

/** A topic has the rate of all its sinks together. An input has no sinks, so it gets that of its fastest source. */
function topicFlow(status: Status, { nodes, edges }: Topology, topic: Node) {
  function rates(kind: string, ids: string[]) {
    const neighbours = nodes.filter((node) => node.kind === kind && ids.includes(node.id));
    return neighbours.flatMap((node) => statsOf(status, node)?.rate ?? []);
  }
  const written = rates(
    "sink",
    edges.filter(({ to }) => to === topic.id).map(({ from }) => from),
  );
  if (written.length > 0) return rate(sum(written, (each) => each));
  const read = rates(
    "source",
    edges.filter(({ from }) => from === topic.id).map(({ to }) => to),
  );
  return read.length > 0 && rate(Math.max(...read));
}

function caption(status: Status, { node, parts }: Placed) {
  if (node.kind === "store") return entryCount(storeOf(status, node)?.entries);
  const stats = statsOf(status, node);
  if (!stats) return false;
  if (node.kind === "database")
    return `lag ${atLeast(stats.lag ?? 0, stats.lag_unknown || status.lag_unknown, compact)}`;
  if (stats.watermark) {
    const day = stats.watermark.slice(0, 10);
    return `watermark ${status.at.startsWith(day) ? `${stats.watermark.slice(11, 19)}Z` : day}`;
  }
  const stores = parts.flatMap((part) => storeOf(status, part) ?? []);
  return stores.length > 0 && entryCount(sum(stores, (store) => store.entries));
}
