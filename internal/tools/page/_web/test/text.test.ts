import assert from "node:assert/strict";
import { test } from "node:test";
import { members, parts, readResult } from "../src/entries";
import { atLeast, axisSteps, bytes, duration, percent, rate, visible } from "../src/format";
import { fold } from "../src/graph/fold";

test("the ticks of an axis are not rounded", () => {
  assert.deepEqual(axisSteps(rate).slice(0, 5), [0.1, 0.2, 0.5, 1, 2]);
});

test("the members of random JSON objects keep their text", () => {
  let seed = 1;
  const random = (n: number) => (seed = (seed * 48271) % 2147483647) % n;
  const some = <T>(make: () => T) => Array.from({ length: random(4) }, make);
  const text = () => some(() => '"\\{}[],: \né'[random(11)]).join("");
  const fields = (depth: number) => some(() => [text(), value(depth)] as const);
  const object = (all: ReturnType<typeof fields>) => `{${all.map(([k, v]) => `${JSON.stringify(k)}: ${v}`)}}`;
  function value(depth: number): string {
    const kind = random(depth ? 4 : 2);
    if (kind < 2) return kind ? JSON.stringify(text()) : `-922337203685477580${random(9)}`;
    return kind === 2 ? `[${some(() => value(depth - 1))}]` : object(fields(depth - 1));
  }
  for (let i = 0; i < 5000; i++) {
    const want = fields(3);
    const json = object(want);
    assert.deepEqual(members(json), Object.fromEntries(want), json);
    const values = want.map(([, v]) => v);
    assert.deepEqual(parts(`[${values}]`), values);
    assert.throws(() => members(json.slice(0, random(json.length))));
  }
});

test("a range keeps its rows, the age of a standby and an error at its end", async () => {
  const body = '{"stale":"1.2s"}\n{"key":"error","value":{"more":true}}\n{"error":"moved"}\n';
  const result = await readResult(new Response(body, { headers: { "Content-Type": "application/x-ndjson" } }));
  assert.deepEqual(result, { entries: [{ key: '"error"', value: '{"more":true}' }], stale: "1.2s", error: "moved" });
});

test("rounding hides neither a trickle nor unfinished work", () => {
  assert.deepEqual([rate(0.01), rate(0), rate(null), rate(12_345)], ["<0.1/s", "0/s", "–", "12.3K/s"]);
  assert.deepEqual([percent(0.999), percent(0.29), bytes(1536), duration(90)], ["99%", "29%", "1.5 KiB", "1.5 min"]);
  assert.equal(visible("a\u202e\n😀"), "a\\u202e\\u000a😀");
});

test("a lag that is not known is a dash, or a lower bound", () => {
  assert.deepEqual([atLeast(0, false), atLeast(0, true), atLeast(1200, true)], ["0", "–", "≥ 1,200"]);
});

test("folding keeps the paths, and the nodes that no neighbour can stand for", () => {
  function folded(text: string, ...kept: string[]) {
    const paths = text.split(", ").map((path) => path.split(" "));
    const nodes = [...new Set(paths.flat())].map((id) => {
      const kind = /^(topic|source|sink|store)/.exec(id)?.[0] ?? "operator";
      return { id, name: id, kind, plumbing: id === "pipe", sub: kind === "topic" ? undefined : 0 };
    });
    const edges = paths.flatMap((path) => path.slice(1).map((to, i) => ({ from: path[i]!, to })));
    const left = fold({ id: "", nodes, edges }, new Set(kept)).edges;
    return left.map(({ from, to, store }) => from.id + (store ? "~" : ">") + to.id).join(" ");
  }
  assert.equal(folded("topic1 source a pipe sink topic2, a store b"), "topic1>a a>topic2 a~b");
  assert.equal(folded("topic1 source pipe sink topic2", "source"), "topic1>source source>topic2");
  assert.equal(folded("a store, b store, b sink"), "a~store b~store b>sink");
  assert.equal(folded("topic source sink topic"), "topic>sink sink>topic");
  assert.equal(folded("topic source"), "topic>source");
});
