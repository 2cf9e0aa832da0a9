import type { Node, Topology } from "../api";

export interface Edge {
  from: Node;
  to: Node;
  /** The picture that has the edge. */
  sub?: number;
  /** It leads to or from a store, also if that is folded. */
  store: boolean;
}

export interface Folded {
  edges: Edge[];
  /** The nodes that are not drawn, each with the node that stands for it. */
  hosts: Map<Node, Node>;
}

/**
 * Folds sources and sinks into their topics, a store into its only writer, and plumbing into its parent. The nodes
 * whose ids are in `kept` stay.
 */
export function fold(topology: Topology, kept: Set<string>): Folded {
  const byID = new Map(topology.nodes.map((node) => [node.id, node]));
  const all = topology.edges.map((edge): Edge => {
    const [from, to] = [byID.get(edge.from)!, byID.get(edge.to)!];
    return { from, to, sub: from.sub ?? to.sub, store: from.kind === "store" || to.kind === "store" };
  });
  const only = (nodes: Node[]) => (nodes.length === 1 ? nodes[0] : undefined);
  function neighbour(node: Node) {
    const before = only(all.filter(({ to }) => to === node).map(({ from }) => from));
    const after = all.filter(({ from }) => from === node).map(({ to }) => to);
    // Such a topic would close a circle in its picture, and have two rates.
    const isRead = (topic: Node) => all.some(({ from, sub }) => from === topic && sub === node.sub);
    if (node.kind === "sink") return after.some(isRead) ? undefined : only(after);
    if (node.kind === "store") return before?.kind === "operator" ? before : undefined;
    return (node.kind === "source" || node.plumbing) && after.length > 0 ? before : undefined;
  }
  const next = new Map(topology.nodes.map((node) => [node, kept.has(node.id) ? undefined : neighbour(node)]));
  const host = (node: Node): Node => (next.get(node) ? host(next.get(node)!) : node);

  const edges = new Map<string, Edge>();
  for (const edge of all) {
    const [from, to] = [host(edge.from), host(edge.to)];
    const key = JSON.stringify([edge.sub, from.id, to.id]);
    if (from !== to) edges.set(key, { ...edge, from, to, store: edge.store && (edges.get(key)?.store ?? true) });
  }
  const folded = topology.nodes.filter((node) => next.get(node));
  return { edges: [...edges.values()], hosts: new Map(folded.map((node) => [node, host(node)])) };
}
