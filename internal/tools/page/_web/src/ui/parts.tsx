import type { ComponentChildren } from "preact";
import { count, percent, visible } from "../format";
import { route, setParam } from "../route";

type Parent = { children?: ComponentChildren };

export type Tone = "good" | "busy" | "warning" | "bad" | "quiet";

const shapes: Record<Tone, string> = {
  good: "M2 6.5l3 3l5-7",
  busy: "M10.5 6A4.5 4.5 0 1 1 6 1.5V6z",
  warning: "M6 1.5l5 9H1z",
  bad: "M2.5 2.5l7 7m0-7l-7 7",
  quiet: "M2.5 6h7",
};

/** A state has a word and a shape, so that colour is never the only sign. */
export const Badge = ({ tone, children }: Parent & { tone: Tone }) => (
  <span class={`badge ${tone}`}>
    <svg viewBox="0 0 12 12" aria-hidden="true">
      <path d={shapes[tone]} />
    </svg>
    {children}
  </span>
);

export const Card = (props: Parent & { title: string; note?: ComponentChildren; tools?: ComponentChildren }) => (
  <section class="card">
    <header>
      <h2>{props.title}</h2>
      {props.note && <p class="muted">{props.note}</p>}
      {props.tools && <div class="tools">{props.tools}</div>}
    </header>
    {props.children}
  </section>
);

export const Empty = ({ children }: Parent) => <p class="empty">{children}</p>;

/** Text from records, which may be anything. */
export function Data({ text }: { text: string }) {
  if (!text) return <i class="muted">empty</i>;
  const code = (part: string) => <code class="data">{visible(part)}</code>;
  if (text.length <= 400) return code(text);
  return (
    <>
      {code(`${text.slice(0, 200)}…`)}
      <details>
        <summary>All {count(text.length)} characters</summary>
        {code(text)}
      </details>
    </>
  );
}

export const Meter = ({ share, tone = "busy", children }: Parent & { share: number; tone?: Tone }) => (
  <span class={`meter ${tone}`}>
    <span class="track">
      <span style={{ width: `${Math.min(1, share) * 100}%` }} />
    </span>
    {children ?? percent(share)}
  </span>
);

export const Facts = ({ facts }: { facts: Record<string, ComponentChildren> }) => (
  <dl class="facts">
    {Object.entries(facts)
      .filter(([, value]) => value)
      .map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
  </dl>
);

export const Search = ({ label }: { label: string }) => (
  <input
    type="search"
    aria-label={label}
    placeholder={label}
    value={route().params.find ?? ""}
    onInput={(e) => setParam("find", e.currentTarget.value)}
  />
);

/** Returns a test for whether texts have every word of the view's search. */
export function matcher() {
  const words = (route().params.find ?? "").toLowerCase().split(/\s+/);
  return (...texts: (string | undefined)[]) => words.every((word) => texts.join(" ").toLowerCase().includes(word));
}
