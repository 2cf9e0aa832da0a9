// Reads the graph as a person does: from where its boxes and lines are on the screen.
import assert from "node:assert/strict";
import type { Page } from "playwright-core";

export interface Box {
  /** The id of a node, or the title of a group. */
  name: string;
  left: number;
  right: number;
  top: number;
  bottom: number;
}

interface Point {
  x: number;
  y: number;
}

export interface Drawing {
  nodes: Box[];
  groups: Box[];
  edges: { from: Box; to: Box }[];
}

const contains = (box: Box, { x, y }: Point, margin: number) =>
  box.left - margin < x && x < box.right + margin && box.top - margin < y && y < box.bottom + margin;

const overlap = (a: Box, b: Box) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;

function measure() {
  const all = (selector: string) => [...document.querySelectorAll<SVGGeometryElement>(selector)];
  const box = (element: Element, name: string): Box => ({ ...element.getBoundingClientRect().toJSON(), name });
  const idOf = (shape: Element) =>
    new URLSearchParams(shape.closest("a")!.getAttribute("href")!.split("?")[1]).get("node")!;
  function points(path: SVGGeometryElement): Point[] {
    const [length, toScreen] = [path.getTotalLength(), path.getScreenCTM()!];
    return Array.from({ length: 41 }, (_, i) => {
      const { x, y } = path.getPointAtLength((length * i) / 40).matrixTransform(toScreen);
      return { x, y };
    });
  }
  return {
    nodes: all(".node .shape").map((shape) => box(shape, idOf(shape))),
    groups: all(".group").map((group) => box(group, group.querySelector(".title")!.textContent!)),
    titles: all(".group text").map((text) => box(text, text.textContent!)),
    lines: all(".edge").map(points),
  };
}

/** Fails if boxes overlap, or if an edge ends nowhere, or runs through a box or a title. */
export async function readDrawing(page: Page): Promise<Drawing> {
  const { nodes, groups, titles, lines } = await page.evaluate(measure);
  const obstacles = [...nodes, ...titles];
  for (const boxes of [nodes, groups])
    for (const a of boxes) assert.equal(boxes.find((b) => a !== b && overlap(a, b))?.name, undefined, a.name);
  const edges = lines.map((line) => {
    const [from, to] = [line[0]!, line.at(-1)!].map((end) => nodes.find((node) => contains(node, end, 2)));
    assert.ok(from && to, `an edge from ${from?.name} to ${to?.name}`);
    const crossed = obstacles.find((box) => line.some((point) => contains(box, point, -2)));
    assert.equal(crossed?.name, undefined, `the edge from ${from.name} to ${to.name} crosses it`);
    return { from, to };
  });
  return { nodes, groups, edges };
}

/** The number of parts that no edge connects. */
export function countParts({ nodes, edges }: Drawing) {
  const leaders = new Map<Box, Box>();
  const leader = (box: Box): Box => (leaders.has(box) ? leader(leaders.get(box)!) : box);
  for (const { from, to } of edges) if (leader(from) !== leader(to)) leaders.set(leader(from), leader(to));
  return new Set(nodes.map(leader)).size;
}

export const upwardEdges = ({ edges }: Drawing) =>
  edges.filter(({ from, to }) => to.top < from.bottom).map(({ from, to }) => `${from.name} ${to.name}`);

/** The title of the group around a node. */
export function groupAround({ nodes, groups }: Drawing, id: string) {
  const node = nodes.find(({ name }) => name === id)!;
  return groups.find((group) => overlap(group, node))?.name;
}
