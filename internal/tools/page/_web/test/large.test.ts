// The bundle on made-up JSON, behind a prefix: sizes and states that three processes do not give.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, test } from "node:test";
import type { History, Instance, Status, Task, Topology } from "../src/api";
import { audit, browser, card, newTab, offences, press, says, show, views } from "./browser";
import { listen } from "./shop";

const times = <T>(n: number, make: (i: number) => T) => Array.from({ length: n }, (_, i) => make(i));

/** Each sub-topology is a binary tree with some merges. */
function topologyOf(size: number, subs: number): Topology {
  const each = size / subs;
  const nodes = times(size, (i) => ({
    id: `node:step-${i}`,
    name: `step-${i}`,
    kind: "operator",
    sub: Math.floor(i / each),
  }));
  const edges = nodes.flatMap(({ id, sub }, i) => {
    const at = i % each;
    const parents = at === 0 ? [] : at % 7 ? [(at - 1) >> 1] : [(at - 1) >> 1, at - 2];
    return parents.map((parent) => ({ from: nodes[sub * each + parent]!.id, to: id }));
  });
  return { id: `${size} in ${subs}`, nodes, edges };
}

const instance = (i: number): Instance => ({
  id: `i${i}`,
  name: `shop-${i}`,
  state: "running",
  detail: "full",
  tasks: 20,
  standbys: 20,
  rate: 2e4,
  lag: i,
});

const task = (i: number): Task => ({
  id: `${Math.floor(i / 25)}_${i % 25}`,
  sub: Math.floor(i / 25),
  partition: i % 25,
  instance: `i${i % 25}`,
  state: i === 444 ? "unknown" : "running",
  rate: 1000,
  lag: i * 1000,
  lag_seconds: i,
  skew: 1,
  stream_time: "2026-01-31T09:05:00.123Z",
  held:
    i === 3 ? [{ node: "step-2", time: "2026-01-31T09:05:00Z", behind_seconds: 5400, by: "<b>in</b>/1\u202e" }] : [],
  inputs: [{ topic: "orders", partition: i % 25, lag: i * 1000 }],
  stores: [],
  restores: [],
  standbys: [{ instance: `i${(i + 1) % 25}`, state: "warm", lag: 0 }],
  hot_keys: times(10, (k) => ({ topic: "orders", key: `${"long".repeat(20)}${k}`, share: 0.02 })),
  large_entries: [],
  large_keys: [{ store: "carts", key: `bot-${i}`, rows: i * 100, bytes: i * 10_000 }],
  disk_bytes: i * 1e6,
  restore_forecast_seconds: i / 10,
  restore_speed_measured: i === 499,
  dropped: {},
});

function application(topology: Topology, tasks: number) {
  const stats = {
    records: 1e9,
    rate: 25_000,
    busy: 0.01,
    dropped: {},
    drop_rate: 0,
    dead_letters: 0,
    recent_failures: 0,
  };
  const stores = times(tasks / 25, (i) => ({
    name: `store-${i}`,
    entries: i * 1e5,
    bytes: i * 1e7,
    growth: i,
    bound: 1e6,
    restores: [],
  }));
  const status: Status = {
    application: "large",
    at: new Date().toISOString(),
    topology: topology.id,
    state: tasks ? "running" : "rebalancing",
    attention: [],
    rate: tasks * 1000,
    lag: 0,
    lag_seconds: 0,
    instances: times(tasks / 20, instance),
    tasks: times(tasks, task),
    stores,
    nodes: Object.fromEntries(topology.nodes.map(({ name }) => [name, stats])),
  };
  const wave = (height: number) => times(tasks && 120, (i) => height * (1 + Math.sin(i / 9) / 10));
  const history: History = {
    times: times(tasks && 120, (i) => 1_800_000_000 + 5 * i),
    rate: wave(5e5),
    drop_rate: wave(0),
    loss_rate: wave(0),
    lag: wave(1e8),
    lag_seconds: wave(499),
    checkpoint_seconds: wave(1),
    commit_seconds: wave(0.02),
    entries: Object.fromEntries(stores.map(({ name, entries }) => [name, wave(entries)])),
  };
  return new Map(
    Object.entries({ status, history, topology, "dead-letters": { topics: [], command: "", letters: [] } }),
  );
}

let routes = application(topologyOf(300, 20), 500);
const types: Record<string, string> = { js: "text/javascript", css: "text/css", svg: "image/svg+xml" };
const { host } = await listen(async (request, response) => {
  const [, api, name = "index.html"] = /^\/proxy\/kolk\/(api\/v1\/)?([\w.-]+)$/.exec(request.url!) ?? [];
  response.setHeader("Content-Type", api ? "application/json" : (types[name.split(".")[1]!] ?? "text/html"));
  response.end(api ? JSON.stringify(routes.get(name)) : await readFile(`../dist/${name}`));
});
const page = await newTab(`http://${host}/proxy/kolk/`);
after(() => browser.close());

test("among 500 tasks, the broken, the slowest and a named one are each a step away", async () => {
  await show(page, "Tasks");
  const tasks = card(page, "Tasks");
  const rows = tasks.locator("tbody tr");
  await says(rows.first(), "17_19 shop-19 unknown – 444,000");
  await press(tasks, "Lag");
  await page.reload();
  await says(rows.first(), "19_24", "499,000", "50 s orders");
  await audit(page, "Large tasks");
  await press(tasks, "Show all");
  await says(tasks, "500 of 500 tasks");
  await page.getByRole("searchbox").pressSequentially("12_17");
  await says(tasks.locator("tbody"), /^12_17 shop-17 [^_]*$/);
  await rows.getByText("12_17").click();
  await says(card(page, "Task 12_17"), "Lag 317,000", "On disk", "Restore forecast 32 s (guess)");
  await audit(page, "Task");
});

test("the largest key of all tasks comes first", async () => {
  await show(page, "Hot keys");
  await says(card(page, "Large keys").locator("tbody tr").first(), "bot-499", "49,900 carts");
});

test("a clock that is held back leads to its node, and its cause stays text", async () => {
  const cause = "<b>in</b>/1\\u202e";
  await page.goto(`http://${host}/proxy/kolk/#/tasks`);
  await says(card(page, "Tasks"), "Stream time", "2026-01-31 09:05:00Z");
  const clocks = card(page, "Clocks that are held back");
  await says(clocks.locator("tbody"), `0_3 step-2 2026-01-31 09:05:00Z 1.5 h ${cause}`);
  await audit(page, "Held clocks");
  await clocks.getByText("step-2").click();
  await says(card(page, "step-2"), `Clock behind 1.5 h Held back by ${cause}`);
  assert.deepEqual(await page.locator(".node.held .flag").allTextContents(), ["held back"]);
  await audit(page, "Held node");
});

for (const subs of [20, 1]) {
  test(`300 nodes in ${subs} sub-topologies do not overlap, and a search brings one into sight`, async () => {
    routes = application(topologyOf(300, subs), 500);
    await show(page, "Topology");
    await page.waitForFunction((n) => document.querySelectorAll("figure").length === n, subs);
    const boxes = await page
      .locator(".node")
      .evaluateAll((all) => all.map((node): DOMRect => node.getBoundingClientRect().toJSON()));
    assert.equal(boxes.length, 300);
    const overlap = (a: DOMRect, b: DOMRect) =>
      a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
    assert.ok(boxes.every((a) => boxes.every((b) => a === b || !overlap(a, b))));
    if (subs > 1) await audit(page, "Large topology");
    await page.getByRole("searchbox").pressSequentially("step-287");
    await card(page, "Found").getByText("step-287").click();
    await says(card(page, "step-287"), "Rate 25K/s");
    await page.waitForFunction(() => {
      const node = document.querySelector(".node[aria-current]")!;
      const { x, y, width, height } = node.getBoundingClientRect();
      return node.contains(document.elementFromPoint(x + width / 2, y + height / 2));
    });
  });
}

test("a loop through topics and a global table are drawn", async () => {
  const paths = ["topic:a node:0 topic:b node:1 topic:a", "topic:g store:g node:1"].map((path) => path.split(" "));
  const nodes = [...new Set(paths.flat())].map((id) => {
    const [kind = "", name = ""] = id.split(":");
    return kind === "node" ? { id, name, kind: "operator", sub: Number(name) } : { id, name, kind };
  });
  const edges = paths.flatMap((path) => path.slice(1).map((to, i) => ({ from: path[i]!, to })));
  routes = application({ id: "loop", nodes, edges }, 500);
  await says(
    card(page, "Topology"),
    "a topic from sub-topology 1",
    "a topic to sub-topology 0",
    "Global tables g topic g store",
  );
});

test("sums say that a task is missing, and a store that it exceeds its bound", async () => {
  await show(page, "Stores");
  await says(page.locator("main"), "without 1 of 500 tasks", "190% of 1,000,000 exceeded", "the 5 highest of 20");
  await audit(page, "Large stores");
});

test("the chosen theme outlasts a reload", async () => {
  await press(page, "Dark theme");
  await page.reload();
  await page.locator("[data-theme=dark]").waitFor();
});

test("every view says why it is empty", async () => {
  routes = application(topologyOf(0, 1), 0);
  const wanted = [
    "no members",
    "No node is busy",
    "no tasks yet",
    "No task reports a store",
    "No key has",
    "No values yet",
    "no dead-letter topic",
    "no store that can be queried",
    "has no topic",
  ];
  for (const [i, view] of views.entries()) {
    await show(page, view);
    await says(page.locator("main"), wanted[i]!);
  }
  assert.deepEqual(offences, []);
});
