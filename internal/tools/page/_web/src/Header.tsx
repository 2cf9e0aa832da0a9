import { useContext, useEffect } from "preact/hooks";
import type { Status } from "./api";
import { clock, duration, plural } from "./format";
import { link } from "./route";
import { Frozen, signedIn, type Polled } from "./server";
import { Badge } from "./ui/parts";
import { Theme } from "./ui/theme";
import { views } from "./views";
import { answers, pageOf, toneOf } from "./views/common";

export type Actions = Record<"toggleTheme" | "toggleFrozen" | "signOut", () => void>;

interface Props {
  status: Status;
  polled: Polled<Status>;
}

export function Header({ status, polled, view, actions }: Props & { view: { title: string }; actions: Actions }) {
  const frozen = useContext(Frozen);
  const theme = useContext(Theme);
  const state = polled.failure ? "no contact" : status.state;
  const problems = status.attention.filter(({ severity }) => severity !== "info").length;
  const tone = polled.failure ? "bad" : problems ? toneOf(status.attention[0]!.severity) : undefined;
  const mark = problems ? `(${problems}) ` : "";
  const title = `${mark}${status.application}: ${frozen ? "frozen" : state} · ${view.title}`;
  useEffect(() => void (document.title = title), [title]);
  return (
    <header class={`top ${tone ?? ""}`}>
      <button class="skip" onClick={() => document.querySelector("main")?.focus()}>
        Skip to content
      </button>
      <div class="menu">
        <div class="bar">
          <img src="icon.svg" alt="kolk" width="24" height="24" />
          <h1>{status.application}</h1>
          <span role="status">
            <Badge tone={tone ?? toneOf(state)}>{state}</Badge>
          </span>
          {problems > 0 && <a href={link("")}>{plural(problems, "problem")}</a>}
          <div class="tools">
            <span class="muted">Updated {clock(polled.at!)}</span>
            <button onClick={actions.toggleFrozen}>{frozen ? "Unfreeze" : "Freeze"}</button>
            <button onClick={actions.toggleTheme} aria-label={theme === "dark" ? "Light theme" : "Dark theme"}>
              {theme === "dark" ? "Light" : "Dark"}
            </button>
            {signedIn() && <button onClick={actions.signOut}>Sign out</button>}
          </div>
        </div>
        <nav aria-label="Views">
          {views.map((each) => (
            <a href={link(each.path)} aria-current={each === view ? "page" : undefined}>
              {each.title}
            </a>
          ))}
        </nav>
      </div>
      {frozen && (
        <p class="banner busy" role="status">
          <b>Frozen at {clock(polled.at!)}.</b> This stops only the page's updates.
        </p>
      )}
      {!frozen && polled.failure && <Stale status={status} polled={polled} />}
    </header>
  );
}

function Stale({ status, polled }: Props) {
  const others = status.instances.filter((each) => each.id !== status.served_by && answers(each) && pageOf(each));
  return (
    <p class="banner bad">
      <span role="alert">
        <b>This data is stale:</b> {polled.failure?.text}.
      </span>{" "}
      It is {duration(Math.round((Date.now() - polled.at!) / 1000))} old. The page keeps trying.
      {others.length > 0 && " Or open another instance: "}
      {others.slice(0, 5).map((each) => (
        <a href={pageOf(each)}>{each.name}</a>
      ))}
    </p>
  );
}
