import type { Lane, Rect } from "./geometry";

/** The straight piece that an arrowhead needs. */
const arrowLength = 6;

/**
 * Returns the SVG path of an edge. Its lanes go from top to bottom, and the outer two are the axes of the boxes. The
 * path goes sideways only between lanes, and so between rows: it crosses no box.
 */
export function curve(from: Rect, to: Rect, lanes: Lane[]) {
  const isUpward = to.y < from.y;
  const down = isUpward ? -1 : 1;
  const pieces = isUpward
    ? lanes.toReversed().map(({ x, top, bottom }) => ({ x, enter: bottom, leave: top }))
    : lanes.map(({ x, top, bottom }) => ({ x, enter: top, leave: bottom }));
  const between = pieces.slice(1, -1);
  const aside = isUpward && between.length === 0 ? 12 : 0; // two neighbours may have an edge in each direction
  const first = { ...pieces[0]!, x: port(from, between[0] ?? to) + aside };
  const last = {
    ...pieces.at(-1)!,
    x: port(to, between.at(-1) ?? from) + aside,
    leave: to.y - (down * to.height) / 2,
  };

  let path = `M${first.x} ${from.y + (down * from.height) / 2}V${first.leave}`;
  let before = first;
  for (const next of [...between, last]) {
    const end = next.enter - down * arrowLength;
    const middle = (before.leave + end) / 2;
    path += `C${before.x} ${middle} ${next.x} ${middle} ${next.x} ${end}V${next.leave}`;
    before = next;
  }
  return path;
}

/** The end of an edge leans towards its next lane, so that the arrows of a box do not coincide. */
function port(box: Rect, towards: { x: number }) {
  const reach = box.width / 2 - 28;
  const lean = Math.max(-reach, Math.min(reach, (towards.x - box.x) / 2));
  return box.x + lean;
}
