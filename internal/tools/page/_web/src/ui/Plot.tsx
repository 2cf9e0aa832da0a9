import { useContext, useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { axisSteps, clock } from "../format";
import { Card, Empty } from "./parts";
import { Theme } from "./theme";

export interface Line {
  name: string;
  /** One for each time. Null is a gap. */
  values: (number | null)[];
  /** For events that are rarer than samples: the line spans the gaps. */
  sparse?: boolean;
}

interface Props {
  /** In seconds since 1970. */
  times: number[];
  lines: Line[];
  format: (value?: number | null) => string;
}

// Lines differ in their dashes as well as their colours.
const dashes = [[], [7, 4], [2, 3], [10, 3, 2, 3], [4, 7]];
const height = 170;
const peak = (line: Line) => Math.max(...line.values.map((value) => value ?? -Infinity));

export function Plot({ title, note, ...props }: Props & { title: string; note: string }) {
  const known = props.lines.filter((line) => peak(line) > -Infinity);
  const highest = known.toSorted((a, b) => peak(b) - peak(a)).slice(0, dashes.length);
  const lines = known.filter((line) => highest.includes(line));
  return (
    <Card
      title={title}
      note={known.length > lines.length ? `${note}; the ${lines.length} highest of ${known.length}` : note}
    >
      <div class="plot">
        {lines.length ? (
          <Chart {...props} lines={lines} />
        ) : (
          <Empty>No values yet. The plot covers the last ten minutes.</Empty>
        )}
      </div>
    </Card>
  );
}

function Chart({ times, lines, format }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const [cursor, setCursor] = useState<number | null>();
  const theme = useContext(Theme);
  const data: uPlot.AlignedData = [times, ...lines.map((line) => line.values)];

  useLayoutEffect(() => {
    const element = box.current!;
    const hooks = { setCursor: [(u: uPlot) => setCursor(u.cursor.idx)] };
    const u = (plot.current = new uPlot({ ...options(element, lines, format), hooks }, data, element));
    const observer = new ResizeObserver(() => u.setSize({ width: element.clientWidth, height }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      u.destroy();
    };
  }, [theme, lines.length]);
  useLayoutEffect(() => plot.current?.setData(data), [times, lines]);

  const at = Math.min(cursor ?? Infinity, times.length - 1);
  const summary = lines.map((line) => `${line.name}: at most ${format(peak(line))}`).join(", ");
  return (
    <>
      <div ref={box} role="img" aria-label={summary} style={{ height: `${height}px` }} />
      <ul class="legend">
        <li class="muted">{clock(times[at]! * 1000)}</li>
        {lines.map((line, i) => (
          <li>
            <svg width="20" height="2" aria-hidden="true">
              <path d="M0 1h20" stroke={`var(--line-${i})`} stroke-width="2" stroke-dasharray={dashes[i]!.join(" ")} />
            </svg>
            {line.name}{" "}
            <b>{format(line.sparse ? line.values.findLast((v, j) => j <= at && v !== null) : line.values[at])}</b>
          </li>
        ))}
      </ul>
    </>
  );
}

function options(element: HTMLElement, lines: Line[], format: Props["format"]): uPlot.Options {
  const style = getComputedStyle(element);
  // A canvas needs the resolved colour, which a custom property does not give.
  const colour = (name: string) => {
    element.style.color = `var(--${name})`;
    return style.color;
  };
  const incrs = axisSteps(format);
  const axis = { stroke: colour("muted"), font: `11px ${style.fontFamily}`, ticks: { show: false } };
  return {
    width: element.clientWidth,
    height,
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    scales: {
      x: { range: timeRange },
      y: { range: (_, low, high) => [Math.min(0, low), high > 0 ? Math.max(high * 1.1, incrs[0]!) : 4] },
    },
    axes: [
      { ...axis, size: 26, space: 90, grid: { show: false }, values: (_, all) => all.map((t) => clock(t * 1000)) },
      {
        ...axis,
        size: 60,
        incrs,
        grid: { stroke: colour("rule"), width: 1 },
        values: (_, all) => all.map((v) => format(v)),
      },
    ],
    series: [
      {},
      ...lines.map((line, i) => ({
        spanGaps: line.sparse,
        stroke: colour(`line-${i}`),
        width: 1.75,
        dash: dashes[i]!.map((length) => length * devicePixelRatio),
        points: { show: false, size: 5, fill: colour(`line-${i}`), filter: lonePoints },
      })),
    ],
  };
}

/** At least a minute. By itself, uPlot spreads a single sample over years. */
function timeRange({ data: [times] }: uPlot): [number, number] {
  const last = times.at(-1) ?? 0;
  return [Math.min(times[0] ?? 0, last - 60), last];
}

/** A value between two gaps has no line, so it gets a dot. */
function lonePoints(u: uPlot, series: number) {
  const values = u.data[series]!;
  return [...values.keys()].filter((i) => values[i] != null && values[i - 1] == null && values[i + 1] == null);
}
