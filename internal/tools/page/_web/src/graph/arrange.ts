// Dagre places boxes in rows, and keeps a lane free in each row that an edge passes.
import { graphlib, layout as dagre } from "@dagrejs/dagre";
import type { Lane, Point, Rect, Size } from "./geometry";

/** An edge as dagre gets it: always downwards. A higher weight keeps it shorter. */
export interface Link {
  upper: string;
  lower: string;
  weight: number;
}

export interface Arrangement {
  height: number;
  rect(id: string): Rect;
  /** The line through the middle of a box, as high as the box's row. */
  axis(id: string): Lane;
  /** From top to bottom. */
  lanes(link: Link): Lane[];
}

/** A wish for the order of two boxes, in case they share a row. */
export interface Order {
  left: string;
  right: string;
}

/** The distances between boxes, rows and lanes. */
type Spacing = Record<"nodesep" | "ranksep" | "edgesep", number>;

export function arrange(boxes: Map<string, Size>, links: Link[], spacing: Spacing, order: Order[] = []): Arrangement {
  const graph = new graphlib.Graph({ multigraph: true }).setGraph({ ...spacing });
  const names = new Map(links.map((link, i) => [link, String(i)]));
  for (const [id, { width, height }] of boxes) graph.setNode(id, { width, height });
  for (const link of links) graph.setEdge(link.upper, link.lower, { weight: link.weight }, names.get(link));
  // Dagre loses the boxes whose constraints contradict each other.
  const contradictions = backEdges(
    order,
    ({ left }) => left,
    ({ right }) => right,
  );
  dagre(graph, { constraints: order.filter((wish) => !contradictions.has(wish)) });

  function rect(id: string): Rect {
    const { x, y, width, height } = graph.node(id);
    return { x, y, width, height };
  }
  const rowHeights = new Map<number, number>(); // by the y of the row's centre
  for (const { y, height } of [...boxes.keys()].map(rect)) rowHeights.set(y, Math.max(height, rowHeights.get(y) ?? 0));
  function laneAt({ x, y }: Point): Lane {
    const half = rowHeights.get(y)! / 2;
    return { x, top: y - half, bottom: y + half };
  }
  function lanes(link: Link) {
    // The first and the last point are on the boxes. The others lie in rows, or between them.
    const points: Point[] = graph.edge(link.upper, link.lower, names.get(link)).points.slice(1, -1);
    return points.filter(({ y }) => rowHeights.has(y)).map(laneAt);
  }
  return { height: graph.graph().height, rect, axis: (id) => laneAt(rect(id)), lanes };
}

/** Follows the edges from the inputs, and returns those that close a cycle. */
export function backEdges<E, V>(edges: E[], from: (edge: E) => V, to: (edge: E) => V): Set<E> {
  const found = new Set<E>();
  const [visited, path] = [new Set<V>(), new Set<V>()];
  function visit(vertex: V) {
    if (visited.has(vertex)) return;
    visited.add(vertex);
    path.add(vertex);
    for (const edge of edges.filter((each) => from(each) === vertex)) {
      if (path.has(to(edge))) found.add(edge);
      else visit(to(edge));
    }
    path.delete(vertex);
  }
  const targets = new Set(edges.map(to));
  const origins = edges.map(from);
  origins.filter((vertex) => !targets.has(vertex)).forEach(visit);
  origins.forEach(visit); // a cycle may have no input
  return found;
}
