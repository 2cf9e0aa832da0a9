// The layout of one sub-topology. Its coordinates start at the top left corner of its frame.
import type { Node } from "../api";
import { arrange, backEdges, type Link } from "./arrange";
import type { Edge } from "./fold";
import { movedLane, movedRect, type Lane, type Rect, type Size } from "./geometry";
import { nodeSize, titleSize } from "./size";

export interface Inside extends Size {
  title: Rect;
  rects: Map<Node, Rect>;
  /** The part of each edge that is in the frame, from top to bottom, with the axes of the boxes at its ends. */
  lanes: Map<Edge, Lane[]>;
}

/** The edges of a sub-topology: between its nodes, and through the top and the bottom of its frame. */
export type Edges = Record<"inner" | "top" | "bottom", Edge[]>;

const padding = 12;
const spacing = { nodesep: 12, ranksep: 26, edgesep: 12 };

/** Two invisible boxes, above and below all nodes. The edges that cross the frame end there. */
const [ceiling, floor] = ["ceiling", "floor"];

export function layOutInside(sub: number, nodes: Node[], edges: Edges): Inside {
  const links = linksOf(nodes, edges);
  const boxes = new Map(nodes.map((node) => [node.id, nodeSize(node)]));
  for (const id of [ceiling, floor]) boxes.set(id, { width: 1, height: 1 });
  const { rect, axis, lanes } = arrange(boxes, [...links.values(), ...anchors(nodes, [...links.values()])], spacing);

  const axisOf = (id: string) => (id === ceiling || id === floor ? [] : [axis(id)]);
  const course = (link: Link) => [...axisOf(link.upper), ...lanes(link), ...axisOf(link.lower)];
  const courses = [...links].map(([edge, link]) => [edge, course(link)] as const);
  const taken = [
    ...nodes.map(({ id }) => ({ ...axis(id), width: rect(id).width })),
    ...courses.flatMap(([, all]) => all.map((lane) => ({ ...lane, width: 0 }))),
  ];
  const size = titleSize(sub);
  const { left, top, width, height } = frameAround(taken, size);
  const toFrame = { x: -left, y: -top };
  return {
    width,
    height,
    title: { ...size, x: padding + size.width / 2, y: padding + size.height / 2 },
    rects: new Map(nodes.map((node) => [node, movedRect(rect(node.id), toFrame)])),
    lanes: new Map(courses.map(([edge, all]) => [edge, all.map((lane) => movedLane(lane, toFrame))])),
  };
}

/** An edge that closes a cycle gets a link in the opposite direction. */
function linksOf(nodes: Node[], { inner, top, bottom }: Edges) {
  const upward = backEdges(
    inner,
    ({ from }) => from,
    ({ to }) => to,
  );
  const innerEnd = ({ from, to }: Edge) => (nodes.includes(from) ? from : to).id;
  const links = new Map<Edge, Link>();
  for (const edge of top) links.set(edge, { upper: ceiling, lower: innerEnd(edge), weight: 2 });
  for (const edge of inner) {
    const [upper, lower] = upward.has(edge) ? [edge.to, edge.from] : [edge.from, edge.to];
    links.set(edge, { upper: upper.id, lower: lower.id, weight: edge.store ? 3 : 5 });
  }
  for (const edge of bottom) links.set(edge, { upper: innerEnd(edge), lower: floor, weight: 2 });
  return links;
}

/** Invisible links that keep all nodes between the ceiling and the floor. */
function anchors(nodes: Node[], links: Link[]): Link[] {
  const without = (end: "upper" | "lower") => nodes.filter(({ id }) => !links.some((link) => link[end] === id));
  return [
    ...without("lower").map(({ id }) => ({ upper: ceiling, lower: id, weight: 1 })),
    ...without("upper").map(({ id }) => ({ upper: id, lower: floor, weight: 1 })),
  ];
}

/** The frame grows to the left if the first row leaves no room there for the title. */
function frameAround(taken: (Lane & { width: number })[], title: Size) {
  const leftOf = (all: typeof taken) => Math.min(...all.map(({ x, width }) => x - width / 2));
  const firstRow = Math.min(...taken.map(({ top }) => top));
  const titleLeft = leftOf(taken.filter(({ top }) => top === firstRow)) - padding - title.width;
  const left = Math.min(leftOf(taken), titleLeft) - padding;
  const top = firstRow - padding;
  const right = Math.max(...taken.map(({ x, width }) => x + width / 2)) + padding;
  const bottom = Math.max(...taken.map(({ bottom }) => bottom)) + padding;
  return { left, top, width: right - left, height: bottom - top };
}
