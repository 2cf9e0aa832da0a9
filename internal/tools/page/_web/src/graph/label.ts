import type { Node } from "../api";

/** Shortens long names, which often differ at their ends. */
export function label(node: Node) {
  const name = node.alias ?? node.short ?? node.name;
  return name.length > 44 ? `${name.slice(0, 20)}…${name.slice(-22)}` : name;
}

/** Tells apart a topic, an operator and a store of the same name. */
export function kindOf(node: Node) {
  if (node.sorts) return "sorting topic";
  if (node.kind === "topic" && node.internal) return "repartition topic";
  return node.kind === "operator" ? (node.operator ?? node.kind) : node.kind;
}

export const groupTitle = (sub: number) => `Sub-topology ${sub}`;

/** The label for a box. A long one breaks in two, after the separator that is nearest to its middle. */
export function labelLines(node: Node) {
  const text = label(node);
  const offCentre = (at: number) => Math.abs(at - text.length / 2);
  const breaks = [...text.matchAll(/[-_.…](?=.)/g)].map(({ index }) => index + 1);
  const [at] = breaks.sort((a, b) => offCentre(a) - offCentre(b));
  return text.length > 24 && at ? [text.slice(0, at), text.slice(at)] : [text];
}
