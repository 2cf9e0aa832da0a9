// A service of a usual size gets into trouble. Each test goes on where the one before it has ended.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { audit, browser, card, desktop, eventually, newTab, offences, press, says, show } from "./browser";
import { countParts, readDrawing, upwardEdges } from "./drawing";
import { Shop } from "./shop";

const shop = new Shop("mall");
const { url, log } = await shop.start({ KOLK_HTTP_TOKEN: "", KOLK_STANDBYS: "0" });
const page = await newTab(`${url}/kolk/#/topology`);
const picture = card(page, "Topology");
after(() => {
  shop.close();
  return browser.close();
});

const names = (nodes: string) => page.locator(`${nodes} .name`).allTextContents();
const marks = (nodes: string, ...want: string[]) => eventually(async () => assert.deepEqual(await names(nodes), want));
const choose = (name: string) => page.locator(".name").getByText(name, { exact: true }).click();

/** The window is narrow, so that the text stays legible in a README. */
async function takeReadmePicture() {
  const width = 1000;
  await page.setViewportSize({ ...desktop, width });
  const { y, height } = (await picture.boundingBox())!;
  const clip = { x: 0, y: 0, width, height: y + height + 12 };
  await page.screenshot({ path: "build/shots/readme.png", caret: "initial", fullPage: true, clip });
  await page.setViewportSize(desktop);
}

test("the folded topology is one graph that fits the width of the screen, with rates and watermarks", async () => {
  await says(picture, /best ranking · \S+ watermark \d/, /events topic · [1-9]/, "150 entries");
  await page.locator("header.top:not(.warning, .bad)").waitFor();
  await audit(page, "Folded");
  const drawing = await readDrawing(page);
  assert.deepEqual([drawing.groups.length, countParts(drawing), upwardEdges(drawing)], [4, 1, []]);
  assert.ok(await picture.locator(".scroll").evaluateAll((all) => all.every((e) => e.scrollWidth <= e.clientWidth)));
  const plumbing = (await names(".node")).filter((name) => /-(source|sink|filter|stream)\b|KSTREAM/.test(name));
  assert.deepEqual(plumbing, ["plans-source"]); // its sub-topology has nothing else to show
  await press(picture, "Show all nodes");
  await says(picture, "events-source", "by-customer-repartition-filter", "plans store 150 entries");
  await press(picture, "Fold");
});

test("a topic leads to its records, which are decoded and stay text", async () => {
  await choose("spending");
  await page.getByText("Latest records").click();
  const records = card(page, "Latest records");
  await says(records, /"c\d+".*? \d+00 /);
  await audit(page, "Window records");
  shop.enrol("<img src=x>\u202e");
  await page.getByRole("combobox", { name: "Topic" }).selectOption("plans");
  await eventually(async () => {
    await press(page, "Read again");
    await records.getByText("<img src=x>\\u202e").waitFor({ timeout: 2000 });
  });
  await show(page, "Topology");
});

test("a join that drops is marked, and has one name in picture, notice and log", async () => {
  for (let i = 0; i < 900; i++) shop.buy(`guest${i}`, 1);
  await marks(".node.warning", "join-plans");
  await says(picture, "900 dropped");
  await page.locator("header.top.warning").waitFor();
  await takeReadmePicture();
  await show(page, "Overview");
  await says(page.locator("main"), "operator join-plans (main.go:", "Failed or dropped 900");
  await show(page, "Topology");
  await choose("join-plans");
  await says(card(page, "join-plans"), "found no row", "Kind join", "no_row: 900", /In metrics KSTREAM-JOIN-\d+/);
  // Audits come last: on a busy machine, they outlast the warning.
  await audit(page, "Dropping node");
  await show(page, "Topology");
  await card(page, "join-plans").waitFor({ state: "hidden" });
  await audit(page, "Dropping");
  await show(page, "Overview");
  assert.match(readFileSync(log, "utf8"), /operator join-plans/);
  assert.doesNotMatch(readFileSync(log, "utf8"), /KSTREAM/);
});

test("an outage marks its node and the header until it ends", async () => {
  shop.setOutage(true);
  await says(card(page, "Needs attention"), "calls of score", "answers 503");
  await page.locator("header.top.bad").waitFor();
  await says(card(page, "Lag"), /waiting [1-9]\d\d|K$/);
  await audit(page, "Outage overview");
  await show(page, "Topology");
  await marks(".node.bad", "score");
  await says(picture, "blocked");
  await audit(page, "Outage");
  shop.setOutage(false);
  await marks(".node.bad");
  await page.locator("header.top:not(.bad)").waitFor();
});

test("without a broker, no lag is shown as 0", async () => {
  shop.freezeBroker();
  await says(picture, /tasks\s*lag (–|≥)/);
  await eventually(async () => assert.doesNotMatch(await picture.innerText(), /lag 0/));
  await show(page, "Overview");
  await says(page.locator(".tiles"), /Lag (–|≥ \S+) not known/, /Event-time lag (–|≥)/);
  await audit(page, "No broker");
  assert.deepEqual(offences, []);
});
