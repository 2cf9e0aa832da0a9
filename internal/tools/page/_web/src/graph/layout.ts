// The graph flows from the inputs at the top to the outputs at the bottom. It is laid out on two levels: first each
// sub-topology alone (inside.ts), and then these groups as large boxes, with the topics, global tables and SQL sinks
// between them. Dagre's own compound graphs stretch the groups and put them side by side, which is much wider.
import { graphlib } from "@dagrejs/dagre";
import type { Node, Topology } from "../api";
import { sum } from "../format";
import { arrange, backEdges, type Arrangement, type Link, type Order } from "./arrange";
import { curve } from "./curve";
import { fold, groupOf, type Edge, type Folded } from "./fold";
import { movedLane, movedRect, type Lane, type Point, type Rect, type Size } from "./geometry";
import { layOutInside, type Inside } from "./inside";
import { nodeSize } from "./size";

export interface Placed extends Rect {
  node: Node;
  /** The nodes that are folded into it. */
  parts: Node[];
}

export interface Group extends Rect {
  sub: number;
  title: Rect;
}

/** One connected part of a topology. Most topologies have only one. Groups and nodes are in reading order. */
export interface Layout extends Size {
  left: number;
  top: number;
  groups: Group[];
  nodes: Placed[];
  edges: (Edge & { path: string })[];
}

let last: { id: string; layouts: Layout[] } | undefined;

/** The nodes in `kept` are not folded. The last result is reused, since the view renders at every poll. */
export function layOut(topology: Topology, kept: Node[]): Layout[] {
  const folded = fold(topology, new Set(kept.map(({ id }) => id)));
  const id = [topology.id, topology.nodes.length, ...[...folded.hosts.keys()].map(({ id }) => id)].join(" ");
  if (last?.id !== id) {
    const drawn = topology.nodes.filter((node) => !folded.hosts.has(node));
    last = { id, layouts: connectedParts(drawn, folded.edges).map((nodes) => layOutPart(nodes, folded)) };
  }
  return last.layouts;
}

const groupID = (sub: number) => `group:${sub}`;

/** The box that stands for a node on the outer level: its group, or the node itself. */
function outerID(node: Node) {
  const sub = groupOf(node);
  return sub === undefined ? node.id : groupID(sub);
}

/** The largest part comes first. */
function connectedParts(nodes: Node[], edges: Edge[]): Node[][] {
  const graph = new graphlib.Graph();
  for (const node of nodes) graph.setNode(outerID(node));
  for (const { from, to } of edges) graph.setEdge(outerID(from), outerID(to));
  const parts = graphlib.alg.components(graph).map((ids) => nodes.filter((node) => ids.includes(outerID(node))));
  return parts.sort((a, b) => b.length - a.length);
}

const spacing = { nodesep: 20, ranksep: 38, edgesep: 16 };
const margin = 17;

/** Both levels of one connected part. */
interface Levels {
  outer: Arrangement;
  links: Map<Edge, Link>;
  blocks: Map<string, Block>;
}

function layOutPart(nodes: Node[], folded: Folded): Layout {
  const edges = folded.edges.filter(({ from }) => nodes.includes(from));
  const levels = levelsOf(nodes, edges);
  const partsOf = (node: Node) => [...folded.hosts].filter(([, host]) => host === node).map(([part]) => part);
  const placed = nodes.map((node) => ({ ...rectOf(node, levels), node, parts: partsOf(node) }));
  const groups = [...levels.blocks.values()].map((block) => frameOf(block, levels));
  // Dagre's own width leaves out the edges that pass the outermost boxes.
  const sides = [
    ...[...placed, ...groups].flatMap(({ x, width }) => [x - width / 2, x + width / 2]),
    ...[...levels.links.values()].flatMap(levels.outer.lanes).map(({ x }) => x),
  ];
  const left = Math.min(...sides) - margin;
  return {
    left,
    top: -margin,
    width: Math.max(...sides) + margin - left,
    height: levels.outer.height + 2 * margin,
    groups: groups.sort(readingOrder),
    nodes: placed.sort(readingOrder),
    edges: edges.map((edge) => ({
      ...edge,
      path: curve(rectOf(edge.from, levels), rectOf(edge.to, levels), lanesOf(edge, levels)),
    })),
  };
}

const readingOrder = (a: Rect, b: Rect) => a.y - b.y || a.x - b.x;

function levelsOf(nodes: Node[], edges: Edge[]): Levels {
  const links = outerLinks(edges);
  const subs = [...new Set(nodes.flatMap((node) => groupOf(node) ?? []))];
  const blocks = subs.map((sub) => blockOf(sub, nodes, edges, links));
  const boxes = new Map(nodes.filter((node) => groupOf(node) === undefined).map((node) => [node.id, nodeSize(node)]));
  for (const { id, size } of blocks) boxes.set(id, size);
  const outer = arrange(
    boxes,
    [...links.values()],
    spacing,
    blocks.flatMap(({ order }) => order),
  );
  return { outer, links, blocks: new Map(blocks.map((block) => [block.id, block])) };
}

/** Where the top left corner of a group lies in the picture. */
function cornerOf({ id, centre }: Block, { outer }: Levels): Point {
  const { x, y, height } = outer.rect(id);
  return { x: x - centre, y: y - height / 2 };
}

function frameOf(block: Block, levels: Levels): Group {
  const { width, height, title } = block.inside;
  const corner = cornerOf(block, levels);
  return {
    ...movedRect({ x: width / 2, y: height / 2, width, height }, corner),
    sub: block.sub,
    title: movedRect(title, corner),
  };
}

function rectOf(node: Node, levels: Levels): Rect {
  const block = levels.blocks.get(outerID(node));
  return block ? movedRect(block.inside.rects.get(node)!, cornerOf(block, levels)) : levels.outer.rect(node.id);
}

/** The whole course of an edge, from top to bottom. */
function lanesOf(edge: Edge, levels: Levels): Lane[] {
  const { outer, links, blocks } = levels;
  function lanesIn(id: string) {
    const block = blocks.get(id);
    return block
      ? block.inside.lanes.get(edge)!.map((lane) => movedLane(lane, cornerOf(block, levels)))
      : [outer.axis(id)];
  }
  const link = links.get(edge);
  if (!link) return lanesIn(outerID(edge.from));
  // The edge stays straight in the whole row of its group, since the row may have taller groups.
  const [above, below] = [lanesIn(link.upper), lanesIn(link.lower)];
  above.at(-1)!.bottom = outer.axis(link.upper).bottom;
  below[0]!.top = outer.axis(link.lower).top;
  return [...above, ...outer.lanes(link), ...below];
}

/** Has the edges that are not within one group. */
function outerLinks(edges: Edge[]): Map<Edge, Link> {
  const origin = ({ from }: Edge) => outerID(from);
  const target = ({ to }: Edge) => outerID(to);
  const crossing = edges.filter((edge) => origin(edge) !== target(edge));
  const upward = backEdges(crossing, origin, target);
  return new Map(
    crossing.map((edge) => {
      const [upper, lower] = upward.has(edge) ? [target(edge), origin(edge)] : [origin(edge), target(edge)];
      return [edge, { upper, lower, weight: 1 }];
    }),
  );
}

/** A group as a box of the outer level. */
interface Block {
  id: string;
  sub: number;
  inside: Inside;
  /** The box is centred on the edges that cross the frame, so that a chain of groups is straight. */
  centre: number;
  size: Size;
  /** Its neighbours should have the order in which their edges cross the frame. */
  order: Order[];
}

function blockOf(sub: number, nodes: Node[], edges: Edge[], links: Map<Edge, Link>): Block {
  const id = groupID(sub);
  const inner = edges.filter((edge) => outerID(edge.from) === id && !links.has(edge));
  const top = edges.filter((edge) => links.get(edge)?.lower === id);
  const bottom = edges.filter((edge) => links.get(edge)?.upper === id);
  const inside = layOutInside(
    sub,
    nodes.filter((node) => groupOf(node) === sub),
    { inner, top, bottom },
  );

  const entries = top.map((edge) => ({ neighbour: links.get(edge)!.upper, x: inside.lanes.get(edge)![0]!.x }));
  const exits = bottom.map((edge) => ({ neighbour: links.get(edge)!.lower, x: inside.lanes.get(edge)!.at(-1)!.x }));
  const ports = [...entries, ...exits];
  const centre = ports.length > 0 ? sum(ports, ({ x }) => x) / ports.length : inside.width / 2;
  const size = { width: 2 * Math.max(centre, inside.width - centre), height: inside.height };
  return { id, sub, inside, centre, size, order: [...leftToRight(entries), ...leftToRight(exits)] };
}

function leftToRight(ports: { neighbour: string; x: number }[]) {
  const ids = [...new Set(ports.sort((a, b) => a.x - b.x).map(({ neighbour }) => neighbour))];
  return ids.slice(1).map((right, i) => ({ left: ids[i]!, right }));
}
