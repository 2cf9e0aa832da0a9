// Each sub-topology is a picture of its own, and a topic between two is in both. So layouts stay quick, and the
// pictures wrap to any width.
import { graphlib, layout as dagre } from "@dagrejs/dagre";
import type { Node, Topology } from "../api";
import { fold, type Folded } from "./fold";

export const nodeHeight = 66;

/** Shortens long names, which often differ at their ends. */
export function label(node: Node) {
  const name = node.alias ?? node.short ?? node.name;
  return name.length > 44 ? `${name.slice(0, 20)}…${name.slice(-22)}` : name;
}

/** Tells apart a topic, an operator and a store of the same name. */
export function kindOf(node: Node) {
  if (node.kind === "topic" && node.internal) return "repartition topic";
  return node.kind === "operator" ? (node.operator ?? node.kind) : node.kind;
}

const ruler = document.createElement("canvas").getContext("2d")!;

function size(node: Node) {
  function widthOf(font: string, text: string) {
    ruler.font = `${font} ${getComputedStyle(document.body).fontFamily}`;
    return ruler.measureText(text).width;
  }
  const least = 14 + widthOf("11.5px", "watermark 2000-00-00");
  return { width: Math.max(least, 28 + widthOf("600 12.5px", label(node))), height: nodeHeight };
}

interface Point {
  x: number;
  y: number;
}

export interface Placed extends Point {
  node: Node;
  /** The nodes that are folded into it. */
  parts: Node[];
  width: number;
  /** The other sub-topologies that write and read a topic. */
  writers: number[];
  readers: number[];
}

export interface Layout {
  /** Missing for the picture of the global tables, and of SQL sinks of other topics. */
  sub?: number;
  width: number;
  height: number;
  nodes: Placed[];
  edges: { path: string; store: boolean }[];
}

let last: { id: string; layouts: Layout[] } | undefined;

/** The nodes in `kept` are not folded. */
export function layOut(topology: Topology, kept: Node[]): Layout[] {
  const folded = fold(topology, new Set(kept.map(({ id }) => id)));
  const id = [topology.id, ...[...folded.hosts.keys()].map(({ id }) => id)].join(" ");
  if (last?.id === id) return last.layouts;
  const byID = new Map(topology.nodes.map((node) => [node.id, node]));
  const subs = [...new Set(folded.edges.map(({ sub }) => sub))].sort((a, b) => a! - b!); // sort puts undefined last
  last = { id, layouts: upstreamFirst(subs.map((sub) => layOutSub(sub, folded, byID))) };
  return last.layouts;
}

function upstreamFirst(layouts: Layout[]) {
  const left = new Map(layouts.map((layout) => [layout.sub, layout]));
  function take(sub?: number): Layout[] {
    const layout = left.get(sub);
    left.delete(sub);
    return layout ? [...layout.nodes.flatMap((node) => node.writers).flatMap(take), layout] : [];
  }
  return layouts.flatMap(({ sub }) => take(sub));
}

function layOutSub(sub: number | undefined, { edges: all, hosts }: Folded, byID: Map<string, Node>): Layout {
  const edges = all.filter((edge) => edge.sub === sub);
  const g = new graphlib.Graph().setGraph({ nodesep: 10, ranksep: 26, edgesep: 10, marginx: 8, marginy: 14 });
  for (const edge of edges) {
    g.setNode(edge.from.id, size(edge.from)).setNode(edge.to.id, size(edge.to));
    g.setEdge(edge.from.id, edge.to.id, { weight: edge.store ? 1 : 3 });
  }
  dagre(g);

  const others = (end: "from" | "to", id: string) => [
    ...new Set(all.filter((edge) => edge[end].id === id && edge.sub !== sub).flatMap((edge) => edge.sub ?? [])),
  ];
  const nodes = g.nodes().map((id) => {
    const { x, y, width } = g.node(id);
    const parts = [...hosts].filter(([part, host]) => host.id === id && part.sub === sub).map(([part]) => part);
    return { node: byID.get(id)!, parts, x, y, width, writers: others("to", id), readers: others("from", id) };
  });
  return {
    sub,
    width: g.graph().width,
    height: g.graph().height,
    nodes: nodes.sort((a, b) => a.y - b.y || a.x - b.x), // the order of the Tab key
    edges: edges.map((edge) => ({
      path: curve(g.node(edge.from.id), g.node(edge.to.id), g.edge(edge.from.id, edge.to.id).points),
      store: edge.store,
    })),
  };
}

/** Leads an edge straight through the rows of nodes, and sideways only between them. So it crosses no node. */
function curve(from: Point, to: Point, points: Point[]) {
  const down = Math.sign(to.y - from.y);
  const half = (down * nodeHeight) / 2;
  const rows = points.slice(0, -1).filter((_, i) => i > 0 && i % 2 === 0); // dagre's other points lie between rows
  // Each end leans to the other, so that the arrows of a node do not coincide.
  const lean = (at: Point, other: Point) => ({ x: at.x + Math.max(-36, Math.min(36, (other.x - at.x) / 3)), y: at.y });
  const [first, ...rest] = [lean(from, rows[0] ?? to), ...rows, lean(to, rows.at(-1) ?? from)];
  let path = `M${first.x} ${first.y + half}`;
  let before = first;
  for (const { x, y } of rest) {
    const [start, end] = [before.y + half, y - half - 6 * down]; // the arrowhead needs a straight piece
    path += `V${start}C${before.x} ${end - 5 * down} ${x} ${start + 5 * down} ${x} ${end}V${y - half}`;
    before = { x, y };
  }
  return path;
}
