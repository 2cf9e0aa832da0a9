import type { Node } from "../api";
import type { Size } from "./geometry";
import { groupTitle, kindOf, labelLines } from "./label";

export const lineHeight = 14;

const ruler = document.createElement("canvas").getContext("2d")!;

function textWidth(font: string, text: string) {
  ruler.font = `${font} ${getComputedStyle(document.body).fontFamily}`;
  return ruler.measureText(text).width;
}

const nameWidth = (text: string) => textWidth("600 12.5px", text);
const captionWidth = (text: string) => textWidth("11.5px", text);

/** Has room for the widest numbers, so that they never change the layout. */
export function nodeSize(node: Node): Size {
  const isTopic = node.kind === "topic";
  const names = labelLines(node);
  const captions = [`${kindOf(node)} · 00.0K/s`, ...(isTopic ? [] : ["watermark 2000-00-00"])];
  const hasRoundEnds = isTopic || node.kind === "store";
  return {
    width: Math.max(...names.map(nameWidth), ...captions.map(captionWidth)) + (hasRoundEnds ? 28 : 14),
    height: lineHeight * (names.length + captions.length) + 10,
  };
}

export const titleSize = (sub: number): Size => ({ width: 4 + nameWidth(groupTitle(sub)), height: 44 });
