// A service is restarted, and loses an instance and then its broker. Each test goes on where the one before it has ended.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import type { Status } from "../src/api";
import {
  audit,
  browser,
  card,
  desktop,
  eventually,
  isInSight,
  newTab,
  offences,
  phone,
  press,
  says,
  show,
  words,
} from "./browser";
import { Shop } from "./shop";

const shop = new Shop("depot");
const settings = { KOLK_HTTP_TOKEN: "", KOLK_STANDBYS: "0", KOLK_CHECKPOINT_EVERY: "10s" };
let a = await shop.start(settings);
const page = await newTab(`${a.url}/kolk/`);
const main = page.locator("main");
const tiles = page.locator(".tiles");
const result = card(page, "Result");
after(() => {
  shop.close();
  return browser.close();
});

const offer = '{"Plan":"basic","Cents":100}';
const node = (name: string) => page.locator(".node:not(.store, .topic)", { hasText: name });

async function query(store: string, key: string) {
  await show(page, "Query");
  await page.getByRole("combobox", { name: "Store" }).selectOption(store);
  await page.getByRole("combobox", { name: "By" }).selectOption("key");
  await page.getByRole("textbox", { name: "Key" }).fill(key);
  await press(page, "Run query");
}

test("the overview has the time of a restore, and says that it is a guess", async () => {
  await says(tiles, "Tasks running 12 of 12", /Restore forecast \d+ s of the slowest task, to an empty disk; a guess/);
  await says(tiles, "Failed or dropped 0");
  await tiles.getByText("Restore forecast").click();
  await says(card(page, "Tasks"), "(guess)", "It is a guess until the instance has measured a restore");
});

test("a sorting topic goes by its input", async () => {
  await card(page, "Tasks").locator("tr", { hasText: "events/1 (sorted)" }).getByRole("link").click();
  await says(card(page, "Inputs"), "events/1 (sorted) Its records wait in topic depot-events-sorted-repartition");
  await audit(page, "Sorted task");
  await show(page, "Topology");
  await says(main, "sorting topic");
  const line = /Input events is sorted by event time in topic depot-events-sorted-repartition\. .* lag: [1-9]/;
  await eventually(async () => assert.match(await shop.paste("depot status || true"), line));
});

test("a hot key is spelled as queries and commands take it, and leads to its row", async () => {
  await show(page, "Hot keys");
  const row = card(page, "Hot keys").locator("tr", { hasText: offer });
  await says(row, offer);
  await audit(page, "Struct keys");
  assert.ok((await shop.paste("depot state top")).includes(offer));
  await row.getByRole("link", { name: "sold" }).click();
  await says(result, "1 row of sold", offer);
  assert.match(await shop.paste(`depot state get sold '${offer}'`), /basic/);

  await show(page, "Hot keys");
  const text = card(page, "Hot keys").locator("tr", { has: page.getByRole("link", { name: "plans" }) });
  const key = await words(text.locator("td").first());
  assert.match(key, /^c\d+$/);
  await query("plans", key);
  await says(result, `${key} "basic"`);
});

test("the fields of a key may have any case, and a wrong one gets the right ones named", async () => {
  await query("sold", '{"cents":100,"plan":"basic"}');
  await says(result, "1 row of sold", offer);
  await query("sold", '{"tariff":"basic","Cents":100}');
  await says(result, 'in the form {"Plan":"","Cents":0}', "tariff");
  assert.doesNotMatch(await words(result), /Trying again/);
});

test("the rows of a prefix are in the order of their keys", async () => {
  await page.goto(`${a.url}/kolk/#/query?store=plans&by=prefix&prefix=c2&cursor=`);
  await says(result, "11 rows of plans");
  const keys = await result.locator("tbody td:first-child").allInnerTexts();
  assert.deepEqual(keys, ["c2", ...Array.from({ length: 10 }, (_, i) => `c2${i}`)]);
});

test("on a phone, the details leave the last node free, and a lost contact is in sight", async () => {
  for (let i = 0; i < 37; i++) shop.buy(`guest${i}`, 1);
  await show(page, "Overview");
  await says(tiles, "Failed or dropped 37");
  await page.setViewportSize(phone);
  await show(page, "Topology");
  await node("price").click();
  await says(card(page, "price"), "Dropped since the tasks opened no_row: 37");
  // An update can make the page longer after the scroll.
  await eventually(async () => {
    await page.evaluate(() => scrollTo(0, document.documentElement.scrollHeight));
    const last = await page.locator("footer.bottom").boundingBox();
    const first = await card(page, "price").boundingBox();
    assert.ok(last!.y + last!.height <= first!.y + 1, "the details cover the end of the page");
  });
  const details = await card(page, "price").boundingBox();

  a.process.kill("SIGTERM");
  await once(a.process, "exit");
  await says(page.locator(".banner"), "This data is stale");
  assert.ok(await page.evaluate(() => scrollY > 200));
  assert.ok(await isInSight(page.locator(".banner")));
  assert.deepEqual(await card(page, "price").boundingBox(), details);
  await page.screenshot({ path: "build/shots/stale-topology-phone.png", caret: "initial" });
  await page.setViewportSize(desktop);
});

test("a query that fails in an outage is answered after it", async () => {
  await query("plans", "c7");
  await says(result, "The query failed", "Trying again");
  a = await shop.start({ ...settings, ...a.place });
  await says(result, 'c7 "basic"');
});

test("the totals of drops and the kept records outlast the restart", async () => {
  await show(page, "Overview");
  await says(tiles, "Tasks running 12 of 12", /Failed or dropped 37 in all, the last \S+ (s|min) ago/);
  await audit(page, "Restarted");
  await main.locator("li", { hasText: "37 in all" }).getByText("Show dropped records").click();
  await says(card(page, "Failed or dropped"), "no_row 37");
  await says(card(page, "Drops by node"), "None since the tasks opened.");
  await says(card(page, "Dead letters"), "There are no recent dead letters.");
  await says(
    card(page, "Kept records"),
    "10 of 37 kept records",
    /no_row .*? price \S+ guest\d+/,
    "dlq replay --reason no_row",
  );
  await audit(page, "Kept records");
  await card(page, "Failed or dropped").getByRole("link").first().click();
  await says(main, /Failed or dropped, in all no_row: \d+ Dropped since it opened none/);
  await show(page, "Topology");
  await node("price").click();
  await says(card(page, "price"), "Dropped since the tasks opened none", "in all, in its sub-topology no_row: 37");
  await audit(page, "Restarted node");
});

test("no entry counts twice when an instance takes over the tasks of a killed one", async () => {
  const counts = new Set<number>();
  async function look() {
    const status = (await (await fetch(`${a.url}/kolk/api/v1/status`)).json()) as Status;
    counts.add(status.stores.find(({ name }) => name === "plans")?.entries ?? 0);
    return status.tasks.filter(({ stores }) => stores.some(({ name }) => name === "plans"));
  }
  const b = await shop.start(settings);
  await eventually(async () => assert.equal(new Set((await look()).map(({ instance }) => instance)).size, 2));
  // The first instance still has the older rows on its disk, and will restore these on top of them.
  for (let i = 0; i < 150; i++) shop.enrol(`c${i}`, "gold");
  await show(page, "Hot keys");
  await says(main, '{"Plan":"gold"');
  b.process.kill("SIGKILL");
  await show(page, "Stores");
  await eventually(async () => {
    const tasks = await look();
    assert.deepEqual([tasks.length, new Set(tasks.map(({ instance }) => instance)).size], [3, 1]);
  });
  assert.equal(Math.max(...counts), 150);
  await says(card(page, "Stores"), "plans keyvalue 150 ");
});

test("without a broker, no task is said to run", async () => {
  await show(page, "Overview");
  await says(tiles, "Tasks running 12 of 12");
  shop.killBroker();
  await says(tiles, "Tasks running 0 of 12", /Failed or dropped – not known/);
  await audit(page, "Killed broker");
  await show(page, "Dead letters");
  await says(card(page, "Failed or dropped"), "not all totals are known", "Kafka has not told them");
  await show(page, "Tasks");
  await eventually(async () => assert.match(readFileSync(a.log, "utf8"), /all tasks are closed/));
  // One answer may be under way, and another one cached.
  for (let i = 0; i < 3; i++) await page.waitForResponse(/status$/);
  assert.deepEqual([...new Set(await card(page, "Tasks").locator("tbody .badge").allInnerTexts())], ["closed"]);
  assert.match(await shop.paste(`depot status --instance ${a.url} || true`), /0_0 +\S+ +closed/);
  assert.deepEqual(offences, []);
});
