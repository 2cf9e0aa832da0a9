const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const rough = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/** Stands for a value that is not known, which is not the same as zero. */
export const unknown = "–";

const known = (format: (n: number) => string) => (n?: number | null) => (n == null ? unknown : format(n));

export const count = known(whole.format);
export const compact = known(rough.format);
export const percent = known((share) => `${Math.floor(share * 100 + 1e-9)}%`);
export const rate = known((n) => `${n > 0 && n < 0.1 ? "<0.1" : compact(Math.round(n * 10) / 10)}/s`);
export const entryCount = (n: number | null | undefined) => (n === 1 ? "1 entry" : `${compact(n)} entries`);
export const plural = (n: number, noun: string) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;

/** A value that is not known may still have a lower bound. */
export const atLeast = (n: number | null, isUnknown?: boolean, format = count) =>
  !isUnknown ? format(n) : n ? `≥ ${format(n)}` : unknown;

function scaled(n: number, units: [size: number, name: string][]) {
  const [size, name] = units.findLast(([size]) => Math.abs(n) >= size) ?? units[0]!;
  return `${Number((n / size).toFixed(Math.abs(n) < 100 * size ? 1 : 0))} ${name}`;
}

export const bytes = known((n) =>
  scaled(
    n,
    ["B", "KiB", "MiB", "GiB", "TiB"].map((name, i) => [1024 ** i, name]),
  ),
);

export const duration = known((seconds) =>
  seconds === 0
    ? "0 s"
    : scaled(seconds, [
        [0.001, "ms"],
        [1, "s"],
        [60, "min"],
        [3600, "h"],
        [86_400, "d"],
        [31_557_600, "y"],
      ]),
);

/** The distances between the ticks of an axis that a format does not round, as it would 0.25 to 0.3. */
export function axisSteps(format: (n: number) => string) {
  const all = Array.from({ length: 24 }, (_, i) => [1, 2, 5].map((digit) => Number(`${digit}e${i - 4}`))).flat();
  return all.filter((step) => new Set([0, 1, 2, 3, 4].map((i) => format(i * step))).size === 5);
}

/** The time of day in the browser's zone. */
export const clock = (time: number | string) => new Date(time).toLocaleTimeString("en-GB");

/** An event time of the JSON, which is in UTC, to the second. */
export const eventTime = (time: string) => `${time.slice(0, 19).replace("T", " ")}Z`;

/** Spells out characters that are invisible, or that reorder the text around them. */
export const visible = (text: string) =>
  text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (c) =>
    c
      .split("")
      .map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`)
      .join(""),
  );

/** A message on one line. The errors of databases have line breaks and tabs. */
export const prose = (text: string) => visible(text.replace(/[\r\n\t]+/g, " "));

export const sum = <T>(items: T[], value: (item: T) => number | null | undefined) =>
  items.reduce((total, item) => total + (value(item) ?? 0), 0);

/** Sorts task 0_2 before 0_10. */
export const natural = new Intl.Collator("en", { numeric: true }).compare;

export const byReason = (counts: Record<string, number>) =>
  Object.entries(counts)
    .filter(([, n]) => n > 0)
    .map(([reason, n]) => `${reason}: ${count(n)}`)
    .sort()
    .join(", ");
