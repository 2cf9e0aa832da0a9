import type { Node, Topology } from "../api";

export interface Edge {
  from: Node;
  to: Node;
  /** It leads to or from a store, also if that is folded. */
  store: boolean;
}

export interface Folded {
  edges: Edge[];
  /** The nodes that are not drawn, each with the node that stands for it. */
  hosts: Map<Node, Node>;
}

/** The sub-topology in whose frame a node is drawn. A SQL sink has a `sub` too, but does not run in its tasks. */
export const groupOf = (node: Node) => (node.kind === "database" ? undefined : node.sub);

/**
 * Folds sources and sinks into their topics, a store into its only writer, and plumbing into its parent. The nodes
 * whose ids are in `kept` stay.
 */
export function fold(topology: Topology, kept: Set<string>): Folded {
  const byID = new Map(topology.nodes.map((node) => [node.id, node]));
  const all = topology.edges.map((edge): Edge => {
    const [from, to] = [byID.get(edge.from)!, byID.get(edge.to)!];
    return { from, to, store: from.kind === "store" || to.kind === "store" };
  });
  const only = (nodes: Node[]) => (nodes.length === 1 ? nodes[0] : undefined);
  function neighbour(node: Node) {
    const before = only(all.filter(({ to }) => to === node).map(({ from }) => from));
    const after = all.filter(({ from }) => from === node).map(({ to }) => to);
    // If the sub-topology reads its own output, the sink may be all that is left of the cycle.
    const isRead = (topic: Node) => all.some(({ from, to }) => from === topic && to.sub === node.sub);
    if (node.kind === "sink") return after.some(isRead) ? undefined : only(after);
    if (node.kind === "store") return before?.kind === "operator" ? before : undefined;
    return (node.kind === "source" || node.plumbing) && after.length > 0 ? before : undefined;
  }
  const next = new Map(topology.nodes.map((node) => [node, kept.has(node.id) ? undefined : neighbour(node)]));
  // A sub-topology that only copies a topic keeps its sources, or its group would be empty.
  const drawnSubs = new Set(topology.nodes.filter((node) => !next.get(node)).map(groupOf));
  for (const node of topology.nodes) if (node.kind === "source" && !drawnSubs.has(node.sub)) next.delete(node);
  const host = (node: Node): Node => (next.get(node) ? host(next.get(node)!) : node);

  const edges = new Map<string, Edge>();
  for (const edge of all) {
    const [from, to] = [host(edge.from), host(edge.to)];
    const key = JSON.stringify([from.id, to.id]);
    if (from !== to) edges.set(key, { ...edge, from, to, store: edge.store && (edges.get(key)?.store ?? true) });
  }
  const folded = topology.nodes.filter((node) => next.get(node));
  return { edges: [...edges.values()], hosts: new Map(folded.map((node) => [node, host(node)])) };
}
