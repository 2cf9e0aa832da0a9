import { useEffect, useState } from "preact/hooks";
import { readResult, unquoted, type Entry, type Result } from "../entries";
import { clock, natural, plural, visible } from "../format";
import { link, route, type Params } from "../route";
import { request, signedIn } from "../server";
import { Command } from "../ui/Command";
import { Badge, Card, Data } from "../ui/parts";
import { Table, type Column } from "../ui/Table";

const times = { start: "Window start", end: "Window end", from: "Valid from", to: "Valid to", time: "Time" };

function columns(entries: Entry[]): Column<Entry>[] {
  return [
    { title: "Key", cell: (e) => <Data text={unquoted(e.key)} />, wrap: true },
    ...(entries.some((e) => e.element)
      ? [{ title: "Element", cell: (e: Entry) => <Data text={unquoted(e.element)} />, wrap: true }]
      : []),
    { title: "Value", cell: (e) => <Data text={e.value ?? ""} />, wrap: true },
    ...Object.entries(times)
      .filter(([name]) => entries.some((e) => e[name]))
      .map(([name, title]) => ({ title, cell: (e: Entry) => unquoted(e[name]) })),
  ];
}

const curl = (url: string) =>
  `curl ${signedIn() ? '-H "Authorization: Bearer $KOLK_HTTP_TOKEN" ' : ""}'${url.replaceAll("'", "%27")}'`;

export function QueryResult({ store, query }: { store: string; query: Params }) {
  const url = new URL(`../stores/${encodeURIComponent(store)}?${new URLSearchParams(query)}`, location.href).href;
  const [result, setResult] = useState<Result & { at: number }>();
  useEffect(() => {
    const left = new AbortController();
    let timer = 0;
    async function ask() {
      // The server gives up after 30 s.
      const next = await request(url, AbortSignal.any([left.signal, AbortSignal.timeout(35_000)]))
        .then(readResult)
        .catch((): Result => ({ entries: [], error: "the instance gave no complete response", isOutage: true }));
      if (left.signal.aborted) return;
      setResult({ ...next, at: Date.now() });
      if (next.isOutage) timer = window.setTimeout(ask, 2000);
    }
    void ask();
    return () => {
      left.abort();
      clearTimeout(timer);
    };
  }, [url]);

  const { error, isOutage, stale, more, cursor, at = 0 } = result ?? {};
  // A store is read one partition after the other. The sort is stable, so a key's windows keep their order.
  const entries = result?.entries.toSorted((a, b) => natural(unquoted(a.key), unquoted(b.key))) ?? [];
  const hint = /^["\s]|\s$/.test(query.key ?? "") ? " Quotes and spaces count as part of a text key." : "";
  const summary = !result ? "Waiting…" : error ? "" : `${plural(entries.length, "row")} of ${store}, at ${clock(at)}`;
  return (
    <Card
      title="Result"
      note={<span role="status">{summary}</span>}
      tools={stale && <Badge tone="warning">from a standby, {stale} old</Badge>}
    >
      {error && (
        <p class="body error" role="alert">
          The query failed: {visible(error)}
          {isOutage && ". Trying again."}
        </p>
      )}
      {result && (entries.length > 0 || !error) && (
        <Table
          name="rows"
          id={(e) => [e.key, e.element, e.start, e.end]}
          rows={entries}
          columns={columns(entries)}
          limit={Infinity}
          empty={`The store has no such row.${hint}`}
        />
      )}
      {more && (
        <footer>
          {cursor ? (
            <>
              <a href={link("query", { ...route().params, cursor })}>Next rows</a>
              <span class="muted">Each page is sorted by itself, so the next one may have earlier keys.</span>
            </>
          ) : (
            "There are more rows. Ask for one key, or for a shorter time."
          )}
        </footer>
      )}
      <footer>
        <Command text={curl(url)} />
      </footer>
    </Card>
  );
}
