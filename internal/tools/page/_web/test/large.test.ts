// The bundle on made-up JSON, behind a prefix: sizes and states that three processes do not give.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, test } from "node:test";
import type { History, Instance, Node, Status, Task, Topology } from "../src/api";
import { audit, browser, card, newTab, offences, press, says, show, views, words } from "./browser";
import { countParts, groupAround, readDrawing, upwardEdges } from "./drawing";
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

/** Each path is a chain of nodes: "topic:a operator:b:0" is an edge from a topic to an operator of sub-topology 0. */
function topologyOfPaths(id: string, ...paths: string[]): Topology {
  function nodeOf(word: string): Node {
    const [kind = "", name = "", sub] = word.split(":");
    const prefix = kind === "topic" || kind === "store" ? kind : "node";
    return { id: `${prefix}:${name}`, name, kind, sub: sub ? Number(sub) : undefined };
  }
  const chains = paths.map((path) => path.split(" ").map(nodeOf));
  const edges = chains.flatMap((chain) => chain.slice(1).map((to, i) => ({ from: chain[i]!.id, to: to.id })));
  return { id, nodes: [...new Map(chains.flat().map((node) => [node.id, node])).values()], edges };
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
    ...(i === 3 && { global: true, lag: 4321 }),
    ...(i === 4 && { global: true, lag_unknown: true }),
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
  return new Map(Object.entries({ status, history, topology, "dead-letters": { topics: [], letters: [], kept: [] } }));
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

test("the focus stays with its row when the order changes, also below the limit", async () => {
  const { tasks } = routes.get("status") as Status;
  await page.goto(`http://${host}/proxy/kolk/#/tasks?tasks=-Rate`);
  const rows = card(page, "Tasks").locator("tbody tr");
  await rows.getByText("0_2", { exact: true }).focus();
  for (const [rate, place] of [
    [5000, 0],
    [999.5, 50],
    [1000, 2],
  ] as const) {
    tasks[2]!.rate = rate;
    await says(rows.nth(place), /^0_2 /);
    assert.equal(await words(page.locator(":focus")), "0_2");
  }
});

test("Escape closes the details of a task or node, and the node keeps the focus", async () => {
  await page.keyboard.press("Enter");
  await card(page, "Task 0_2").waitFor();
  await page.keyboard.press("Escape");
  await card(page, "Tasks").waitFor();
  await page.goto(`http://${host}/proxy/kolk/#/topology?node=node:step-1`);
  await card(page, "step-1").getByRole("link").first().focus();
  await page.keyboard.press("Escape");
  await card(page, "step-1").waitFor({ state: "hidden" });
  assert.match((await page.locator(":focus").textContent())!, /^step-1step-1 /);
});

test("a link to something that is not there says so", async () => {
  for (const [path, want] of Object.entries({
    "tasks?task=99_0": "task 99_0",
    "tasks?instance=i99": "instance i99",
    "topology?node=node:gone": "node gone",
    "<b>": "view %3Cb%3E",
  })) {
    await page.goto(`http://${host}/proxy/kolk/#/${path}`);
    await says(page.getByRole("alert"), `there is no ${want}.`);
  }
  await audit(page, "Not found");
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
    await page.waitForFunction((n) => document.querySelectorAll(".group").length === n, subs);
    assert.equal((await readDrawing(page)).nodes.length, 300);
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

/** Returns the drawing once the page has fetched the topology. */
async function draw(topology: Topology) {
  routes = application(topology, 500);
  await page.goto(`http://${host}/proxy/kolk/#/topology`);
  await page.reload();
  await page.locator(".node").first().waitFor();
  return readDrawing(page);
}

// The numbers of the sub-topologies are not in the order of the flow.
const six = topologyOfPaths(
  "six",
  "topic:orders source:read:4 operator:check:4 sink:write:4 topic:checked operator:enrich:2 topic:by-customer",
  "topic:by-customer operator:join:0 operator:sum:0 topic:by-region operator:rank:5 topic:leaders",
  "topic:plans source:copy:3 sink:paste:3 topic:plans-keys operator:plans:0 store:plans:0 operator:join:0",
  "topic:rates store:rates operator:enrich:2",
  "topic:checked operator:hourly:1 sink:hourly-sink:1 topic:hourly database:postgres:1",
);

test("six sub-topologies are one graph that flows from the inputs down to the outputs", async () => {
  const drawing = await draw(six);
  assert.equal(countParts(drawing), 1);
  assert.deepEqual(upwardEdges(drawing), []);
  assert.equal(drawing.groups.length, 6);
  const ids = ["node:check", "node:join", "node:copy", "topic:checked", "store:rates", "node:postgres"];
  assert.deepEqual(
    ids.map((id) => groupAround(drawing, id)),
    ["Sub-topology 4", "Sub-topology 0", "Sub-topology 3", undefined, undefined, undefined],
  );
  await audit(page, "Six");
  await press(page, "Show all nodes");
  await says(card(page, "Topology"), "hourly-sink");
  const unfolded = await readDrawing(page);
  assert.deepEqual([unfolded.nodes.length, countParts(unfolded), upwardEdges(unfolded)], [six.nodes.length, 1, []]);
});

test("no node shows a total of records, which restarts when a task moves", async () => {
  await draw(six);
  await page.locator(".node", { hasText: "postgres" }).click();
  await says(card(page, "postgres"), "Rate 25K/s");
  await says(card(page, "Topology"), "orders topic · 25K/s", "hourly topic · 25K/s");
  assert.doesNotMatch(await words(page.locator("main")), /total|1B|1,000,000,000/); // each node has 1e9 records
});

test("each cycle has one edge upwards, and an unconnected part is drawn too", async () => {
  const drawing = await draw(
    topologyOfPaths(
      "cycles",
      "topic:orders operator:subscribe:0 topic:requests operator:look-up:1 topic:responses operator:resolve:0",
      "operator:resolve:0 topic:retries operator:subscribe:0",
      "topic:a operator:ping:2 topic:b operator:pong:3 topic:a",
    ),
  );
  assert.equal(countParts(drawing), 2);
  assert.deepEqual(upwardEdges(drawing), [
    "topic:responses node:resolve",
    "topic:retries node:subscribe",
    "node:pong topic:a",
  ]);
  await audit(page, "Cycles");
});

test("300 nodes in 20 connected sub-topologies are one graph", async () => {
  const { nodes, edges } = topologyOf(300, 20);
  for (let sub = 1; sub < 20; sub++) {
    const id = `topic:to-${sub}`;
    nodes.push({ id, name: `to-${sub}`, kind: "topic" });
    edges.push(
      { from: `node:step-${15 * (sub >> 1) + 9 + (sub % 2)}`, to: id },
      { from: id, to: `node:step-${15 * sub}` },
    );
  }
  const drawing = await draw({ id: "connected", nodes, edges });
  assert.deepEqual([countParts(drawing), upwardEdges(drawing)], [1, []]);
});

test("sums say that a task is missing, and a store that it exceeds its bound", async () => {
  await show(page, "Stores");
  await says(page.locator("main"), "without 1 of 500 tasks", "190% of 1,000,000 exceeded", "the 5 highest of 20");
  await says(page.locator("main"), /store-3 global .*? 4,321 30%/, /store-4 global .*? unknown 40%/);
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
